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
use crate::layout::{Layout, rendered};
use crate::text::fill;

#[derive(Template)]
#[template(path = "order.html")]
struct OrderPage {
    l: Layout,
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
    why_not_close: Option<String>,
    why_not_extend: Option<String>,
}

pub(crate) async fn show(console: ConsoleState, l: Layout, Path(id): Path<String>) -> Response {
    page(&console, l, &id).await
}

/// Returns the page of the order with this ID. The list of orders calls it for IDs that cannot be part of a path.
pub(crate) async fn page(console: &Console, l: Layout, id: &str) -> Response {
    let l = Layout {
        title: format!("{} {}", l.t.order, plain(id)),
        ..l
    };
    let details = records::load(console, id)
        .await
        .map(|records| details(records, console, &l));
    let is_unknown = details
        .as_ref()
        .is_ok_and(|details| details.order.is_none() && details.history.is_empty());
    let status = if is_unknown {
        StatusCode::NOT_FOUND
    } else {
        StatusCode::OK
    };
    let unknown = if console.has_remote_orders() {
        l.t.remote_order
    } else {
        l.t.unknown_order
    };
    rendered(
        status,
        &OrderPage {
            id: id.to_owned(),
            unknown,
            details,
            l,
        },
    )
}

fn details(records: OrderRecords, console: &Console, l: &Layout) -> OrderDetails {
    let roles = RunningRoles {
        relay: l.has_role("relay"),
        worker: l.has_role("worker"),
    };
    let next = next_steps(&records, roles, &console.context.lanes, l.now, l.t);
    let next = next.into_iter().map(|step| NextStep {
        text: plain(&step.text),
        href: step.href.map(|href| l.link(&href)),
        ..step
    });
    let why_not_close = match &records.order {
        Some(order) if order.status == "pending" => None,
        Some(order) => Some(fill(l.t.why_not_pending, &[&l.t.order_status(&order.status)])),
        None => Some(l.t.none.to_owned()),
    };
    let is_overdue = records
        .order
        .as_ref()
        .is_some_and(|order| order.status == "pending" && order.overdue);
    let why_not_extend = why_not_close
        .clone()
        .or_else(|| is_overdue.then(|| l.t.why_past.to_owned()));
    let (payments, history) = (payments(&records, l.t), history(&records, l));
    OrderDetails {
        order: records.order,
        payments,
        next: next.collect(),
        history,
        why_not_close,
        why_not_extend,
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
