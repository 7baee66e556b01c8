use std::sync::Arc;

use askama::Template;
use axum::extract::{Extension, State};
use axum::response::Response;
use store::{ParkedEntry, ParkedFilter, ParkedState, ParkedTable};
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::plain;
use crate::layout::{Layout, render};
use crate::page::ROWS;
use crate::page_request::PageRequest;

#[derive(Template)]
#[template(path = "parked_list.html")]
struct ListPage {
    l: Layout,
    reason: String,
    order: String,
    is_dropped: bool,
    rows: Result<Vec<Row>, String>,
    next: Option<String>,
    has_broker: bool,
}

/// A parked message in the list.
struct Row {
    id: i64,
    reason: String,
    detail: String,
    orders: Vec<String>,
    more_orders: usize,
    first_at: OffsetDateTime,
    last_at: OffsetDateTime,
    times: i64,
    changed_by: String,
}

/// Maximum number of messages that are read for one order.
const MESSAGES_PER_ORDER_MAX: i64 = 500;

/// Maximum number of orders that a row names.
const ORDERS_SHOWN_MAX: usize = 3;

pub(crate) async fn show(State(console): State<Arc<Console>>, Extension(request): Extension<PageRequest>) -> Response {
    let table = ParkedTable::new(console.context.client.clone());
    let (reason, order) = (request.query.get("reason").to_owned(), request.query.get("order").to_owned());
    let is_dropped = request.query.get("state") == "dropped";
    let state = if is_dropped { ParkedState::Dropped } else { ParkedState::Held };
    let filter =
        ParkedFilter { reason: Some(reason.clone()).filter(|reason| !reason.is_empty()), ..ParkedFilter::default() };
    let after = request.query.optional("after").and_then(|after| after.parse().ok()).unwrap_or(0);
    let title = request.texts().parked;
    let l = Layout::new(&console, request, title).await.still();
    let rows = match order.as_str() {
        "" => table.entries(&filter, state, (after, i64::MAX), ROWS).await,
        // An order has few messages, so they fit on one page.
        order => table.of_order(order, MESSAGES_PER_ORDER_MAX).await.map(|mut rows| {
            rows.retain(|row| row.state == state.as_str());
            rows
        }),
    };
    let rows = rows.map_err(|error| error.to_string());
    let is_full = |rows: &&Vec<ParkedEntry>| order.is_empty() && rows.len() as i64 == ROWS;
    let last = rows.as_ref().ok().filter(is_full).and_then(|rows| rows.last());
    let next = last.map(|last| l.request.here_with("after", &last.id.to_string()));
    let rows = rows.map(|rows| rows.into_iter().map(row).collect());
    render(&ListPage { reason, order, is_dropped, rows, next, has_broker: console.context.broker.is_some(), l })
}

fn row(row: ParkedEntry) -> Row {
    let mut orders = row.orders;
    let more_orders = orders.len().saturating_sub(ORDERS_SHOWN_MAX);
    orders.truncate(ORDERS_SHOWN_MAX);
    Row {
        id: row.id,
        reason: plain(&row.reason),
        detail: plain(row.detail.as_deref().unwrap_or_default()),
        orders,
        more_orders,
        first_at: row.first_at,
        last_at: row.last_at,
        times: row.times,
        changed_by: plain(row.changed_by.as_deref().unwrap_or_default()),
    }
}
