use axum::response::{IntoResponse, Response};
use database::{DatabaseError, means_busy};
use http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderValue, StatusCode};
use serde::Serialize;
use shop::{OrderError, SqlError};

/// Error in the form of problem details (RFC 9457), with the media type `application/problem+json`.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Problem {
    /// Kind of the problem, for programs: `urn:overdue:problem:` and a stable name.
    #[serde(rename = "type")]
    kind: String,
    /// Kind of the problem, for people.
    title: String,
    /// HTTP status.
    status: u16,
    /// Description of this problem, and what to do about it.
    detail: String,
}

/// Kinds of problems. Their names are stable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemKind {
    /// The bearer token is missing or wrong.
    Unauthorized,
    /// The body is too large or incomplete.
    BodyTooLarge,
    /// The body did not arrive in time.
    BodyTooSlow,
    /// The media type of the body is not JSON.
    UnsupportedMediaType,
    /// The request comes from a web page of another site, or names another host.
    ForeignOrigin,
    /// The body is not the expected JSON.
    MalformedBody,
    /// Overdue has an internal error.
    Internal,
    /// The request took too long. It may or may not have taken effect.
    Timeout,
    /// The path does not exist.
    NoSuchResource,
    /// The path does not support this method.
    MethodNotAllowed,
    /// A request with this idempotency key is still in progress.
    RequestInFlight,
    /// The idempotency key was used for another request.
    IdempotencyKeyReused,
    /// The request needs an idempotency key.
    IdempotencyKeyMissing,
    /// The idempotency key is too long or contains a character that is not allowed.
    BadIdempotencyKey,
    /// The payment in a notification could not be credited to its order.
    NotCredited,
    /// The notification cannot be recorded now.
    NotTaken,
    /// A server that the process needs does not respond.
    NotReady,
    /// The new deadline is not later than the current one.
    NotLater,
    /// Less stock is available than ordered.
    NotEnoughStock,
    /// The notification's signature or content is not valid.
    NotificationRefused,
    /// The metrics could not be written.
    NoMetrics,
    /// The database is not available now.
    DatabaseAway,
    /// The database rejected a value.
    Refused,
    /// A field of the request has an invalid value.
    InvalidRequest,
    /// A field of the new order has an invalid value.
    InvalidOrder,
    /// The order ID is too long or contains a character that is not allowed.
    IllegalOrderId,
    /// The order does not exist.
    UnknownOrder,
    /// The SKU does not exist.
    UnknownSku,
    /// The payment gateway is not configured.
    UnknownGateway,
    /// An order with this ID exists already.
    OrderExists,
    /// Orders are created and changed in a service of the shop.
    OrdersRemote,
    /// The order has already been paid, cancelled or closed.
    OrderNotPending,
    /// The order is past its deadline and will be closed.
    OrderOverdue,
    /// Another transaction holds a lock on the order, its stock or the timer.
    OrderLocked,
    /// The timer's kind or subject is too long or contains a character that is not allowed.
    IllegalTimer,
    /// The kind of the timer is not in `OVERDUE_TIMER_KINDS`.
    UnexpectedTimer,
    /// The timer does not exist.
    UnknownTimer,
    /// The timer has fired or was cancelled.
    TimerNotArmed,
    /// The resource has changed since the client read it.
    PreconditionFailed,
    /// The order has no payment that needs a decision, or several, or its gateway reported too little about it.
    PaymentNotDecidable,
    /// Overdue only watches, and changes no order.
    Watching,
}

/// Media type of problem details.
pub(crate) const PROBLEM_JSON: &str = "application/problem+json";

impl ProblemKind {
    /// All kinds.
    pub const ALL: [Self; 41] = [
        Self::Unauthorized,
        Self::BodyTooLarge,
        Self::BodyTooSlow,
        Self::UnsupportedMediaType,
        Self::ForeignOrigin,
        Self::MalformedBody,
        Self::Internal,
        Self::Timeout,
        Self::NoSuchResource,
        Self::MethodNotAllowed,
        Self::RequestInFlight,
        Self::IdempotencyKeyReused,
        Self::IdempotencyKeyMissing,
        Self::BadIdempotencyKey,
        Self::NotCredited,
        Self::NotTaken,
        Self::NotReady,
        Self::NotLater,
        Self::NotEnoughStock,
        Self::NotificationRefused,
        Self::NoMetrics,
        Self::DatabaseAway,
        Self::Refused,
        Self::InvalidRequest,
        Self::InvalidOrder,
        Self::IllegalOrderId,
        Self::UnknownOrder,
        Self::UnknownSku,
        Self::UnknownGateway,
        Self::OrderExists,
        Self::OrdersRemote,
        Self::OrderNotPending,
        Self::OrderOverdue,
        Self::OrderLocked,
        Self::IllegalTimer,
        Self::UnexpectedTimer,
        Self::UnknownTimer,
        Self::TimerNotArmed,
        Self::PreconditionFailed,
        Self::PaymentNotDecidable,
        Self::Watching,
    ];

    /// Returns the HTTP status and the name, which is the last part of the URN.
    #[must_use]
    pub fn status_and_name(self) -> (StatusCode, &'static str) {
        match self {
            Self::Unauthorized => (StatusCode::UNAUTHORIZED, "unauthorized"),
            Self::BodyTooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "body-too-large"),
            Self::BodyTooSlow => (StatusCode::REQUEST_TIMEOUT, "body-too-slow"),
            Self::UnsupportedMediaType => (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported-media-type"),
            Self::ForeignOrigin => (StatusCode::FORBIDDEN, "foreign-origin"),
            Self::MalformedBody => (StatusCode::BAD_REQUEST, "malformed-body"),
            Self::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal"),
            Self::Timeout => (StatusCode::GATEWAY_TIMEOUT, "timeout"),
            Self::NoSuchResource => (StatusCode::NOT_FOUND, "no-such-resource"),
            Self::MethodNotAllowed => (StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed"),
            Self::RequestInFlight => (StatusCode::CONFLICT, "request-in-flight"),
            Self::IdempotencyKeyReused => (StatusCode::UNPROCESSABLE_ENTITY, "idempotency-key-reused"),
            Self::IdempotencyKeyMissing => (StatusCode::BAD_REQUEST, "idempotency-key-missing"),
            Self::BadIdempotencyKey => (StatusCode::BAD_REQUEST, "bad-idempotency-key"),
            Self::NotCredited => (StatusCode::SERVICE_UNAVAILABLE, "not-credited"),
            Self::NotTaken => (StatusCode::SERVICE_UNAVAILABLE, "not-taken"),
            Self::NotReady => (StatusCode::SERVICE_UNAVAILABLE, "not-ready"),
            Self::NotLater => (StatusCode::CONFLICT, "not-later"),
            Self::NotEnoughStock => (StatusCode::CONFLICT, "not-enough-stock"),
            Self::NotificationRefused => (StatusCode::UNAUTHORIZED, "notification-refused"),
            Self::NoMetrics => (StatusCode::INTERNAL_SERVER_ERROR, "no-metrics"),
            Self::DatabaseAway => (StatusCode::SERVICE_UNAVAILABLE, "database-away"),
            Self::Refused => (StatusCode::UNPROCESSABLE_ENTITY, "refused"),
            Self::InvalidRequest => (StatusCode::UNPROCESSABLE_ENTITY, "invalid-request"),
            Self::InvalidOrder => (StatusCode::UNPROCESSABLE_ENTITY, "invalid-order"),
            Self::IllegalOrderId => (StatusCode::UNPROCESSABLE_ENTITY, "illegal-order-id"),
            Self::UnknownOrder => (StatusCode::NOT_FOUND, "unknown-order"),
            Self::UnknownSku => (StatusCode::UNPROCESSABLE_ENTITY, "unknown-sku"),
            Self::UnknownGateway => (StatusCode::UNPROCESSABLE_ENTITY, "unknown-gateway"),
            Self::OrderExists => (StatusCode::CONFLICT, "order-exists"),
            Self::OrdersRemote => (StatusCode::CONFLICT, "orders-elsewhere"),
            Self::OrderNotPending => (StatusCode::CONFLICT, "order-not-pending"),
            Self::OrderOverdue => (StatusCode::CONFLICT, "order-overdue"),
            Self::OrderLocked => (StatusCode::SERVICE_UNAVAILABLE, "order-locked"),
            Self::IllegalTimer => (StatusCode::UNPROCESSABLE_ENTITY, "illegal-timer"),
            Self::UnexpectedTimer => (StatusCode::UNPROCESSABLE_ENTITY, "unexpected-timer"),
            Self::UnknownTimer => (StatusCode::NOT_FOUND, "unknown-timer"),
            Self::TimerNotArmed => (StatusCode::CONFLICT, "timer-not-armed"),
            Self::PreconditionFailed => (StatusCode::PRECONDITION_FAILED, "precondition-failed"),
            Self::PaymentNotDecidable => (StatusCode::CONFLICT, "payment-not-decidable"),
            Self::Watching => (StatusCode::SERVICE_UNAVAILABLE, "watching"),
        }
    }
}

impl Problem {
    pub(crate) fn new(kind: ProblemKind, detail: impl Into<String>) -> Self {
        let (status, name) = kind.status_and_name();
        Self {
            kind: format!("urn:overdue:problem:{name}"),
            title: name.replace('-', " "),
            status: status.as_u16(),
            detail: detail.into(),
        }
    }

    /// Changes the status to 404, for an invalid name in a path.
    pub(crate) fn nothing_there(self) -> Self {
        Self { status: StatusCode::NOT_FOUND.as_u16(), ..self }
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// Returns true if the same request may succeed later.
    pub(crate) fn is_passing(&self) -> bool {
        self.status >= 500
    }

    pub(crate) fn is(&self, kind: ProblemKind) -> bool {
        self.kind.ends_with(&format!(":{}", kind.status_and_name().1))
    }

    /// Returns the header `WWW-Authenticate`, which every response with status 401 must have
    /// (<https://www.rfc-editor.org/rfc/rfc9110#section-11.6.1>).
    fn challenge(&self) -> Option<&'static str> {
        let scheme = if self.is(ProblemKind::NotificationRefused) { "Signature" } else { "Bearer" };
        (self.status() == StatusCode::UNAUTHORIZED).then_some(scheme)
    }

    pub(crate) fn body(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let passing = self.status == StatusCode::SERVICE_UNAVAILABLE.as_u16();
        let challenge = self.challenge();
        let mut response = (self.status(), [(CONTENT_TYPE, PROBLEM_JSON)], self.body() + "\n").into_response();
        if passing {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if let Some(challenge) = challenge {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
        }
        response
    }
}

impl From<OrderError> for Problem {
    fn from(error: OrderError) -> Self {
        let error = match error {
            OrderError::Database(error) => return error.into(),
            error => error,
        };
        let kind = match &error {
            OrderError::Database(_) => ProblemKind::DatabaseAway,
            OrderError::Unknown(_) | OrderError::Unseen(_) => ProblemKind::UnknownOrder,
            OrderError::Exists(_) => ProblemKind::OrderExists,
            OrderError::NotEnoughStock { .. } => ProblemKind::NotEnoughStock,
            OrderError::NotPending { .. }
            | OrderError::OtherStatus { .. }
            | OrderError::NotClosed { .. }
            | OrderError::TradeGone { .. } => ProblemKind::OrderNotPending,
            OrderError::Overdue { .. } => ProblemKind::OrderOverdue,
            OrderError::NoWaitingPayment(_)
            | OrderError::SeveralWaitingPayments { .. }
            | OrderError::IncompletePayment { .. } => ProblemKind::PaymentNotDecidable,
            OrderError::NotLater { .. } => ProblemKind::NotLater,
            OrderError::DeadlineComputed | OrderError::DuplicateRows { .. } => ProblemKind::Refused,
            OrderError::UnknownSku(_) => ProblemKind::UnknownSku,
            OrderError::NoItems
            | OrderError::BadQuantity(_)
            | OrderError::BadAmount
            | OrderError::NothingToPay
            | OrderError::BadTradeNo(_)
            | OrderError::BadCurrency(_)
            | OrderError::BadTimeout => ProblemKind::InvalidOrder,
        };
        Self::new(kind, error.to_string())
    }
}

impl From<DatabaseError> for Problem {
    fn from(error: DatabaseError) -> Self {
        database_away(&error)
    }
}

/// Returns true if a statement has waited too long for a lock. PostgreSQL reports the SQLSTATE 55P03, or 57014 as for a
/// cancellation by the user, if the lock became free in the same moment and the statement went on to the next one
/// (`ProcessInterrupts` in `src/backend/tcop/postgres.c`).
fn waited_for_lock(code: &str, message: &str) -> bool {
    code == "55P03" || (code == "57014" && message.contains("user request"))
}

impl From<SqlError> for Problem {
    /// Converts an error of the database. Its text goes into the log and not to the client.
    fn from(error: SqlError) -> Self {
        let code = error.as_database_error().and_then(|error| error.code()).unwrap_or_default();
        let message = error.as_database_error().map_or("", |error| error.message());
        match code.get(..2) {
            _ if waited_for_lock(&code, message) => Self::new(
                ProblemKind::OrderLocked,
                "another transaction holds a lock on the order, its stock or the timer; try again",
            ),
            // Overdue's own SQL functions raise this code, with a text for clients.
            _ if code == "OV004" => {
                let detail = error.as_database_error().map_or(String::new(), |error| error.message().to_owned());
                Self::new(ProblemKind::InvalidRequest, detail)
            }
            _ if code == "OV006" => Self::new(ProblemKind::Refused, message),
            _ if code == "OV007" => Self::new(ProblemKind::Watching, message),
            // The statement got no response, the server cannot execute it now, or a right, table or column is missing.
            None | Some("25" | "3D" | "3F" | "42") => database_away(&error),
            _ if means_busy(&code) => database_away(&error),
            // A value, a constraint or a trigger of the shop was violated, whatever its code.
            Some(_) => {
                tracing::warn!(%error, "the database rejected the values of a request");
                Self::new(ProblemKind::Refused, "the database rejected the request; see the log")
            }
        }
    }
}

fn database_away(error: &dyn std::fmt::Display) -> Problem {
    tracing::error!(%error, "a request failed because the database cannot be used");
    Problem::new(ProblemKind::DatabaseAway, "the database is not available now; try again")
}

pub(crate) async fn not_found() -> Problem {
    Problem::new(ProblemKind::NoSuchResource, "this path does not exist; see /openapi.json")
}

pub(crate) async fn method_not_allowed() -> Problem {
    Problem::new(ProblemKind::MethodNotAllowed, "this path does not support the method; see /openapi.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_401_names_the_authentication_that_it_lacks() {
        for kind in ProblemKind::ALL {
            let response = Problem::new(kind, "").into_response();
            let is_401 = response.status() == StatusCode::UNAUTHORIZED;
            assert_eq!(response.headers().contains_key(WWW_AUTHENTICATE), is_401, "{kind:?}");
        }
    }
}
