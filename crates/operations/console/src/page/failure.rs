//! Error pages.

use askama::Template;
use axum::response::Response;
use helpdesk::ActionError;
use http::StatusCode;

use crate::console::Console;
use crate::layout::{Layout, render_with_status};
use crate::page_request::PageRequest;
use crate::reference::to_root;
use crate::text::{Language, Texts};

#[derive(Template)]
#[template(path = "failure.html")]
struct FailurePage {
    layout: Layout,
    reason: String,
    detail: Option<String>,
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
    title: &'static str,
    reason: &'a str,
    detail: Option<&'a str>,
}

/// Returns the page for a request whose user could not be authenticated. `path` is the requested path.
pub(crate) fn no_access(
    path: &str,
    status: StatusCode,
    language: Language,
    reason: &str,
    detail: Option<&str>,
) -> Response {
    let page = NoAccessPage {
        language,
        root: to_root(path),
        status,
        title: Texts::of(language).denied_title(),
        reason,
        detail,
    };
    render_with_status(status, &page)
}

/// Returns the page for an action that the user may not run.
pub(crate) async fn denied(console: &Console, request: PageRequest, reason: &ActionError, message: &str) -> Response {
    let title = request.texts().denied_title();
    let text = reason.text(request.language);
    page(
        StatusCode::FORBIDDEN,
        console,
        request,
        title,
        text,
        reason.detail(message),
        None,
    )
    .await
}

/// Returns the page for an action that failed. `back` is the path of the page with its button.
pub(crate) async fn failed(
    console: &Console,
    request: PageRequest,
    reason: &ActionError,
    message: &str,
    back: &str,
) -> Response {
    let title = request.texts().failed_title();
    let text = reason.text(request.language);
    page(
        StatusCode::CONFLICT,
        console,
        request,
        title,
        text,
        reason.detail(message),
        Some(back),
    )
    .await
}

pub(crate) async fn not_found(console: &Console, request: PageRequest) -> Response {
    let title = request.texts().not_found_title();
    let reason = request.texts().not_found();
    page(
        StatusCode::NOT_FOUND,
        console,
        request,
        title,
        reason.to_owned(),
        None,
        None,
    )
    .await
}

async fn page(
    status: StatusCode,
    console: &Console,
    request: PageRequest,
    title: &str,
    reason: String,
    detail: Option<String>,
    back: Option<&str>,
) -> Response {
    // The frame has links to the current page, such as those that switch the language. The URL of an action accepts
    // only POST, so these links lead to `back` instead.
    let request = request.with_page(back.unwrap_or("/console"));
    let back = back.map(|back| request.link(back));

    let layout = Layout::new(console, request)
        .await
        .with_title(title.to_owned())
        .without_refresh();
    let page = FailurePage {
        layout,
        reason,
        detail,
        back,
    };
    render_with_status(status, &page)
}
