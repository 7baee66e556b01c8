//! Requests that extend or close an order, which may also be one of a shop file.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::State;
use axum::response::Response;
use helpdesk::{Language, TradeWarning};
use http::{HeaderMap, StatusCode};
use order::{Deadline, OrderId};
use shop::PgConnection;
use store::orders::Actor;
use time::OffsetDateTime;

use crate::body::{ChangedOrder, Close, Extend, Warning};
use crate::idempotency::{JsonResponse, require_key, run_once};
use crate::input::{PathOrder, invalid, parse, validate_operator, validate_text};
use crate::orders::load;
use crate::service::{OrderService, SETTLE_WAIT};
use crate::transaction::in_transaction;
use crate::{Problem, ProblemKind};

/// Moves the payment deadline of an order to a later time.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/extend", request_body = Extend,
    tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The order has the new deadline", body = ChangedOrder))))]
pub(crate) async fn extend(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let deadlines = &service.deadlines;
    deadlines.check_deployment()?;
    let request: Extend = parse(&body)?;

    let target = format!("POST /orders/{id}/extend");
    run_once(&service.pool, &headers, &target, &body, async |claim| {
        let to: Deadline = request.payment_deadline.parse().map_err(invalid)?;
        let reason = request.reason.unwrap_or_else(|| "no reason given".to_owned());
        let by = actor(request.operator_type, request.operator, reason)?;
        deadlines.prepare(&id).await?;

        let extend = async |connection: &mut PgConnection| Ok(deadlines.extend(connection, &id, to, &by).await?);
        if let Err(problem) = in_transaction(&service.pool, claim.as_ref(), extend).await {
            if problem.kind == ProblemKind::OrderOverdue {
                service.passive.settle_if_due(&id, None, Duration::ZERO).await;
            }
            return Err(problem);
        }

        let warnings = deadlines.finish_extension(&id).await?;
        let changed = changed_order(&service, &id, &warnings).await?;
        Ok(JsonResponse::new(StatusCode::OK, &changed))
    })
    .await
}

/// Closes an order now, whatever its deadline.
///
/// As at the deadline, Overdue queries the payment gateway first. Status 202 means that the close is still in progress
/// and continues in the background.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/close", request_body = Close,
    tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<true>),
    responses((status = 200, description = "The order is closed", body = ChangedOrder),
              (status = 202, description = "The order is being closed", body = ChangedOrder))))]
pub(crate) async fn close(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let deadlines = &service.deadlines;
    deadlines.check_deployment()?;
    require_key(&headers)?;
    let request: Close = parse(&body)?;

    let target = format!("POST /orders/{id}/close");
    run_once(&service.pool, &headers, &target, &body, async |claim| {
        let by = actor(Some(request.operator_type), Some(request.operator), request.reason)?;

        let make_due = async |connection: &mut PgConnection| Ok(deadlines.make_due(connection, &id, &by).await?);
        let requested = match deadlines.prepare(&id).await {
            Ok(()) => in_transaction(&service.pool, claim.as_ref(), make_due).await,
            Err(error) => Err(error.into()),
        };
        let warnings = match requested {
            Ok(_) => deadlines.finish_close(&id, by, SETTLE_WAIT).await?,
            Err(problem) if problem.kind == ProblemKind::OrderNotPending => match load(&service, &id).await {
                // An earlier close is a success for the client.
                Ok(order) if order.status == "closed" => Vec::new(),
                Err(failure) if failure.status().is_server_error() => return Err(failure),
                _ => return Err(problem),
            },
            Err(problem) => return Err(problem),
        };

        let changed = changed_order(&service, &id, &warnings).await?;
        match changed.order.status.as_str() {
            "closed" => Ok(JsonResponse::new(StatusCode::OK, &changed)),
            "pending" => Ok(JsonResponse::new(StatusCode::ACCEPTED, &changed)),
            status => Err(Problem::new(
                ProblemKind::OrderNotPending,
                format!("order {id} is already {status}"),
            )),
        }
    })
    .await
}

fn actor(operator_type: Option<String>, operator: Option<String>, reason: String) -> Result<Actor, Problem> {
    Ok(Actor {
        name: "api".to_owned(),
        operator: validate_operator(operator_type, operator)?,
        reason: validate_text("reason", reason)?,
    })
}

async fn changed_order(
    service: &OrderService,
    id: &OrderId,
    warnings: &[TradeWarning],
) -> Result<ChangedOrder, Problem> {
    let helpdesk = &service.deadlines.helpdesk;
    let describe = |warning: &TradeWarning| Warning {
        code: warning.into(),
        detail: warning.text(&helpdesk.locale(Language::English, OffsetDateTime::now_utc())),
    };

    Ok(ChangedOrder {
        order: load(service, id).await?,
        warnings: warnings.iter().map(describe).collect(),
    })
}
