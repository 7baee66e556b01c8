//! Error pages.

use askama::Template;
use axum::response::Response;
use http::StatusCode;

use crate::console::Console;
use crate::format::plain;
use crate::layout::{Layout, rendered};
use crate::page_request::PageRequest;
use crate::reference::to_root;
use crate::text::Language;

#[derive(Template)]
#[template(path = "failure.html")]
struct FailurePage {
    l: Layout,
    why: String,
    back: Option<String>,
}

/// Error page without a menu, for requests of unknown users.
#[derive(Template)]
#[template(path = "no_access.html")]
struct NoAccessPage<'a> {
    language: Language,
    /// Relative URL of the console's root, from which the page loads its style sheet.
    root: String,
    status: StatusCode,
    why: &'a str,
}

/// Returns the page for a request whose user could not be authenticated. `path` is the requested path.
pub(crate) fn no_access(path: &str, status: StatusCode, language: Language, why: &str) -> Response {
    rendered(
        status,
        &NoAccessPage {
            language,
            root: to_root(path),
            status,
            why,
        },
    )
}

/// Returns the page for an action that the user may not run.
pub(crate) async fn refused(console: &Console, request: PageRequest, why: &str) -> Response {
    let title = request.texts().refused_title;
    page(StatusCode::FORBIDDEN, console, request, title, why, None).await
}

/// Returns the page for an action that failed. `back` is the path of the page with its button.
pub(crate) async fn failed(console: &Console, request: PageRequest, why: &str, back: &str) -> Response {
    let title = request.texts().failed_title;
    page(StatusCode::CONFLICT, console, request, title, why, Some(back)).await
}

pub(crate) async fn not_found(console: &Console, request: PageRequest) -> Response {
    let (title, why) = (request.texts().not_found_title, request.texts().not_found);
    page(StatusCode::NOT_FOUND, console, request, title, why, None).await
}

async fn page(
    status: StatusCode,
    console: &Console,
    request: PageRequest,
    title: &str,
    why: &str,
    back: Option<&str>,
) -> Response {
    // The frame has links to the current page, such as those that switch the language. The URL of an action accepts
    // only POST, so these links lead to `back` instead.
    let request = request.with_page(back.unwrap_or("/console"));
    let back = back.map(|back| request.link(back));
    let l = Layout {
        title: title.to_owned(),
        ..Layout::new(console, request).await
    }
    .without_refresh();
    rendered(
        status,
        &FailurePage {
            l,
            why: plain(why),
            back,
        },
    )
}
