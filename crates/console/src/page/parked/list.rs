//! Page that lists parked or dropped messages: all, those of a reason, or those of an order.

use askama::Template;
use axum::response::Response;
use store::{ParkedEntry, ParkedFilter, ParkedState, ParkedTable, StoreError};

use crate::console::ConsoleState;
use crate::layout::{Layout, render};
use crate::page::{ROWS, last_of_full_page};

#[derive(Template)]
#[template(path = "parked_list.html")]
struct ListPage {
    l: Layout,
    reason: String,
    order: String,
    is_dropped: bool,
    rows: Result<Vec<ParkedEntry>, StoreError>,
    next: Option<String>,
    has_broker: bool,
}

/// Maximum number of messages that are read for one order.
const MESSAGES_PER_ORDER_MAX: i64 = 500;

/// Maximum number of orders that a row names.
const ORDERS_SHOWN_MAX: usize = 3;

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let table = ParkedTable::new(console.client());
    let (reason, order) = (
        l.request.query.get("reason").to_owned(),
        l.request.query.get("order").to_owned(),
    );
    let is_dropped = l.request.query.get("state") == "dropped";
    let state = if is_dropped {
        ParkedState::Dropped
    } else {
        ParkedState::Held
    };
    let filter = ParkedFilter {
        reason: (!reason.is_empty()).then(|| reason.clone()),
        ..ParkedFilter::default()
    };
    let after = l
        .request
        .query
        .optional("after")
        .and_then(|after| after.parse().ok())
        .unwrap_or(0);
    let l = l.without_refresh();
    let rows = match order.as_str() {
        "" => table.entries(&filter, state, (after, i64::MAX), ROWS).await,
        // An order has few messages, so they fit on one page.
        order => table.of_order(order, MESSAGES_PER_ORDER_MAX).await.map(|mut rows| {
            rows.retain(|row| row.state == state.as_str());
            rows
        }),
    };
    let last = last_of_full_page(&rows).filter(|_| order.is_empty());
    let next = last.map(|last| l.request.here_with("after", &last.id.to_string()));
    render(&ListPage {
        reason,
        order,
        is_dropped,
        rows,
        next,
        has_broker: console.context.broker.is_some(),
        l,
    })
}
