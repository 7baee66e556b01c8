//! Page that lists parked or dropped messages: all, those of a reason, or those of an order.

use askama::Template;
use axum::response::Response;
use helpdesk::SearchText;
use store::StoreError;
use store::parked::{IdRange, ParkedEntry, ParkedFilter, ParkedState, ParkedTable};

use super::selection::operator_of;
use crate::console::{Console, ConsoleState};
use crate::layout::{Layout, render};
use crate::page::order_numbers::OrderNumbers;
use crate::page::{ROWS, last_of_full_page};

#[derive(Template)]
#[template(path = "parked_list.html")]
struct ListPage {
    layout: Layout,
    numbers: OrderNumbers,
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

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let table = ParkedTable::new(console.client());
    let reason = layout.request.query.get("reason").to_owned();
    let order = layout.request.query.get("order").to_owned();
    let is_dropped = layout.request.query.get("state") == "dropped";
    let state = if is_dropped {
        ParkedState::Dropped
    } else {
        ParkedState::OnHold
    };

    let filter = ParkedFilter {
        reason: (!reason.is_empty()).then(|| reason.clone()),
        ..ParkedFilter::default()
    };
    let after = layout.request.query.get("after").parse().unwrap_or(0);

    let layout = layout.without_refresh();
    let rows = match order.as_str() {
        "" => table.entries(&filter, state, IdRange::after(after), ROWS).await,
        // An order has few messages, so they fit on one page.
        order => of_order(&console, order).await.map(|mut rows| {
            rows.retain(|row| row.state == state.as_str());
            rows
        }),
    };

    let next = match last_of_full_page(&rows) {
        Some(last) if order.is_empty() => Some(layout.request.here_with("after", &last.id.to_string())),
        _ => None,
    };

    let shown = rows
        .iter()
        .flatten()
        .flat_map(|row| row.orders.iter().take(ORDERS_SHOWN_MAX));
    let ids: Vec<&str> = shown.map(String::as_str).collect();
    let numbers = OrderNumbers::load(&console, &ids).await;

    render(&ListPage {
        numbers,
        reason,
        order,
        is_dropped,
        rows,
        next,
        has_broker: console.context.broker.is_some(),
        layout,
    })
}

/// Returns the messages that name this text, or else those of the orders that have it as a number.
async fn of_order(console: &Console, text: &str) -> Result<Vec<ParkedEntry>, StoreError> {
    let table = ParkedTable::new(console.client());
    let mut rows = table.of_order(text, MESSAGES_PER_ORDER_MAX).await?;

    if let (Ok(text), true) = (SearchText::parse(text), rows.is_empty()) {
        let found = console.context.helpdesk.search(&text).await.unwrap_or_default();
        if let Some(hit) = found.target(&text) {
            rows = table.of_order(&hit.order.id, MESSAGES_PER_ORDER_MAX).await?;
        }
    }
    Ok(rows)
}
