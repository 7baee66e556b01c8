//! Refunds, and payments that Overdue could not credit to an order.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Extension, State};
use axum::response::Response;
use store::{RefundRecord, Refunds, StoreError};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::console::Console;
use crate::format::{encode, money, plain};
use crate::layout::{Layout, render};
use crate::page::ROWS;
use crate::page_request::PageRequest;

#[derive(Template)]
#[template(path = "refunds.html")]
struct RefundsPage {
    l: Layout,
    needing: Result<Vec<Row>, String>,
    /// Link to the next page.
    next: Option<String>,
    recent: Result<Vec<Row>, String>,
}

struct Row {
    refund_no: String,
    order: String,
    payment: String,
    amount: String,
    reason: String,
    problem: String,
    state: &'static str,
    created_at: OffsetDateTime,
    gateway_response: Option<String>,
    can_be_retried: bool,
    /// True if an operator may accept the payment for its order.
    can_be_accepted: bool,
    /// Amount that may be left of a payment of which a part was refunded at the gateway. An operator who accepts it can
    /// correct the amount.
    rest_minor: Option<i64>,
    /// True if an operator may return the payment.
    can_be_returned: bool,
}

pub(crate) async fn show(State(console): State<Arc<Console>>, Extension(request): Extension<PageRequest>) -> Response {
    let refunds = Refunds::new(console.context.client.clone());
    let after = request
        .query
        .get("after")
        .split_once('|')
        .and_then(|(at, refund_no)| Some((OffsetDateTime::parse(at, &Rfc3339).ok()?, refund_no.to_owned())));
    let after = after.as_ref().map(|(at, refund_no)| (*at, refund_no.as_str()));
    let title = request.texts().refunds;
    let l = Layout::new(&console, request, title).await.still();
    let needing = refunds.needing_person(after, ROWS).await;
    let recent = refunds.list(None, ROWS).await;
    let last = needing.as_ref().ok().filter(|rows| rows.len() as i64 == ROWS).and_then(|rows| rows.last());
    let next = last.map(|last| {
        let at = last.created_at.format(&Rfc3339).unwrap_or_default();
        l.link(&format!("/console/refunds?after={}", encode(&format!("{at}|{}", last.refund_no))))
    });
    let rows = |found: Result<Vec<RefundRecord>, StoreError>| {
        found.map(|found| found.into_iter().map(|refund| row(refund, &l)).collect()).map_err(|error| error.to_string())
    };
    let (needing, recent): (Result<Vec<Row>, String>, Result<Vec<Row>, String>) = (rows(needing), rows(recent));
    render(&RefundsPage { needing, next, recent, l })
}

fn row(refund: RefundRecord, l: &Layout) -> Row {
    let state = match refund.state.as_str() {
        "requested" => l.t.r_requested,
        "processing" => l.t.r_processing,
        "succeeded" => l.t.r_succeeded,
        _ => l.t.r_needs_person,
    };
    let amount = match (refund.amount_minor, &refund.currency) {
        (Some(minor), Some(currency)) => money(minor, currency),
        _ => l.t.not_known.to_owned(),
    };
    let transaction = refund.transaction_id.as_deref().unwrap_or(l.t.not_known);
    let is_unplaced = refund.refund_no.starts_with("unplaced-");
    let is_decidable = is_unplaced || refund.refund_no.starts_with("disputed-");
    Row {
        // Only refunds with this prefix were sent to a gateway under their number, so only they can be retried.
        can_be_retried: refund.refund_no.starts_with("overdue-"),
        can_be_accepted: is_unplaced && !(refund.went_back && refund.amount_minor == Some(0)),
        rest_minor: refund.amount_minor.filter(|rest| refund.went_back && *rest > 0),
        can_be_returned: is_decidable && !refund.went_back,
        payment: plain(&format!("{} · {} · {transaction}", refund.gateway, refund.trade_no)),
        refund_no: refund.refund_no,
        order: refund.order_id,
        amount,
        reason: plain(&refund.reason),
        problem: plain(&refund.problem.unwrap_or_default()),
        state,
        created_at: refund.created_at,
        gateway_response: refund.said.map(|response| plain(&response.chars().take(4_000).collect::<String>())),
    }
}
