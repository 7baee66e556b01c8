//! The page of one order: `records.rs` loads its rows, `history.rs` lists past events, and `next_steps.rs` predicts
//! what comes next.

mod history;
mod next_steps;
mod records;

use std::sync::Arc;

use askama::Template;
use axum::extract::{Extension, Path, State};
use axum::response::Response;
use http::StatusCode;
use shop::OrderView;
use time::OffsetDateTime;

use self::history::{HistoryEntry, history};
use self::next_steps::{NextStep, RunningRoles, next_steps};
use self::records::OrderRecords;
use crate::console::Console;
use crate::format::{money, number, plain};
use crate::layout::{Layout, rendered};
use crate::page_request::PageRequest;
use crate::text::{Texts, fill};

#[derive(Template)]
#[template(path = "order.html")]
struct OrderPage {
    l: Layout,
    id: String,
    /// Text for an order that is not in the database.
    unknown: &'static str,
    details: Result<OrderDetails, String>,
}

struct OrderDetails {
    facts: Option<Facts>,
    history: Vec<HistoryEntry>,
    next: Vec<NextStep>,
    /// Reasons why a button is disabled, apart from the user's role.
    why_not_close: Option<String>,
    why_not_extend: Option<String>,
}

/// Current state of the order.
struct Facts {
    status: String,
    tone: &'static str,
    amount: String,
    deadline: OffsetDateTime,
    created_at: OffsetDateTime,
    transaction: String,
    items: String,
    payments: Vec<String>,
}

pub(crate) async fn show(
    State(console): State<Arc<Console>>,
    Extension(request): Extension<PageRequest>,
    Path(id): Path<String>,
) -> Response {
    page(&console, request, &id).await
}

/// Returns the page of the order with this ID. The list of orders calls it for IDs that cannot be part of a path.
pub(crate) async fn page(console: &Console, request: PageRequest, id: &str) -> Response {
    let title = format!("{} {}", request.texts().order, plain(id));
    let l = Layout::new(console, request, &title).await;
    let details = records::load(console, id).await.map(|records| details(&records, console, &l));
    let is_unknown = details.as_ref().is_ok_and(|details| details.facts.is_none() && details.history.is_empty());
    let status = if is_unknown { StatusCode::NOT_FOUND } else { StatusCode::OK };
    let unknown = if console.has_remote_orders() { l.t.remote_order } else { l.t.unknown_order };
    rendered(status, &OrderPage { id: id.to_owned(), unknown, details, l })
}

fn details(records: &OrderRecords, console: &Console, l: &Layout) -> OrderDetails {
    let roles = RunningRoles { relay: l.has_role("relay"), worker: l.has_role("worker") };
    let next = next_steps(records, roles, &console.context.lanes, l.now, l.t);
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
    let is_overdue = records.order.as_ref().is_some_and(|order| order.status == "pending" && order.overdue);
    let why_not_extend = why_not_close.clone().or_else(|| is_overdue.then(|| l.t.why_past.to_owned()));
    OrderDetails {
        facts: records.order.as_ref().map(|order| facts(order, l.t)),
        next: next.collect(),
        history: history(records, l),
        why_not_close,
        why_not_extend,
    }
}

fn facts(order: &OrderView, t: &Texts) -> Facts {
    let items: Vec<String> =
        order.items.iter().map(|item| format!("{} × {}", item.sku, number(item.quantity))).collect();
    let payment = |payment: &shop::PaymentView| {
        let transaction = payment.transaction_id.as_ref().map(|id| format!(" · {id}")).unwrap_or_default();
        plain(&format!("{} · {} · {}{transaction}", payment.gateway, payment.trade_no, payment.state))
    };
    Facts {
        tone: match order.status.as_str() {
            "paid" => "good",
            "pending" => "warn",
            _ => "plain",
        },
        status: t.order_status(&order.status).to_owned(),
        amount: money(order.amount_minor, &order.currency),
        deadline: order.due_at(),
        created_at: order.created_at,
        transaction: plain(order.transaction_id.as_deref().unwrap_or_default()),
        items: plain(&items.join(", ")),
        payments: order.payments.iter().map(payment).collect(),
    }
}
