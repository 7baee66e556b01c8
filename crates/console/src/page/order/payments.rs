//! The table of payments on an order's page: each trade with its state, which is that of its refund if it has one.

use shop::{OrderView, PaymentView};
use store::RefundRecord;
use time::OffsetDateTime;

use super::records::OrderRecords;
use crate::text::Texts;

/// Row of the table.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PaymentRow {
    pub(super) gateway: Option<String>,
    pub(super) trade_no: Option<String>,
    pub(super) transaction_id: Option<String>,
    pub(super) state: &'static str,
    /// CSS class for the colour of the state.
    pub(super) tone: &'static str,
    /// Time of the payment's last known step, and the name of that step.
    pub(super) since: (OffsetDateTime, &'static str),
}

/// Returns the order's trades, then money that belongs to none of them.
pub(super) fn payments(records: &OrderRecords, t: &Texts) -> Vec<PaymentRow> {
    let mut refunds: Vec<&RefundRecord> = records
        .refunds
        .iter()
        .filter(|it| !is_superseded(it, records))
        .collect();
    let mut rows = Vec::new();
    for (order, payment) in records
        .order
        .iter()
        .flat_map(|order| order.payments.iter().map(move |it| (order, it)))
    {
        let refund = refunds
            .iter()
            .position(|refund| is_of(refund, payment))
            .map(|place| refunds.remove(place));
        rows.push(refund.map_or_else(|| of_payment(order, payment, t), |refund| of_refund(refund, t)));
    }
    rows.extend(refunds.into_iter().map(|refund| of_refund(refund, t)));
    // A payment that the shop has recorded itself may have no trade.
    if let Some(
        order @ OrderView {
            transaction_id: Some(_),
            ..
        },
    ) = &records.order
        && !rows.iter().any(|row| row.transaction_id == order.transaction_id)
    {
        let since = order
            .paid_at
            .map_or((order.created_at, t.history_created), |at| (at, t.history_paid));
        let transaction_id = order.transaction_id.clone();
        rows.push(PaymentRow {
            gateway: None,
            trade_no: None,
            transaction_id,
            state: t.paid,
            tone: "good",
            since,
        });
    }
    rows
}

/// Returns true for a row that was resolved because its money now pays the order, or is refunded under another number.
fn is_superseded(refund: &RefundRecord, records: &OrderRecords) -> bool {
    let is_same =
        |transaction_id: &Option<String>| transaction_id.is_some() && *transaction_id == refund.transaction_id;
    let pays_order = records
        .order
        .as_ref()
        .is_some_and(|order| is_same(&order.transaction_id));
    let is_refunded = records
        .refunds
        .iter()
        .any(|other| !is_resolved(other) && is_same(&other.transaction_id));
    is_resolved(refund) && (pays_order || is_refunded)
}

/// Returns true if a row has ended without a refund by Overdue.
fn is_resolved(refund: &RefundRecord) -> bool {
    refund.resolution.is_some()
}

fn is_of(refund: &RefundRecord, payment: &PaymentView) -> bool {
    (&refund.gateway, &refund.trade_no) == (&payment.gateway, &payment.trade_no)
        && (payment.transaction_id.is_none() || payment.transaction_id == refund.transaction_id)
}

fn of_payment(order: &OrderView, payment: &PaymentView, t: &Texts) -> PaymentRow {
    let (state, tone) = match payment.state.as_str() {
        "paid" => (t.paid, "good"),
        "closed" => (t.order_closed, "plain"),
        _ => (t.payment_open, "warn"),
    };
    // Not every gateway reports the time of a payment, and the time at which a trade was closed is not stored.
    let pays_order = payment.transaction_id.is_some() && payment.transaction_id == order.transaction_id;
    let paid_at = payment.paid_at.or(order.paid_at.filter(|_| pays_order));
    PaymentRow {
        gateway: Some(payment.gateway.clone()),
        trade_no: Some(payment.trade_no.clone()),
        transaction_id: payment.transaction_id.clone(),
        state,
        tone,
        since: paid_at.map_or((payment.begun_at, t.history_payment_begun), |at| (at, t.history_paid)),
    }
}

fn of_refund(refund: &RefundRecord, t: &Texts) -> PaymentRow {
    let (state, tone) = match refund.state.as_str() {
        _ if is_resolved(refund) => (t.payment_resolved, "plain"),
        "succeeded" => (t.payment_refunded, "plain"),
        "needs_person" => (t.refund_needs_operator, "bad"),
        _ => (t.payment_refunding, "warn"),
    };
    PaymentRow {
        gateway: Some(refund.gateway.clone()),
        trade_no: Some(refund.trade_no.clone()),
        transaction_id: refund.transaction_id.clone(),
        state,
        tone,
        since: refund
            .succeeded_at
            .map_or((refund.created_at, t.payment_recorded), |at| {
                (at.max(refund.created_at), state)
            }),
    }
}
