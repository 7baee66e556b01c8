//! Requests that change orders. Each runs in one transaction, and only once per idempotency key.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{FromRequest, Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode};
use order::{OrderId, TRANSACTION_ID_BYTES_MAX, is_transaction_id};
use shop::PgConnection;

use crate::body::{BeginPayment, CreateOrder, Pay};
use crate::idempotency::{JsonResponse, run_once};
use crate::input::{PathOrder, invalid, order_id, parse, parse_or_default};
use crate::orders::load;
use crate::service::OrderService;
use crate::transaction::in_transaction;
use crate::{Problem, ProblemKind};

/// Creates an order, reserves its stock and arms its payment timeout.
#[cfg_attr(test, utoipa::path(post, path = "/orders", request_body = CreateOrder,
    tag = "orders", security(("bearer" = [])),
    params(crate::parameters::KeyHeader<false>),
    responses((status = 201, description = "The order was created", body = shop::OrderView))))]
pub(crate) async fn create(
    State(service): State<Arc<OrderService>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    service.check_is_local()?;
    let order: CreateOrder = parse(&body)?;

    run_once(&service.pool, &headers, "POST /orders", &body, async |claim| {
        let id = order_id(&order.id)?;
        if let Some(gateway) = &order.gateway {
            service.check_gateway(gateway, &id, id.as_str())?;
        }

        let options = order
            .options()
            .map_err(|reason| Problem::new(ProblemKind::InvalidOrder, reason))?;
        let new = order.into_new_order(id);

        let create = async |connection: &mut PgConnection| Ok(shop::create_with_in(connection, &new, &options).await?);
        in_transaction(&service.pool, claim.as_ref(), create).await?;

        Ok(JsonResponse::new(StatusCode::CREATED, &load(&service, &new.id).await?))
    })
    .await
}

/// Records an attempt to pay an order at a gateway.
///
/// Let the customer pay only after this request has succeeded. It is rejected after the deadline.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/payments", request_body = BeginPayment,
    tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The attempt is recorded", body = shop::OrderView))))]
pub(crate) async fn begin_payment(request: ChangeRequest) -> Result<Response, Problem> {
    let BeginPayment { gateway, trade_no } = parse(&request.body)?;
    if !is_transaction_id(&trade_no) {
        return Err(invalid(format!(
            "trade_no must have 1 to {TRANSACTION_ID_BYTES_MAX} bytes and no control characters"
        )));
    }
    request.service.check_gateway(&gateway, &request.id, &trade_no)?;

    let begin = async |connection: &mut PgConnection| {
        Ok(shop::begin_prepay(connection, &request.id, &gateway, Some(&trade_no)).await?)
    };
    request.apply("payments", begin).await
}

/// Marks an order as paid.
///
/// After the deadline the request is rejected, and the order is closed.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/pay", request_body = Pay,
    tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The order is paid", body = shop::OrderView))))]
pub(crate) async fn pay(request: ChangeRequest) -> Result<Response, Problem> {
    let Pay { transaction_id } = parse_or_default(&request.body)?;
    let id = &request.id;
    let transaction_id = transaction_id.as_deref();
    if transaction_id.is_some_and(|id| !is_transaction_id(id)) {
        return Err(invalid(format!(
            "transaction_id must have 1 to {TRANSACTION_ID_BYTES_MAX} bytes and no control characters"
        )));
    }

    request
        .apply("pay", async |connection| {
            Ok(shop::pay_in(connection, id, transaction_id).await?)
        })
        .await
}

/// Cancels an order and releases its stock.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/cancel", tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The order is cancelled", body = shop::OrderView))))]
pub(crate) async fn cancel(request: ChangeRequest) -> Result<Response, Problem> {
    request
        .apply("cancel", async |connection| {
            Ok(shop::cancel_in(connection, &request.id).await?)
        })
        .await
}

/// Request to change the order that its path names. It is rejected if the shop's own database or service has the
/// orders, or if the deployment only watches.
pub(crate) struct ChangeRequest {
    pub(crate) service: Arc<OrderService>,
    pub(crate) id: OrderId,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl FromRequest<Arc<OrderService>> for ChangeRequest {
    type Rejection = Response;

    async fn from_request(request: Request, service: &Arc<OrderService>) -> Result<Self, Response> {
        let (PathOrder(id), headers, body) = <(PathOrder, HeaderMap, Bytes)>::from_request(request, service).await?;
        service.check_is_local().map_err(IntoResponse::into_response)?;

        Ok(Self {
            service: Arc::clone(service),
            id,
            headers,
            body,
        })
    }
}

impl ChangeRequest {
    /// Runs `change` in a transaction, once per idempotency key, and responds with the order's new state. `operation`
    /// is the last segment of the path, such as `pay`.
    async fn apply(
        &self,
        operation: &str,
        change: impl AsyncFnOnce(&mut PgConnection) -> Result<(), Problem> + Clone,
    ) -> Result<Response, Problem> {
        let Self {
            service,
            id,
            headers,
            body,
        } = self;

        let target = format!("POST /orders/{id}/{operation}");
        run_once(&service.pool, headers, &target, body, async |claim| {
            if let Err(problem) = in_transaction(&service.pool, claim.as_ref(), change).await {
                if problem.kind == ProblemKind::OrderOverdue {
                    // The change was rejected because the order is past its deadline. The order is now closed in the
                    // background, while the client receives the error immediately.
                    service.passive.settle_if_due(id, None, Duration::ZERO).await;
                }
                return Err(problem);
            }

            Ok(JsonResponse::new(StatusCode::OK, &load(service, id).await?))
        })
        .await
    }
}
