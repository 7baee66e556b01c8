//! Requests that read orders. `show` first settles an order that is past its deadline.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::HeaderMap;
use order::OrderId;
use shop::OrderView;

use crate::body::Timeline;
use crate::etag::tagged;
use crate::input::PathOrder;
use crate::problem::Problem;
use crate::service::{OrderService, SETTLE_WAIT};

/// Returns an order.
///
/// If a pending order is past its deadline, Overdue first closes it or records its payment. If a read replica responds,
/// the state may be slightly old; `Cache-Control: no-cache` requests the current one.
#[cfg_attr(test, utoipa::path(get, path = "/orders/{id}", tag = "orders", security(("bearer" = [])),
    params(PathOrder, ("Cache-Control" = Option<String>, Header), ("If-None-Match" = Option<String>, Header)),
    responses((status = 200, description = "The order", body = OrderView),
              (status = 304, description = "The client already has the current state: its `ETag` matches"))))]
pub(crate) async fn show(
    State(service): State<Arc<OrderService>>,
    headers: HeaderMap,
    PathOrder(id): PathOrder,
) -> Result<Response, Problem> {
    let replicated = service
        .read_replica(&headers, async |connection| shop::show(connection, &id).await)
        .await;
    // An order that the replica shows as overdue is loaded again from the primary, because it may have to be settled.
    if let Some(view) = replicated.filter(|view| !view.overdue) {
        return Ok(tagged(&headers, &view));
    }

    let mut view = load(&service, &id).await?;
    if view.overdue {
        service.passive.settle_if_due(&id, None, SETTLE_WAIT).await;
        view = load(&service, &id).await?;
    }

    Ok(tagged(&headers, &view))
}

/// Returns the history of an order, oldest entry first.
///
/// If a read replica responds, the latest entries may be missing; `Cache-Control: no-cache` requests all of them.
#[cfg_attr(test, utoipa::path(get, path = "/orders/{id}/timeline", tag = "orders", security(("bearer" = [])),
    params(PathOrder, ("Cache-Control" = Option<String>, Header), ("If-None-Match" = Option<String>, Header)),
    responses((status = 200, description = "The history of the order", body = Timeline),
              (status = 304, description = "The client already has the current state"))))]
pub(crate) async fn timeline(
    State(service): State<Arc<OrderService>>,
    headers: HeaderMap,
    PathOrder(id): PathOrder,
) -> Result<Response, Problem> {
    let replicated = service
        .read_replica(&headers, async |connection| shop::timeline(connection, &id).await)
        .await;
    let entries = match replicated {
        Some(entries) => entries,
        None => {
            let entries = shop::timeline(&mut *service.pool.get().await?, &id).await;
            entries.map_err(|error| service.not_found(error))?
        }
    };

    let timeline = Timeline {
        order_id: id.to_string(),
        entries,
    };
    Ok(tagged(&headers, &timeline))
}

/// Returns the current state of an order from the primary database.
pub(crate) async fn load(service: &OrderService, id: &OrderId) -> Result<OrderView, Problem> {
    let view = shop::show(&mut *service.pool.get().await?, id).await;
    view.map_err(|error| service.not_found(error))
}
