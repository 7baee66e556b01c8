//! The page of one order: `records.rs` loads its rows, `payments.rs` makes the table of payments, `history.rs` lists
//! past events, and `next_steps.rs` predicts what comes next.

mod history;
mod next_steps;
mod payments;
mod records;

use askama::Template;
use axum::extract::Path;
use axum::response::Response;
use http::StatusCode;
use shop::{Item, OrderView};

use self::history::{HistoryEntry, history};
use self::next_steps::{NextStep, RunningRoles, next_steps};
use self::payments::{PaymentRow, payments};
use self::records::OrderRecords;
use crate::console::{Console, ConsoleState};
use crate::format::{number, plain};
use crate::layout::{Layout, render_with_status};
use crate::text::fill;

#[derive(Template)]
#[template(path = "order.html")]
struct OrderPage {
    layout: Layout,
    id: String,
    /// Text for an order that is not in the database.
    unknown: &'static str,
    details: anyhow::Result<OrderDetails>,
}

struct OrderDetails {
    order: Option<OrderView>,
    payments: Vec<PaymentRow>,
    history: Vec<HistoryEntry>,
    next: Vec<NextStep>,
    /// Reasons why a button is disabled, apart from the user's role.
    close_disabled_reason: Option<String>,
    extend_disabled_reason: Option<String>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout, Path(id): Path<String>) -> Response {
    page(&console, layout, &id).await
}

/// Returns the page of the order with this ID. The list of orders calls it for IDs that cannot be part of a path.
pub(crate) async fn page(console: &Console, layout: Layout, id: &str) -> Response {
    let title = format!("{} {}", layout.texts.order, plain(id));
    let layout = layout.with_title(title);

    let details = records::load(console, id)
        .await
        .map(|records| details(records, console, &layout));

    let is_unknown = details
        .as_ref()
        .is_ok_and(|details| details.order.is_none() && details.history.is_empty());
    let status = if is_unknown {
        StatusCode::NOT_FOUND
    } else {
        StatusCode::OK
    };
    let unknown = if console.has_remote_orders() {
        layout.texts.remote_order
    } else {
        layout.texts.unknown_order
    };

    let page = OrderPage {
        id: id.to_owned(),
        unknown,
        details,
        layout,
    };
    render_with_status(status, &page)
}

fn details(records: OrderRecords, console: &Console, layout: &Layout) -> OrderDetails {
    let roles = RunningRoles {
        relay: layout.has_role("relay"),
        worker: layout.has_role("worker"),
    };
    let mut next = next_steps(&records, roles, &console.context.lanes, layout.now, layout.texts);
    for step in &mut next {
        step.text = plain(&step.text);
        step.href = step.href.as_deref().map(|href| layout.link(href));
    }

    let close_disabled_reason = match &records.order {
        Some(order) if order.status == "pending" => None,
        Some(order) => Some(fill(
            layout.texts.why_not_pending,
            &[&layout.texts.order_status(&order.status)],
        )),
        None => Some(layout.texts.none.to_owned()),
    };
    let is_overdue = records
        .order
        .as_ref()
        .is_some_and(|order| order.status == "pending" && order.overdue);
    let extend_disabled_reason = if is_overdue {
        Some(layout.texts.why_past.to_owned())
    } else {
        close_disabled_reason.clone()
    };

    OrderDetails {
        payments: payments(&records, layout.texts),
        history: history(&records, layout),
        order: records.order,
        next,
        close_disabled_reason,
        extend_disabled_reason,
    }
}

impl OrderPage {
    fn items(&self, items: &[Item]) -> String {
        let items: Vec<String> = items
            .iter()
            .map(|item| format!("{} × {}", item.sku, number(item.quantity)))
            .collect();
        plain(&items.join(", "))
    }
}
