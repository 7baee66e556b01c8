//! Table of the API's errors. A test compares `docs/reference/http-api.md` with it.

use http::StatusCode;

/// Declares [`ProblemKind`] from rows of variant, HTTP status and name.
macro_rules! problem_kinds {
    ($($(#[$doc:meta])* $kind:ident: $status:ident, $name:literal;)*) => {
        /// Kinds of problems. Their names are stable.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum ProblemKind {
            $($(#[$doc])* $kind,)*
        }

        impl ProblemKind {
            /// All kinds.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$kind),*];

            /// Returns the HTTP status and the name, which is the last part of the URN.
            #[must_use]
            pub fn status_and_name(self) -> (StatusCode, &'static str) {
                match self {
                    $(Self::$kind => (StatusCode::$status, $name),)*
                }
            }
        }
    };
}

problem_kinds! {
    /// The bearer token is missing or wrong.
    Unauthorized: UNAUTHORIZED, "unauthorized";
    /// The body is too large or incomplete.
    BodyTooLarge: PAYLOAD_TOO_LARGE, "body-too-large";
    /// The body did not arrive in time.
    BodyTooSlow: REQUEST_TIMEOUT, "body-too-slow";
    /// The media type of the body is not JSON.
    UnsupportedMediaType: UNSUPPORTED_MEDIA_TYPE, "unsupported-media-type";
    /// The request comes from a web page of another site, or names another host.
    ForeignOrigin: FORBIDDEN, "foreign-origin";
    /// The body is not the expected JSON.
    MalformedBody: BAD_REQUEST, "malformed-body";
    /// Overdue has an internal error.
    Internal: INTERNAL_SERVER_ERROR, "internal";
    /// The request took too long. It may or may not have taken effect.
    Timeout: GATEWAY_TIMEOUT, "timeout";
    /// The path does not exist.
    NoSuchResource: NOT_FOUND, "no-such-resource";
    /// The path does not support this method.
    MethodNotAllowed: METHOD_NOT_ALLOWED, "method-not-allowed";
    /// A request with this idempotency key is still in progress.
    RequestInFlight: CONFLICT, "request-in-flight";
    /// The idempotency key was used for another request.
    IdempotencyKeyReused: UNPROCESSABLE_ENTITY, "idempotency-key-reused";
    /// The request needs an idempotency key.
    IdempotencyKeyMissing: BAD_REQUEST, "idempotency-key-missing";
    /// The idempotency key is too long or contains a character that is not allowed.
    BadIdempotencyKey: BAD_REQUEST, "bad-idempotency-key";
    /// The payment in a notification could not be credited to its order.
    NotCredited: SERVICE_UNAVAILABLE, "not-credited";
    /// The notification cannot be recorded now.
    NotTaken: SERVICE_UNAVAILABLE, "not-taken";
    /// A server that the process needs does not respond.
    NotReady: SERVICE_UNAVAILABLE, "not-ready";
    /// The new deadline is not later than the current one.
    NotLater: CONFLICT, "not-later";
    /// Less stock is available than ordered.
    NotEnoughStock: CONFLICT, "not-enough-stock";
    /// The notification's signature or content is not valid.
    NotificationRefused: UNAUTHORIZED, "notification-refused";
    /// The metrics could not be written.
    NoMetrics: INTERNAL_SERVER_ERROR, "no-metrics";
    /// The database is not available now.
    DatabaseAway: SERVICE_UNAVAILABLE, "database-away";
    /// The database rejected a value.
    Refused: UNPROCESSABLE_ENTITY, "refused";
    /// A field of the request has an invalid value.
    InvalidRequest: UNPROCESSABLE_ENTITY, "invalid-request";
    /// A field of the new order has an invalid value.
    InvalidOrder: UNPROCESSABLE_ENTITY, "invalid-order";
    /// The order ID is too long or contains a character that is not allowed.
    IllegalOrderId: UNPROCESSABLE_ENTITY, "illegal-order-id";
    /// The order does not exist.
    UnknownOrder: NOT_FOUND, "unknown-order";
    /// The SKU does not exist.
    UnknownSku: UNPROCESSABLE_ENTITY, "unknown-sku";
    /// The payment gateway is not configured.
    UnknownGateway: UNPROCESSABLE_ENTITY, "unknown-gateway";
    /// An order with this ID exists already.
    OrderExists: CONFLICT, "order-exists";
    /// Orders are created and changed in a service of the shop.
    OrdersRemote: CONFLICT, "orders-elsewhere";
    /// The order has already been paid, cancelled or closed.
    OrderNotPending: CONFLICT, "order-not-pending";
    /// The order is past its deadline and will be closed.
    OrderOverdue: CONFLICT, "order-overdue";
    /// Another transaction holds a lock on the order, its stock or the timer.
    OrderLocked: SERVICE_UNAVAILABLE, "order-locked";
    /// The timer's kind or subject is too long or contains a character that is not allowed.
    IllegalTimer: UNPROCESSABLE_ENTITY, "illegal-timer";
    /// The kind of the timer is not in `OVERDUE_TIMER_KINDS`.
    UnexpectedTimer: UNPROCESSABLE_ENTITY, "unexpected-timer";
    /// The timer does not exist.
    UnknownTimer: NOT_FOUND, "unknown-timer";
    /// The timer has fired or was cancelled.
    TimerNotArmed: CONFLICT, "timer-not-armed";
    /// The resource has changed since the client read it.
    PreconditionFailed: PRECONDITION_FAILED, "precondition-failed";
    /// The order has no payment that needs a decision, or several; its gateway reported too little about it; or the
    /// facts do not allow the decision.
    PaymentNotDecidable: CONFLICT, "payment-not-decidable";
    /// Overdue is in a dry run, and changes no order.
    Watching: SERVICE_UNAVAILABLE, "watching";
    /// A process of an earlier release runs, which would ignore the change.
    UpgradeUnfinished: SERVICE_UNAVAILABLE, "upgrade-unfinished";
}
