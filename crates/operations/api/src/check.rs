//! `POST /orders/{id}/check`, which works wherever the orders are.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use serde::Serialize;
use store::orders::order_checks::OrderChecks;
use worker::{CheckError, CheckReport};

use crate::input::PathOrder;
use crate::service::{OrderService, SETTLE_WAIT};
use crate::{Problem, ProblemKind};

/// State of an order and its payment after a check.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct CheckView {
    /// ID of the order.
    pub id: String,
    /// Status: `pending`, `paid`, `cancelled` or `closed`; with a shop file also `unclassified`.
    pub status: String,
    /// State of the payment: `paid`, `unpaid`, `in_progress`, `not_credited`, `no_trade` or `unknown`.
    pub payment: String,
    /// Payment deadline; null if the order has none.
    pub payment_deadline: Option<String>,
    /// True if the order is still pending although its deadline has passed.
    pub overdue: bool,
    /// Explanation for operators. Its wording may change.
    pub detail: String,
}

impl From<&CheckReport> for CheckView {
    fn from(report: &CheckReport) -> Self {
        Self {
            id: report.id.to_string(),
            status: report.status.as_str().to_owned(),
            payment: report.payment.as_str().to_owned(),
            payment_deadline: (!report.deadline.is_never()).then(|| report.deadline.to_string()),
            overdue: report.is_overdue,
            detail: report.detail(),
        }
    }
}

/// Queries the payment gateway about an order, and closes the order if it is due and unpaid.
///
/// This also works for orders in the shop's own database or service, and gives them a timeout. A payment is reported
/// immediately, and recorded once it is 30 seconds old. One check per order and five seconds queries the gateway.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/check", tag = "orders", security(("bearer" = [])),
    params(PathOrder),
    responses((status = 200, description = "The state of the order and its payment", body = CheckView),
              (status = 202, description = "The payment is unknown, or the order is not closed yet", body = CheckView,
               headers(("Retry-After" = u32, description = "Seconds after which to repeat the request"))))))]
pub(crate) async fn check(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
) -> Result<Response, Problem> {
    let checked = service.checker.check(&id, SETTLE_WAIT).await;
    let report = checked.map_err(|error| problem_of(&service, &error))?;

    let (status, retry_after) = if report.is_finished() {
        (StatusCode::OK, None)
    } else {
        (
            StatusCode::ACCEPTED,
            Some([(RETRY_AFTER, OrderChecks::QUERY_INTERVAL.as_secs())]),
        )
    };

    let body = serde_json::to_string(&CheckView::from(&report)).unwrap_or_default() + "\n";
    Ok((status, [(CONTENT_TYPE, "application/json")], retry_after, body).into_response())
}

fn problem_of(service: &OrderService, error: &CheckError) -> Problem {
    let problem = Problem::from(error);
    if problem.kind == ProblemKind::DatabaseAway
        && let Some(more) = service.warnings.lets_through("check")
    {
        tracing::warn!(%error, more, "cannot check an order");
    }
    problem
}
