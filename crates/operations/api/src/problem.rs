//! The error response of the API, and the conversion of other errors into it. `problem_kind.rs` lists the kinds.

use axum::response::{IntoResponse, Response};
use database::{DatabaseError, means_busy};
use helpdesk::ActionError;
use http::StatusCode;
use http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use order_actions::ChangeError;
use serde::Serialize;
use shop::{OrderError, SqlError};
use store::StoreError;
use worker::CheckError;

use crate::ProblemKind;

/// Error in the form of problem details (RFC 9457), with the media type `application/problem+json`.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Problem {
    #[serde(skip)]
    pub(crate) kind: ProblemKind,
    /// Kind of the problem, for programs: `urn:overdue:problem:` and a stable name.
    #[serde(rename = "type")]
    urn: String,
    /// Kind of the problem, for people.
    title: String,
    /// HTTP status.
    status: u16,
    /// Description of this problem, and what to do about it.
    detail: String,
}

/// Media type of problem details.
pub(crate) const PROBLEM_JSON: &str = "application/problem+json";

impl Problem {
    pub(crate) fn new(kind: ProblemKind, detail: impl Into<String>) -> Self {
        let (status, name) = kind.status_and_name();

        Self {
            kind,
            urn: format!("urn:overdue:problem:{name}"),
            title: name.replace('-', " "),
            status: status.as_u16(),
            detail: detail.into(),
        }
    }

    /// Changes the status to 404, for an invalid name in a path.
    pub(crate) fn with_status_404(self) -> Self {
        Self {
            status: StatusCode::NOT_FOUND.as_u16(),
            ..self
        }
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let header = match self.status() {
            StatusCode::SERVICE_UNAVAILABLE => Some([(RETRY_AFTER, "1")]),
            // Status 401 must name a scheme (<https://www.rfc-editor.org/rfc/rfc9110#section-11.6.1>).
            _ if self.kind == ProblemKind::NotificationRefused => Some([(WWW_AUTHENTICATE, "Signature")]),
            StatusCode::UNAUTHORIZED => Some([(WWW_AUTHENTICATE, "Bearer")]),
            _ => None,
        };

        let body = serde_json::to_string(&self).unwrap_or_default() + "\n";
        (self.status(), [(CONTENT_TYPE, PROBLEM_JSON)], header, body).into_response()
    }
}

impl From<OrderError> for Problem {
    fn from(error: OrderError) -> Self {
        let kind = match error {
            OrderError::Database(error) => return error.into(),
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

impl From<&CheckError> for Problem {
    fn from(error: &CheckError) -> Self {
        match error {
            CheckError::UnknownOrder(_) => Self::new(ProblemKind::UnknownOrder, error.to_string()),
            CheckError::Busy(..) => Self::new(ProblemKind::OrderLocked, error.to_string()),
            CheckError::Invalid(..) => Self::new(ProblemKind::Refused, error.to_string()),
            CheckError::Store(StoreError::Watching) => Self::new(ProblemKind::Watching, store::sql::WATCHING),
            CheckError::Store(_) => Self::new(
                ProblemKind::DatabaseAway,
                "the database or the shop cannot be used now; try again, or see the log",
            ),
        }
    }
}

impl From<ChangeError> for Problem {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Order(error) => error.into(),
            ChangeError::Connection(error) => error.into(),
            ChangeError::Read(error) => {
                if matches!(error, CheckError::Store(_)) {
                    tracing::warn!(%error, "cannot read an order whose deadline is to change");
                }
                Self::from(&error)
            }
            ChangeError::Rejected(reason) => {
                let kind = match reason {
                    ActionError::OrdersInShop => ProblemKind::OrdersRemote,
                    ActionError::DryRun => ProblemKind::Watching,
                    ActionError::NotPending(_) => ProblemKind::OrderNotPending,
                    ActionError::OnHold | ActionError::CloseBegun => ProblemKind::OrderOverdue,
                    ActionError::OlderProcesses(_) => ProblemKind::UpgradeUnfinished,
                    _ => ProblemKind::Refused,
                };
                Self::new(kind, reason.to_string())
            }
        }
    }
}

impl From<DatabaseError> for Problem {
    fn from(error: DatabaseError) -> Self {
        database_unavailable(&error)
    }
}

/// Returns true if a statement has waited too long for a lock. PostgreSQL normally reports the SQLSTATE 55P03. If the
/// lock became free just as the timeout fired, and the statement went on to wait for another lock, it reports 57014
/// instead, as if the user had cancelled the statement (`ProcessInterrupts` in `src/backend/tcop/postgres.c`).
fn is_lock_timeout(code: &str, message: &str) -> bool {
    code == "55P03" || (code == "57014" && message.contains("user request"))
}

impl From<SqlError> for Problem {
    /// Converts an error of the database. Its text goes into the log and not to the client, unless one of Overdue's own
    /// SQL functions has raised it.
    fn from(error: SqlError) -> Self {
        let code = error
            .as_database_error()
            .and_then(|error| error.code())
            .unwrap_or_default();
        let message = error.as_database_error().map_or("", |error| error.message());

        // The first two characters of an SQLSTATE are its class.
        match code.get(..2) {
            _ if is_lock_timeout(&code, message) => Self::new(
                ProblemKind::OrderLocked,
                "another transaction holds a lock on the order, its stock or the timer; try again",
            ),
            // Overdue's SQL functions raise these codes, with a message for clients: an invalid timer (OV004), a view
            // with two rows for one key (OV006), and unwritten stock (OV008).
            _ if code == "OV004" => Self::new(ProblemKind::InvalidRequest, message),
            _ if code == "OV006" || code == "OV008" => Self::new(ProblemKind::Refused, message),
            _ if code == "OV007" => Self::new(ProblemKind::Watching, store::sql::WATCHING),
            // The statement got no response (no code), the transaction is read-only or aborted (25), or the database
            // (3D), the schema (3F), or a privilege, table or column (42) is missing.
            None | Some("25" | "3D" | "3F" | "42") => database_unavailable(&error),
            _ if means_busy(&code) => database_unavailable(&error),
            // Any other code counts as a rejection of the request's values, by a type, a constraint or a trigger of the
            // shop, because a trigger can raise any code.
            Some(_) => {
                tracing::warn!(%error, "the database rejected the values of a request");
                Self::new(ProblemKind::Refused, "the database rejected the request; see the log")
            }
        }
    }
}

fn database_unavailable(error: &dyn std::fmt::Display) -> Problem {
    tracing::error!(%error, "a request failed because the database cannot be used");
    Problem::new(
        ProblemKind::DatabaseAway,
        "the database is not available now; try again",
    )
}

pub(crate) async fn not_found() -> Problem {
    Problem::new(
        ProblemKind::NoSuchResource,
        "this path does not exist; see /openapi.json",
    )
}

pub(crate) async fn method_not_allowed() -> Problem {
    Problem::new(
        ProblemKind::MethodNotAllowed,
        "this path does not support the method; see /openapi.json",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_401_responses_have_www_authenticate() {
        for kind in ProblemKind::ALL {
            let response = Problem::new(kind, "").into_response();
            let is_401 = response.status() == StatusCode::UNAUTHORIZED;
            assert_eq!(response.headers().contains_key(WWW_AUTHENTICATE), is_401, "{kind:?}");
        }

        let notification = Problem::new(ProblemKind::NotificationRefused, "").into_response();
        assert_eq!(notification.headers()[WWW_AUTHENTICATE], "Signature");
    }
}
