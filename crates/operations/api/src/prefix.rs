//! Serves the console also below a path prefix, because some proxies forward `/tools/overdue/console` unchanged.

use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use http::Uri;

use crate::problem;

/// First segment of the paths of the console's pages.
const CONSOLE_ROOT: &str = "/console";

/// Returns a service for requests without a route. If the path contains the segment `/console`, the service removes
/// everything before that segment and passes the request to `pages`. Otherwise it responds with 404.
pub(crate) fn with_prefix(pages: Router) -> Router {
    let pages = pages
        .fallback(problem::not_found)
        .method_not_allowed_fallback(problem::method_not_allowed);

    // A router's own middleware runs only after the route is chosen. The prefix must be removed earlier, so the
    // middleware belongs to an outer router.
    Router::new().fallback_service(pages).layer(from_fn(remove_prefix))
}

async fn remove_prefix(mut request: Request, next: Next) -> Response {
    let Some(uri) = without_prefix(request.uri()) else {
        return problem::not_found().await.into_response();
    };

    *request.uri_mut() = uri;
    next.run(request).await
}

/// Returns the part of a path that starts with its first segment `/console`, with the query.
fn without_prefix(uri: &Uri) -> Option<Uri> {
    let ends_segment = |end: usize| matches!(uri.path().as_bytes().get(end), None | Some(b'/'));
    let (start, _) = uri
        .path()
        .match_indices(CONSOLE_ROOT)
        .find(|(start, _)| ends_segment(start + CONSOLE_ROOT.len()))?;

    uri.path_and_query()?.as_str()[start..].parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_before_the_first_console_segment_is_removed() {
        let path = |uri: &str| without_prefix(&uri.parse().unwrap()).map(|uri| uri.to_string());
        for (uri, expected) in [
            ("/overdue/console", Some("/console")),
            (
                "/tools/overdue/console/orders?id=console",
                Some("/console/orders?id=console"),
            ),
            (
                "/console-of/overdue/console/orders/console",
                Some("/console/orders/console"),
            ),
            ("/overdue/consoles", None),
            ("/overdue", None),
        ] {
            assert_eq!(path(uri).as_deref(), expected, "{uri}");
        }
    }
}
