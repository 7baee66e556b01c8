//! The route at which payment gateways report payments and refunds. `worker::Notifications` verifies and records them.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode};
use store::orders::PaymentOutcome;
use worker::{NotificationError, NotificationOutcome};

use crate::input::PathSegment;
use crate::service::OrderService;
use crate::{Problem, ProblemKind};

/// Receives a gateway's notification of a payment or refund.
///
/// Overdue verifies the signature. The gateway repeats the notification unless the status is 2xx.
#[cfg_attr(test, utoipa::path(post, path = "/payments/{gateway}/notify",
    tag = "payments", params(("gateway" = String, Path)),
    request_body(content = String,
                 description = "Notification in the gateway's own form, with its signature in the headers"),
    responses((status = 204, description = "The notification was accepted"),
              (status = 200,
               description = "The notification was accepted; the body is the one that the gateway expects",
               body = String, content_type = "text/plain"))))]
pub(crate) async fn notify(
    State(service): State<Arc<OrderService>>,
    PathSegment(gateway): PathSegment,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_closing()?;

    match service.notifications.handle(&gateway, &headers, &body).await {
        Ok(NotificationOutcome::Credited(id, PaymentOutcome::Unchanged)) => {
            // The notification is valid, but the order did not change, perhaps because a trigger of the shop prevented
            // the update. The error status makes the gateway send the notification again.
            tracing::warn!(order = %id, gateway, "a payment could not be recorded for its order");
            Err(Problem::new(
                ProblemKind::NotCredited,
                "the order could not be changed; send the notification again",
            ))
        }
        Ok(outcome) => {
            tracing::debug!(gateway, ?outcome, "a notification was accepted");
            Ok(acknowledge(&service, &gateway, &body))
        }
        Err(error) => Err(problem(&service, &gateway, &error)),
    }
}

/// Returns the response that the gateway expects for an accepted notification, or else 204.
fn acknowledge(service: &OrderService, gateway: &str, notification: &[u8]) -> Response {
    let Some(expected) = service.notifications.acknowledgement(gateway, notification) else {
        return StatusCode::NO_CONTENT.into_response();
    };

    let status = StatusCode::from_u16(expected.status).unwrap_or(StatusCode::OK);
    if expected.body.is_empty() {
        status.into_response()
    } else {
        (status, expected.body).into_response()
    }
}

/// Returns the response to a notification that was not accepted, and logs the cause where an operator needs it.
fn problem(service: &OrderService, gateway: &str, error: &NotificationError) -> Problem {
    match error {
        NotificationError::UnknownGateway(_) => {
            // Anyone can choose the name, so all unknown ones share a rate limit, and only the log has the others.
            if let Some(more) = service.warnings.lets_through("unknown gateway") {
                let configured = service.gateways.names().join(", ");
                tracing::warn!(gateway, configured, more, "a notification names an unknown gateway");
            }

            Problem::new(ProblemKind::UnknownGateway, error.to_string()).with_status_404()
        }
        NotificationError::Rejected(fault) => {
            // This route is public, so its warnings are rate-limited.
            if let Some(more) = service.warnings.lets_through(gateway) {
                tracing::warn!(gateway, %fault, more, "a notification was rejected");
            }

            Problem::new(
                ProblemKind::NotificationRefused,
                "the notification's signature or content is not valid",
            )
        }
        NotificationError::NotSeenYet(_) => {
            tracing::info!(gateway, %error, "a notification cannot be handled yet; the gateway sends it again");
            let detail = "the order of this payment does not exist yet; send the notification again";
            Problem::new(ProblemKind::NotTaken, detail)
        }
        NotificationError::Later(..) | NotificationError::RefundUnclear(_) | NotificationError::Store(_) => {
            tracing::error!(gateway, %error, "a notification cannot be recorded");
            Problem::new(
                ProblemKind::NotTaken,
                "the notification cannot be recorded now; send it again",
            )
        }
    }
}
