//! Validation of the paths and bodies of requests, for the handlers of orders and timers.

use std::fmt::Display;
use std::sync::Arc;

use axum::extract::{FromRequestParts, Path, Request};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use hyper::body::Body as _;
use order::{Operator, OrderId, TimerId};
use serde::de::DeserializeOwned;

use crate::service::OrderService;
use crate::{Problem, ProblemKind};

/// Maximum length of a reason, or of an operator's name or role. These strings are stored in the table `order_log`.
pub(crate) const TEXT_CHARACTERS_MAX: usize = 500;

/// Parses a JSON body. The error has the parser's message, which gives the position and may quote a value of the body.
pub(crate) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(body).map_err(|error| {
        let detail = format!("the body is not the expected JSON: {error}");
        Problem::new(ProblemKind::MalformedBody, detail)
    })
}

pub(crate) fn parse_or_default<T: DeserializeOwned + Default>(body: &[u8]) -> Result<T, Problem> {
    if body.trim_ascii().is_empty() {
        Ok(T::default())
    } else {
        parse(body)
    }
}

/// Parses an order ID. `.` and `..` are rejected, because clients and proxies remove them from the path of a URL.
pub(crate) fn order_id(text: &str) -> Result<OrderId, Problem> {
    let illegal = |detail: String| Problem::new(ProblemKind::IllegalOrderId, detail);
    if matches!(text, "." | "..") {
        return Err(illegal(format!(
            "{text:?} cannot be part of a URL: an order ID must not be one or two dots"
        )));
    }

    OrderId::new(text).map_err(|error| illegal(error.to_string()))
}

/// Order ID from the path.
pub(crate) struct PathOrder(pub(crate) OrderId);

/// The only parameter of a path, not validated, such as the name of a gateway.
pub(crate) struct PathSegment(pub(crate) String);

impl<S: Send + Sync> FromRequestParts<S> for PathSegment {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        match Path::<String>::from_request_parts(parts, state).await {
            Ok(Path(segment)) => Ok(Self(segment)),
            Err(_) => Err(Problem::new(ProblemKind::IllegalOrderId, "the path is not valid UTF-8").with_status_404()),
        }
    }
}

impl FromRequestParts<Arc<OrderService>> for PathOrder {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, service: &Arc<OrderService>) -> Result<Self, Problem> {
        let PathSegment(segment) = PathSegment::from_request_parts(parts, service).await?;
        let id = order_id(&segment)?;

        // A client may write a UUID differently from the table `orders`, for example in capitals, so its stored
        // spelling is queried. Other IDs have only one spelling.
        if id.other_spellings().is_empty() {
            return Ok(Self(id));
        }

        Ok(Self(shop::stored_id(&mut *service.pool.get().await?, &id).await?))
    }
}

/// Name of a timer from the path: kind and subject.
pub(crate) struct PathTimer(pub(crate) TimerId);

impl<S: Send + Sync> FromRequestParts<S> for PathTimer {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let illegal = |detail: String| Problem::new(ProblemKind::IllegalTimer, detail);
        let segments = Path::<(String, String)>::from_request_parts(parts, state).await;
        let Path((kind, subject)) =
            segments.map_err(|_| illegal("the path is not valid UTF-8".to_owned()).with_status_404())?;

        if matches!(subject.as_str(), "." | "..") {
            return Err(illegal(format!(
                "{subject:?} cannot be part of a URL: a subject must not be one or two dots"
            )));
        }

        TimerId::new(&kind, &subject)
            .map(Self)
            .map_err(|error| illegal(error.to_string()))
    }
}

/// Rejects a request whose body is not declared as JSON. A browser lets any web page send forms and plain text to
/// another site, but JSON only after a CORS preflight, which this server does not grant.
pub(crate) async fn require_json(request: Request, next: Next) -> Response {
    let content_type = request
        .headers()
        .get(CONTENT_TYPE)
        .and_then(|content_type| content_type.to_str().ok())
        .unwrap_or_default();
    let media_type = content_type
        .split(';')
        .next()
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase();
    let is_json =
        media_type == "application/json" || (media_type.starts_with("application/") && media_type.ends_with("+json"));

    // An empty body needs no type. The size hint is exact, because `limits::buffer_body` has read the whole body.
    if is_json || request.body().size_hint().exact() == Some(0) {
        return next.run(request).await;
    }

    let detail = "send the body as JSON, with the header Content-Type: application/json";
    Problem::new(ProblemKind::UnsupportedMediaType, detail).into_response()
}

/// Checks the operator of a request. The role (`kind`) and the name must be given together, or not at all.
pub(crate) fn validate_operator(kind: Option<String>, name: Option<String>) -> Result<Option<Operator>, Problem> {
    match (kind, name) {
        (None, None) => Ok(None),
        (Some(kind), Some(name)) => Ok(Some(Operator {
            kind: validate_text("operator_type", kind)?,
            name: validate_text("operator", name)?,
        })),
        _ => Err(invalid("give both operator_type and operator, or neither")),
    }
}

/// Validates a string for the table `order_log`. `name` is its field in the request, for the error message.
pub(crate) fn validate_text(name: &str, value: String) -> Result<String, Problem> {
    let length = value.chars().count();
    if value.trim().is_empty() || length > TEXT_CHARACTERS_MAX || value.chars().any(char::is_control) {
        return Err(invalid(format!(
            "{name} must have 1 to {TEXT_CHARACTERS_MAX} characters on one line"
        )));
    }

    Ok(value)
}

pub(crate) fn invalid(detail: impl Display) -> Problem {
    Problem::new(ProblemKind::InvalidRequest, detail.to_string())
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::body::Body;
    use axum::middleware::from_fn;
    use axum::routing::put;
    use hyper::service::Service as _;
    use hyper_util::service::TowerToHyperService;

    use super::*;

    /// Returns the status of a request that arms a timer.
    async fn status(subject: &str, content_type: &str, body: &'static str) -> u16 {
        let router = Router::new()
            .route("/{kind}/{subject}", put(async |_: PathTimer| ()))
            .layer(from_fn(require_json));
        let request = Request::put(format!("/sms/{subject}"))
            .header(CONTENT_TYPE, content_type)
            .body(Body::from(body));

        TowerToHyperService::new(router)
            .call(request.unwrap())
            .await
            .unwrap()
            .status()
            .as_u16()
    }

    #[tokio::test]
    async fn a_body_must_be_declared_as_json_unless_it_is_empty() {
        for (content_type, body, expected) in [
            ("application/json", "{}", 200),
            ("application/cloudevents+json", "{}", 200),
            ("text/cloudevents+json", "{}", 415),
            ("application/xml", "{}", 415),
            ("application/xml", "", 200),
        ] {
            assert_eq!(status("1", content_type, body).await, expected, "{content_type} {body}");
        }
    }

    #[tokio::test]
    async fn dot_segments_are_rejected_as_ids() {
        for (name, expected) in [(".", 422), ("..", 422), ("...", 200)] {
            assert_eq!(status(name, "application/json", "{}").await, expected, "{name}");
            assert_eq!(order_id(name).is_ok(), expected == 200, "{name}");
        }
    }

    #[test]
    fn logged_strings_have_1_to_500_characters_on_one_line() {
        assert!(validate_text("reason", "茶".repeat(500)).is_ok());
        for value in ["", " ", "two\nlines", &"x".repeat(501)] {
            assert!(validate_text("reason", value.to_owned()).is_err(), "{value:?}");
        }
    }
}
