//! Requests that change orders. Each runs in one transaction, and only once per idempotency key.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::State;
use axum::response::Response;
use http::{HeaderMap, StatusCode};
use order::{BadDeadline, Deadline, OrderId, TRANSACTION_ID_BYTES_MAX, is_transaction_id};
use shop::PaymentDecision;
use store::Actor;

use crate::body::{Close, CreateOrder, DecidePayment, Extend, Pay};
use crate::change::{ChangeFn, change, change_fn};
use crate::idempotency::{Answer, once, require_key};
use crate::input::{PathOrder, invalid, operator, order_id, parse, parse_or_default, text};
use crate::orders::look_up;
use crate::problem::{Problem, ProblemKind};
use crate::service::{OrderService, SETTLE_WAIT};

/// Creates an order, reserves its stock and arms its payment timeout.
#[cfg_attr(test, utoipa::path(post, path = "/orders", request_body = CreateOrder, tag = "orders", security(("bearer" = [])),
    params(crate::parameters::KeyHeader<false>),
    responses((status = 201, description = "The order was created", body = crate::body::OrderView))))]
pub(crate) async fn create(
    State(service): State<Arc<OrderService>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_local()?;
    let wanted: CreateOrder = parse(&body)?;
    once(&service.pool, &headers, "POST /orders", &body, async |request| {
        let id = order_id(&wanted.id)?;
        if let Some(gateway) = wanted.gateway.as_deref().filter(|name| !service.takes_payments_at(name)) {
            let detail = format!("the payment gateway {gateway} is not configured");
            return Err(Problem::new(ProblemKind::UnknownGateway, detail));
        }
        if let Some(gateway) = wanted.gateway.as_deref() {
            // The order ID is the trade number at the gateway.
            let taken = service.gateways.check_trade_no(gateway, id.as_str());
            taken.map_err(|why| {
                Problem::new(ProblemKind::InvalidOrder, format!("order {id} cannot be paid at {gateway}: {why}"))
            })?;
        }
        let options = wanted.options().map_err(|why| Problem::new(ProblemKind::InvalidOrder, why))?;
        let new = Arc::new((wanted.into_new(id.clone()), options));
        let make = change_fn(move |connection| {
            let new = Arc::clone(&new);
            Box::pin(async move {
                let (new, options) = &*new;
                shop::create_in(connection, new).await?;
                if *options != shop::OrderOptions::default() {
                    shop::set_options(connection, &new.id, options).await?;
                }
                Ok(())
            })
        });
        change(&service, request.as_ref(), make).await?;
        Ok(Answer::new(StatusCode::CREATED, &look_up(&service, &id).await?))
    })
    .await
}

/// Marks an order as paid.
///
/// After the deadline the request is rejected, and the order is closed.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/pay", request_body = Pay, tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The order is paid", body = crate::body::OrderView))))]
pub(crate) async fn pay(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_local()?;
    let payment: Pay = parse_or_default(&body)?;
    if payment.transaction_id.as_deref().is_some_and(|id| !is_transaction_id(id)) {
        return Err(invalid(&format!(
            "transaction_id must have 1 to {TRANSACTION_ID_BYTES_MAX} bytes and no control characters"
        )));
    }
    let target = format!("POST /orders/{id}/pay");
    let (order, payment) = (id.clone(), Arc::new(payment));
    let make = change_fn(move |connection| {
        let (order, payment) = (order.clone(), Arc::clone(&payment));
        Box::pin(async move {
            shop::pay_in(connection, &order, payment.transaction_id.as_deref()).await?;
            Ok(())
        })
    });
    change_order(&service, &id, &headers, &target, &body, make).await
}

/// Cancels an order and releases its stock.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/cancel", tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The order is cancelled", body = crate::body::OrderView))))]
pub(crate) async fn cancel(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_local()?;
    let target = format!("POST /orders/{id}/cancel");
    let order = id.clone();
    let make = change_fn(move |connection| {
        let order = order.clone();
        Box::pin(async move {
            shop::cancel_in(connection, &order).await?;
            Ok(())
        })
    });
    change_order(&service, &id, &headers, &target, &body, make).await
}

/// Accepts a payment that needs an operator's decision, such as one with another amount. The order is then paid.
///
/// A payment can also be accepted after the deadline.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/accept-payment", request_body = DecidePayment, tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The payment was accepted, and the order is paid",
               body = crate::body::OrderView))))]
pub(crate) async fn accept_payment(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let (decision, rest_minor) = decision(&service, &body)?;
    let decision = Arc::new(decision);
    let (target, order) = (format!("POST /orders/{id}/accept-payment"), id.clone());
    let make = change_fn(move |connection| {
        let (order, decision) = (order.clone(), Arc::clone(&decision));
        Box::pin(async move { Ok(shop::accept_rest_in(connection, &order, &decision, rest_minor).await?) })
    });
    change_order(&service, &id, &headers, &target, &body, make).await
}

/// Refunds a payment that needs an operator's decision.
///
/// If the order is past its deadline, it is closed afterwards.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/return-payment", request_body = DecidePayment, tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The refund has begun", body = crate::body::OrderView))))]
pub(crate) async fn return_payment(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let (decision, rest_minor) = decision(&service, &body)?;
    if rest_minor.is_some() {
        return Err(invalid("amount_minor is only for accept-payment: a payment is refunded as a whole"));
    }
    let decision = Arc::new(decision);
    // The order is loaded first, so that no payment is refunded for an order that cannot be returned to the client.
    look_up(&service, &id).await?;
    let (target, order) = (format!("POST /orders/{id}/return-payment"), id.clone());
    let make = change_fn(move |connection| {
        let (order, decision) = (order.clone(), Arc::clone(&decision));
        Box::pin(async move { Ok(shop::return_payment_in(connection, &order, &decision).await?) })
    });
    change_order(&service, &id, &headers, &target, &body, make).await
}

/// Returns the decision of a request, with the amount that is left of the payment if it is given.
fn decision(service: &OrderService, body: &[u8]) -> Result<(PaymentDecision, Option<i64>), Problem> {
    service.check_is_local()?;
    let DecidePayment { payment, amount_minor, reason, operator_type, operator: name } = parse(body)?;
    let operator = operator(Some(operator_type), Some(name))?;
    Ok((PaymentDecision { payment, reason: text("reason", reason)?, operator }, amount_minor))
}

/// Moves the payment deadline of an order to a later time.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/extend", request_body = Extend, tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The order has the new deadline", body = crate::body::OrderView))))]
pub(crate) async fn extend(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_local()?;
    let wanted: Extend = parse(&body)?;
    let target = format!("POST /orders/{id}/extend");
    let (order, wanted) = (id.clone(), Arc::new(wanted));
    let make = change_fn(move |connection| {
        let (order, wanted) = (order.clone(), Arc::clone(&wanted));
        Box::pin(async move {
            let to = wanted.payment_deadline.parse();
            let to: Deadline = to.map_err(|error: BadDeadline| invalid(&error.to_string()))?;
            let operator = operator(wanted.operator_type.clone(), wanted.operator.clone())?;
            let reason = text("reason", wanted.reason.clone().unwrap_or_else(|| "no reason given".to_owned()))?;
            shop::extend_in(connection, &order, to, &reason, operator.as_ref()).await?;
            Ok(())
        })
    });
    change_order(&service, &id, &headers, &target, &body, make).await
}

/// Closes an order now, whatever its deadline.
///
/// As at the deadline, Overdue queries the payment gateway first. Status 202 means that the close is still in progress
/// and continues in the background.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/close", request_body = Close, tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<true>),
    responses((status = 200, description = "The order is closed, or was paid meanwhile", body = crate::body::OrderView),
              (status = 202, description = "The order is being closed", body = crate::body::OrderView))))]
pub(crate) async fn close(
    State(service): State<Arc<OrderService>>,
    PathOrder(id): PathOrder,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_local()?;
    require_key(&headers)?;
    let wanted: Close = parse(&body)?;
    once(&service.pool, &headers, &format!("POST /orders/{id}/close"), &body, async |request| {
        let operator = operator(Some(wanted.operator_type), Some(wanted.operator))?;
        let reason = text("reason", wanted.reason)?;
        let why = Arc::new((id.clone(), reason.clone(), operator.clone()));
        let make = change_fn(move |connection| {
            let why = Arc::clone(&why);
            Box::pin(async move {
                let (id, reason, operator) = &*why;
                shop::make_due_in(connection, id, reason, operator.as_ref()).await?;
                Ok(())
            })
        });
        match change(&service, request.as_ref(), make).await {
            Ok(_) => {
                let by = Actor { name: "api".to_owned(), reason, operator };
                service.passive.settle_if_due(&id, Some(by), SETTLE_WAIT).await;
            }
            // An order that was closed already is a success for the client.
            Err(problem) if problem.is(ProblemKind::OrderNotPending) => {}
            Err(problem) => return Err(problem),
        }
        let view = look_up(&service, &id).await?;
        match view.status.as_str() {
            "closed" => Ok(Answer::new(StatusCode::OK, &view)),
            "pending" => Ok(Answer::new(StatusCode::ACCEPTED, &view)),
            status => Err(Problem::new(ProblemKind::OrderNotPending, format!("order {id} is already {status}"))),
        }
    })
    .await
}

/// Changes an order and returns its new state.
async fn change_order(
    service: &OrderService,
    id: &OrderId,
    headers: &HeaderMap,
    target: &str,
    body: &[u8],
    make: impl ChangeFn<()>,
) -> Result<Response, Problem> {
    once(&service.pool, headers, target, body, async |request| {
        if let Err(problem) = change(service, request.as_ref(), make).await {
            if problem.is(ProblemKind::OrderOverdue) {
                // The order is closed in the background, because the client does not need to wait for that.
                service.passive.settle_if_due(id, None, Duration::ZERO).await;
            }
            return Err(problem);
        }
        Ok(Answer::new(StatusCode::OK, &look_up(service, id).await?))
    })
    .await
}
