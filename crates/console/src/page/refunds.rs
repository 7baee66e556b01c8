//! Page of the refunds, and of the payments that need an operator. Both are rows of the table `refunds`.

use askama::Template;
use axum::response::Response;
use store::{OperatorReason, RecordStatus, RefundKind, RefundRecord, Refunds, StoreError};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::console::ConsoleState;
use crate::format::{encode, money, plain};
use crate::layout::{Layout, render};
use crate::page::{ROWS, last_of_full_page};
use crate::text::payment_advice;

#[derive(Template)]
#[template(path = "refunds.html")]
struct RefundsPage {
    layout: Layout,
    /// Rows that need an operator, the oldest first.
    needing_operator: Result<Vec<RefundRecord>, StoreError>,
    /// Link to the next page.
    next: Option<String>,
    recent: Result<Vec<RefundRecord>, StoreError>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let layout = layout.without_refresh();
    let refunds = Refunds::new(console.client());

    let after = parse_cursor(layout.request.query.get("after"));
    let needing_operator = refunds.entries().open(after, ROWS).await;
    let recent = refunds.recent(ROWS).await;

    let next = last_of_full_page(&needing_operator).map(|last| layout.link(&next_page_path(last)));

    render(&RefundsPage {
        needing_operator,
        next,
        recent,
        layout,
    })
}

/// Parses the parameter `after`, which names the last row of the previous page as `CREATED_AT|REFUND_NO`.
fn parse_cursor(cursor: &str) -> Option<(OffsetDateTime, &str)> {
    let (created_at, refund_no) = cursor.split_once('|')?;
    let created_at = OffsetDateTime::parse(created_at, &Rfc3339).ok()?;
    Some((created_at, refund_no))
}

fn next_page_path(last: &RefundRecord) -> String {
    let created_at = last.created_at.format(&Rfc3339).unwrap_or_default();
    let cursor = format!("{created_at}|{}", last.refund_no);
    format!("/console/refunds?after={}", encode(&cursor))
}

impl RefundsPage {
    fn state(&self, refund: &RefundRecord) -> &'static str {
        match refund.status() {
            RecordStatus::Requested => self.layout.texts.refund_requested,
            RecordStatus::Processing => self.layout.texts.refund_processing,
            RecordStatus::Refunded => self.layout.texts.refund_succeeded,
            RecordStatus::NeedsOperator => self.layout.texts.refund_needs_operator,
            RecordStatus::Resolved => self.layout.texts.payment_resolved,
        }
    }

    fn advice(&self, refund: &RefundRecord) -> Option<&'static str> {
        refund
            .operator_reason()
            .map(|reason| payment_advice(reason, self.layout.request.language))
    }

    fn amount(&self, refund: &RefundRecord) -> String {
        match (refund.amount_minor, &refund.currency) {
            (Some(minor), Some(currency)) => money(minor, currency),
            _ => self.layout.texts.not_known.to_owned(),
        }
    }

    fn payment(&self, refund: &RefundRecord) -> String {
        let transaction = refund.transaction_id.as_deref().unwrap_or(self.layout.texts.not_known);
        plain(&format!("{} · {} · {transaction}", refund.gateway, refund.trade_no))
    }

    fn number_label(&self, row: &RefundRecord) -> &'static str {
        match row.kind {
            RefundKind::Refund => self.layout.texts.refund_no,
            _ => self.layout.texts.entry_no,
        }
    }

    /// Returns true for a failed refund. The payment of a held one is accepted or returned instead, with a note.
    fn can_be_retried(&self, refund: &RefundRecord) -> bool {
        refund.kind == RefundKind::Refund && !refund.is_held()
    }

    /// Returns true if an operator may accept the payment: some of its money is left.
    /// `went_back` means that the gateway has refunded some or all of it, and `amount_minor` is then the rest.
    fn can_be_accepted(&self, refund: &RefundRecord) -> bool {
        is_payment(refund) && !(refund.went_back && refund.amount_minor == Some(0))
    }

    /// Returns true if an operator may return the payment.
    fn can_be_returned(&self, refund: &RefundRecord) -> bool {
        is_payment(refund) && !refund.went_back && refund.operator_reason() != Some(OperatorReason::RefundedAtGateway)
    }

    /// Returns the remaining amount of a payment that the gateway has partly refunded. The form for accepting the
    /// payment suggests this amount, and the operator can correct it.
    fn rest_minor(&self, refund: &RefundRecord) -> Option<i64> {
        refund.amount_minor.filter(|rest| refund.went_back && *rest > 0)
    }
}

fn is_payment(refund: &RefundRecord) -> bool {
    matches!(refund.kind, RefundKind::Unmatched | RefundKind::Disputed) || refund.is_held()
}
