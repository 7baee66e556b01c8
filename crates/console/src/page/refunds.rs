//! Page of the refunds, and of the payments that need an operator. Both are rows of the table `refunds`.

use askama::Template;
use axum::response::Response;
use store::{RefundKind, RefundRecord, Refunds, StoreError};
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
    l: Layout,
    /// Rows that need an operator, the oldest first.
    needing: Result<Vec<RefundRecord>, StoreError>,
    /// Link to the next page.
    next: Option<String>,
    recent: Result<Vec<RefundRecord>, StoreError>,
}

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let l = l.without_refresh();
    let refunds = Refunds::new(console.client());
    // `after` names the last row of the previous page as `CREATED_AT|REFUND_NO`.
    let after = l.request.query.get("after").split_once('|');
    let after = after.and_then(|(at, refund_no)| Some((OffsetDateTime::parse(at, &Rfc3339).ok()?, refund_no)));
    let needing = refunds.needing_person(after, ROWS).await;
    let recent = refunds.list(None, ROWS).await;
    let next = last_of_full_page(&needing).map(|last| {
        let at = last.created_at.format(&Rfc3339).unwrap_or_default();
        l.link(&format!(
            "/console/refunds?after={}",
            encode(&format!("{at}|{}", last.refund_no))
        ))
    });
    render(&RefundsPage {
        needing,
        next,
        recent,
        l,
    })
}

impl RefundsPage {
    fn state(&self, refund: &RefundRecord) -> &'static str {
        match refund.state.as_str() {
            "requested" => self.l.t.refund_requested,
            "processing" => self.l.t.refund_processing,
            "succeeded" => self.l.t.refund_succeeded,
            _ => self.l.t.refund_needs_operator,
        }
    }

    fn advice(&self, refund: &RefundRecord) -> Option<&'static str> {
        refund
            .operator_reason()
            .map(|reason| payment_advice(reason, self.l.request.language))
    }

    fn amount(&self, refund: &RefundRecord) -> String {
        match (refund.amount_minor, &refund.currency) {
            (Some(minor), Some(currency)) => money(minor, currency),
            _ => self.l.t.not_known.to_owned(),
        }
    }

    fn payment(&self, refund: &RefundRecord) -> String {
        let transaction = refund.transaction_id.as_deref().unwrap_or(self.l.t.not_known);
        plain(&format!("{} · {} · {transaction}", refund.gateway, refund.trade_no))
    }

    /// Returns true for a real refund. Other rows are payments, for which no refund was requested that could be
    /// retried.
    fn can_be_retried(&self, refund: &RefundRecord) -> bool {
        refund.kind == RefundKind::Refund
    }

    /// Returns true if an operator may accept the payment: some of its money is left.
    /// `went_back` means that the gateway has refunded some or all of it, and `amount_minor` is then the rest.
    fn can_be_accepted(&self, refund: &RefundRecord) -> bool {
        is_payment(refund) && !(refund.went_back && refund.amount_minor == Some(0))
    }

    /// Returns true if an operator may return the payment.
    fn can_be_returned(&self, refund: &RefundRecord) -> bool {
        is_payment(refund) && !refund.went_back
    }

    /// Returns the remaining amount of a payment that the gateway has partly refunded. The form for accepting the
    /// payment suggests this amount, and the operator can correct it.
    fn rest_minor(&self, refund: &RefundRecord) -> Option<i64> {
        refund.amount_minor.filter(|rest| refund.went_back && *rest > 0)
    }
}

fn is_payment(refund: &RefundRecord) -> bool {
    matches!(refund.kind, RefundKind::Unmatched | RefundKind::Disputed)
}
