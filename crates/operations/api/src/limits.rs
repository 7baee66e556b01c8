//! Middleware for every request, which `router.rs` applies in this order: a request ID, a trace span, limits on the
//! size and time of the body, and a limit on the time until the response.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::header::CONNECTION;
use http::{HeaderName, HeaderValue};
use tower_http::classify::{ServerErrorsAsFailures, SharedClassifier};
use tower_http::trace::TraceLayer;
use trace::TraceParent;
use tracing::{Instrument, Span};
use uuid::Uuid;

use crate::{Problem, ProblemKind};

/// Maximum size of a request's body in bytes.
const BODY_BYTES_MAX: usize = 64 * 1024;

/// Maximum time for receiving the body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum time for handling a request once its body has arrived.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

type Tracing = TraceLayer<SharedClassifier<ServerErrorsAsFailures>, fn(&Request) -> Span, (), LogResponse, (), (), ()>;
type LogResponse = fn(&Response, Duration, &Span);

/// Header with the ID of a request, in requests and responses.
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Maximum length of an ID that a client may choose.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// Gives each request an ID, the client's own or a new one. It is returned in the response and appears in all log lines
/// about the request.
pub(crate) async fn assign_request_id(mut request: Request, next: Next) -> Response {
    let client_id = request
        .headers()
        .get(REQUEST_ID)
        .filter(|id| is_request_id(id.as_bytes()))
        .cloned();
    let id = client_id.unwrap_or_else(|| {
        let new = HeaderValue::try_from(Uuid::now_v7().to_string());
        new.unwrap_or(HeaderValue::from_static("unnamed"))
    });

    let span = tracing::info_span!("request", id = id.to_str().unwrap_or_default(), method = %request.method());
    request.extensions_mut().insert(LogSpan(span.clone()));

    let mut response = next.run(request).instrument(span).await;
    response.headers_mut().insert(REQUEST_ID, id);
    response
}

/// Span that adds the request's ID to log lines. `assign_request_id` passes it to `run_to_completion` as an extension
/// of the request. It is separate from the span of the distributed trace, which `trace_span` creates.
#[derive(Clone)]
struct LogSpan(Span);

fn is_request_id(id: &[u8]) -> bool {
    (1..=REQUEST_ID_BYTES_MAX).contains(&id.len()) && id.iter().all(u8::is_ascii_graphic)
}

/// Creates a span for each request, as part of the client's trace, and logs the response.
pub(crate) fn trace_layer() -> Tracing {
    TraceLayer::new_for_http()
        .make_span_with(trace_span as fn(&Request) -> Span)
        .on_request(())
        .on_response(log_response as LogResponse)
        .on_body_chunk(())
        .on_eos(())
        .on_failure(())
}

fn trace_span(request: &Request) -> Span {
    let parent: Option<TraceParent> = request
        .headers()
        .get(trace::HEADER)
        .and_then(|value| value.to_str().ok()?.parse().ok());
    let method = request.method();
    let path = request.uri().path();

    let span = tracing::info_span!(target: trace::TARGET, "request", %method, path);
    trace::follow(&span, &[parent]);
    span
}

fn log_response(response: &Response, took: Duration, _: &Span) {
    tracing::debug!(
        status = response.status().as_u16(),
        took_ms = took.as_millis(),
        "answered"
    );
}

/// Reads the whole body before the request is handled, within a time limit, because a client that sends a byte now and
/// then would otherwise occupy one of the server's limited connections.
pub(crate) async fn buffer_body(request: Request, next: Next) -> Response {
    let (head, body) = request.into_parts();
    let problem = match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, BODY_BYTES_MAX)).await {
        Ok(Ok(bytes)) => return next.run(Request::from_parts(head, Body::from(bytes))).await,
        Ok(Err(_)) => {
            let detail = format!("the body is incomplete or larger than {BODY_BYTES_MAX} bytes");
            Problem::new(ProblemKind::BodyTooLarge, detail)
        }
        Err(_) => {
            let detail = format!("the body did not arrive within {} s", BODY_TIMEOUT.as_secs());
            Problem::new(ProblemKind::BodyTooSlow, detail)
        }
    };

    ([(CONNECTION, "close")], problem).into_response()
}

/// Handles the request in a separate task, within the time limit. The task continues if the client disconnects or the
/// time is up: stopping it half-way could leave a transaction open in the pool.
pub(crate) async fn run_to_completion(request: Request, next: Next) -> Response {
    // A spawned task inherits no spans, so both are attached to it. The log span must enclose the current span, which
    // is that of the distributed trace, or else log lines lack the request's ID.
    let span = request
        .extensions()
        .get::<LogSpan>()
        .map_or_else(Span::none, |span| span.0.clone());
    let task = tokio::spawn(next.run(request).in_current_span().instrument(span));

    match tokio::time::timeout(REQUEST_TIMEOUT, task).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => {
            tracing::error!(%error, "a request failed with a panic");
            Problem::new(ProblemKind::Internal, "internal error of Overdue; see its log").into_response()
        }
        Err(_) => {
            let seconds = REQUEST_TIMEOUT.as_secs();
            let detail = format!("the request was not completed within {seconds} s; check if it took effect");
            Problem::new(ProblemKind::Timeout, detail).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_id_has_1_to_128_visible_characters() {
        assert!(is_request_id(&[b'x'; 128]));
        for id in [&b""[..], &[b'x'; 129], b"two words"] {
            assert!(!is_request_id(id), "{id:?}");
        }
    }
}
