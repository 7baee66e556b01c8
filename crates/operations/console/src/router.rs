//! Routes of the console, and the checks that every request passes first.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::{Bytes, to_bytes};
use axum::extract::{Extension, OriginalUri, Path, Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use helpdesk::{ActionError, ActionResult};
use http::header::{CACHE_CONTROL, SET_COOKIE, VARY, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Method, StatusCode};
use store::monitoring::OperatorActions;

use crate::access::{AccessError, foreign_origin};
use crate::actions::{ActionRequest, new_record};
use crate::asset;
use crate::console::{Console, ConsoleState, Context};
use crate::page::{
    actions, attention, checks, failure, gateways, home, lanes, order, orders, parked, pause, payments, processes,
    reconciliation, refunds, system, timers, watch,
};
use crate::page_request::{LANGUAGE_COOKIE, PageRequest, language};
use crate::parameters::Parameters;
use crate::reference::is_console_path;
use crate::text::{Language, Texts};

/// Paths of all pages except that of a single parked message, with example parameters. Tests visit them.
pub const PAGES: [&str; 20] = [
    "/console",
    "/console/system",
    "/console/lanes",
    "/console/orders",
    "/console/orders/A-1",
    "/console/parked",
    "/console/parked/list?reason=unknown_order",
    "/console/parked/confirm?action=drop&reason=unknown_order&until=1",
    "/console/attention",
    "/console/payments",
    "/console/recent-refunds",
    "/console/reconciliation",
    "/console/gateways",
    "/console/processes",
    "/console/timers",
    "/console/pause",
    "/console/doctor",
    "/console/audit",
    "/console/watch",
    "/console/actions",
];

/// Allows only the console's own files, and neither inline scripts nor frames (<https://www.w3.org/TR/CSP3/>).
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    img-src 'self' data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Maximum size of a form that is read in order to record a rejected action.
const FORM_BYTES_MAX: usize = 64 * 1024;

/// Serves everything below `/console`.
pub fn router(context: Context) -> Router {
    let console = Arc::new(Console::new(context));
    let pages = Router::new()
        .route("/console", get(home::show))
        .route("/console/system", get(system::show))
        .route("/console/lanes", get(lanes::show))
        .route("/console/orders", get(orders::show))
        .route("/console/orders/{id}", get(order::show))
        .route("/console/parked", get(parked::groups::show))
        .route("/console/parked/list", get(parked::list::show))
        .route("/console/parked/confirm", get(parked::confirm::show))
        .route("/console/parked/{id}", get(parked::message::show))
        .route("/console/attention", get(attention::show))
        .route("/console/payments", get(payments::show))
        .route("/console/recent-refunds", get(refunds::show))
        .route("/console/reconciliation", get(reconciliation::show))
        // Released addresses of the list of problems.
        .route("/console/refunds", get(attention::show))
        .route("/console/refunds/confirm", get(attention::show).post(confirm_action))
        .route("/console/confirm", get(home::show).post(confirm_action))
        .route("/console/gateways", get(gateways::show))
        .route("/console/processes", get(processes::show))
        .route("/console/timers", get(timers::show))
        .route("/console/pause", get(pause::show))
        .route("/console/doctor", get(checks::doctor))
        .route("/console/audit", get(checks::audit))
        .route("/console/watch", get(watch::show))
        .route("/console/actions", get(actions::show))
        .route("/console/language", get(choose_language))
        .route("/console/act/{action}", post(run_action))
        .route("/console/", get(home::show))
        .route("/console/{*rest}", get(not_found))
        // The layer that is added last runs first.
        .layer(from_fn_with_state(Arc::clone(&console), authorize))
        .layer(from_fn_with_state(Arc::clone(&console), authenticate))
        .with_state(console);

    // Assets need no login, because the page that asks for the password loads them, too.
    pages
        .route("/console/assets/{name}", get(asset::serve))
        .layer(from_fn(add_security_headers))
}

/// Adds the headers that every response has.
async fn add_security_headers(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;

    let headers = response.headers_mut();
    headers.insert(
        "content-security-policy",
        HeaderValue::from_static(CONTENT_SECURITY_POLICY),
    );
    // With `no-referrer`, browsers would send `Origin: null` with the console's own forms, which `access.rs` rejects.
    headers.insert("referrer-policy", HeaderValue::from_static("same-origin"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert("cross-origin-opener-policy", HeaderValue::from_static("same-origin"));
    headers.insert("cross-origin-resource-policy", HeaderValue::from_static("same-origin"));
    headers.insert(VARY, HeaderValue::from_static("Cookie, Accept-Language"));
    headers
        .entry(CACHE_CONTROL)
        .or_insert(HeaderValue::from_static("no-store"));

    response
}

/// Identifies the user, and adds the [`PageRequest`] that the handlers need.
async fn authenticate(console: ConsoleState, mut request: Request, next: Next) -> Response {
    let peer = request.extensions().get::<IpAddr>().copied();

    let original = request
        .extensions()
        .get::<OriginalUri>()
        .map(|OriginalUri(uri)| uri.path().to_owned());
    if original.is_some_and(|original| original != request.uri().path()) {
        // The request came with a path prefix, which `api/src/prefix.rs` has removed. The proxy may authenticate only
        // paths that start with `/console`. On other paths a client could send the header with the user's name itself,
        // so the header is not trusted.
        console.context.access.remove_proxy_user(request.headers_mut());
    }

    let path = request.uri().path().to_owned();
    let language = language(request.headers());
    let no_access = |status, reason: &str| failure::no_access(&path, status, language, reason, None);

    let access = &console.context.access;
    match access.authenticate(request.version(), request.headers(), peer).await {
        Ok(visitor) => {
            let mut page_request = PageRequest::new(visitor, request.uri(), request.headers());
            page_request.is_post = request.method() == Method::POST;
            request.extensions_mut().insert(page_request);
            next.run(request).await
        }
        Err(AccessError::Foreign(detail)) => {
            let reason = Texts::of(language).only_local();
            failure::no_access(&path, StatusCode::FORBIDDEN, language, reason, Some(&detail))
        }
        Err(AccessError::TooManyAttempts) => {
            no_access(StatusCode::TOO_MANY_REQUESTS, Texts::of(language).too_many_attempts())
        }
        Err(AccessError::LoginRequired { had_credentials }) => {
            if had_credentials && let Some(more) = console.warnings.lets_through("password") {
                tracing::warn!(?peer, more, "console login failed: wrong user name or password");
            }

            let challenge = [(WWW_AUTHENTICATE, "Basic realm=\"Overdue\", charset=\"UTF-8\"")];
            let page = no_access(StatusCode::UNAUTHORIZED, Texts::of(language).login_required());
            (challenge, page).into_response()
        }
    }
}

/// Rejects changes that another site's page requests in the name of a user who is logged in, and all changes by users
/// with the role `look`. No other code checks the role before a change, so pages must not change anything when they are
/// read.
async fn authorize(
    console: ConsoleState,
    Extension(page_request): Extension<PageRequest>,
    request: Request,
    next: Next,
) -> Response {
    if let Some(detail) = foreign_origin(request.method(), request.headers()) {
        return reject(&console, &page_request, request, ActionError::ForeignOrigin, &detail).await;
    }
    if !page_request.may_act() && !matches!(*request.method(), Method::GET | Method::HEAD) {
        let reason = ActionError::RoleRequired;
        return reject(&console, &page_request, request, reason.clone(), &reason.to_string()).await;
    }

    next.run(request).await
}

/// Records a rejected action and responds with the reason. The action is rejected even if it cannot be recorded.
async fn reject(
    console: &Console,
    page_request: &PageRequest,
    request: Request,
    reason: ActionError,
    message: &str,
) -> Response {
    let action = request
        .uri()
        .path()
        .strip_prefix("/console/act/")
        .and_then(|slug| slug.parse().ok());
    let body = to_bytes(request.into_body(), FORM_BYTES_MAX).await.unwrap_or_default();
    let record = new_record(&page_request.visitor, action, &Parameters::parse(&body));

    if !console.rejection_limiter.allows(&record.operator) {
        if let Some(more) = console.warnings.lets_through("refusals") {
            let operator = record.operator;
            tracing::warn!(
                operator,
                more,
                "too many rejected actions of this operator; some are not recorded"
            );
        }
    } else if let Err(error) = OperatorActions::new(console.client())
        .record_denied(&record, message, &ActionResult::Failed(reason.clone()).to_json())
        .await
    {
        tracing::warn!(%error, "cannot record a rejected action");
    }

    failure::denied(console, page_request.clone(), &reason, message).await
}

async fn run_action(
    State(console): ConsoleState,
    Extension(page): Extension<PageRequest>,
    Path(slug): Path<String>,
    body: Bytes,
) -> Response {
    let Ok(action) = slug.parse() else {
        return failure::not_found(&console, page).await;
    };

    let request = ActionRequest {
        console,
        page,
        action,
        form: Parameters::parse(&body),
    };
    crate::actions::run(request).await
}

async fn confirm_action(
    State(console): ConsoleState,
    Extension(page): Extension<PageRequest>,
    body: Bytes,
) -> Response {
    let form = Parameters::parse(&body);
    let Ok(action) = form.get("action").parse() else {
        return failure::not_found(&console, page).await;
    };

    Box::pin(crate::actions::confirm(ActionRequest {
        console,
        page,
        action,
        form,
    }))
    .await
}

async fn not_found(console: ConsoleState, Extension(request): Extension<PageRequest>) -> Response {
    failure::not_found(&console, request).await
}

/// Stores the chosen language in a cookie for a year, and redirects back to the page.
async fn choose_language(Extension(request): Extension<PageRequest>) -> Response {
    let back = match request.query.get("back") {
        path if is_console_path(path) => path,
        _ => "/console",
    };
    let language = Language::parse(request.query.get("to")).unwrap_or(request.language);

    // The cookie has no `Path`, so the browser applies it to the folder of this URL. That is the console's root, also
    // if a proxy serves the console at another path.
    let cookie = format!(
        "{LANGUAGE_COOKIE}={}; Max-Age=31536000; SameSite=Lax; HttpOnly",
        language.code()
    );
    ([(SET_COOKIE, cookie)], Redirect::to(&request.link_to(back))).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Action;

    #[test]
    fn a_choice_of_language_redirects_only_within_the_console() {
        for path in ["/console", "/console/orders/A%2F1?every=5", "/console?every=5"] {
            assert!(is_console_path(path), "{path:?}");
        }

        for path in [
            "",
            "//evil",
            "/consoles",
            "https://evil/console/",
            "/console/\\evil",
            "/console/\r\nx: y",
            "/orders",
        ] {
            assert!(!is_console_path(path), "{path:?}");
        }
    }

    #[test]
    fn every_action_has_a_unique_slug() {
        for &action in Action::ALL {
            assert_eq!(action.slug().parse(), Ok(action));
            assert!(action.name().contains('.'));
        }
    }
}
