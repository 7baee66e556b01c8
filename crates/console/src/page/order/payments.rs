//! The table of payments on an order's page: each trade with its state, which is that of its refund if it has one.

use shop::{OrderView, PaymentView};
use store::{RecordStatus, RefundRecord};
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

/// Returns the order's trades, followed by refunds and payments that belong to no trade.
pub(super) fn payments(records: &OrderRecords, texts: &Texts) -> Vec<PaymentRow> {
    let mut refunds: Vec<&RefundRecord> = records
        .refunds
        .iter()
        .filter(|refund| !is_superseded(refund, records))
        .collect();

    let mut rows = Vec::new();
    if let Some(order) = &records.order {
        for payment in &order.payments {
            let row = match refunds.iter().position(|refund| belongs_to(refund, payment)) {
                Some(index) => refund_row(refunds.remove(index), texts),
                None => payment_row(order, payment, texts),
            };
            rows.push(row);
        }
    }
    rows.extend(refunds.into_iter().map(|refund| refund_row(refund, texts)));

    // A payment that the shop has recorded itself may have no trade.
    if let Some(order) = &records.order
        && order.transaction_id.is_some()
        && !rows.iter().any(|row| row.transaction_id == order.transaction_id)
    {
        let since = match order.paid_at {
            Some(at) => (at, texts.history_paid),
            None => (order.created_at, texts.history_created),
        };
        let transaction_id = order.transaction_id.clone();
        rows.push(PaymentRow {
            gateway: None,
            trade_no: None,
            transaction_id,
            state: texts.paid,
            tone: "good",
            since,
        });
    }
    rows
}

/// Returns true if a row was resolved because its payment was credited to the order or refunded under another number.
fn is_superseded(refund: &RefundRecord, records: &OrderRecords) -> bool {
    let is_same_transaction =
        |transaction_id: &Option<String>| transaction_id.is_some() && *transaction_id == refund.transaction_id;
    let pays_order = records
        .order
        .as_ref()
        .is_some_and(|order| is_same_transaction(&order.transaction_id));
    let is_refunded = records
        .refunds
        .iter()
        .any(|other| !is_resolved(other) && is_same_transaction(&other.transaction_id));

    is_resolved(refund) && (pays_order || is_refunded)
}

/// Returns true if a row has ended without a refund by Overdue.
fn is_resolved(refund: &RefundRecord) -> bool {
    refund.resolution.is_some()
}

fn belongs_to(refund: &RefundRecord, payment: &PaymentView) -> bool {
    refund.gateway == payment.gateway
        && refund.trade_no == payment.trade_no
        && (payment.transaction_id.is_none() || payment.transaction_id == refund.transaction_id)
}

fn payment_row(order: &OrderView, payment: &PaymentView, texts: &Texts) -> PaymentRow {
    let (state, tone) = match payment.state.as_str() {
        "paid" => (texts.paid, "good"),
        "closed" => (texts.order_closed, "plain"),
        _ => (texts.payment_open, "warn"),
    };

    // Not every gateway reports the time of a payment, and the time at which a trade was closed is not stored.
    let pays_order = payment.transaction_id.is_some() && payment.transaction_id == order.transaction_id;
    let paid_at = if pays_order {
        payment.paid_at.or(order.paid_at)
    } else {
        payment.paid_at
    };

    PaymentRow {
        gateway: Some(payment.gateway.clone()),
        trade_no: Some(payment.trade_no.clone()),
        transaction_id: payment.transaction_id.clone(),
        state,
        tone,
        since: match paid_at {
            Some(at) => (at, texts.history_paid),
            None => (payment.begun_at, texts.history_payment_started),
        },
    }
}

fn refund_row(refund: &RefundRecord, texts: &Texts) -> PaymentRow {
    let (state, tone) = match refund.status() {
        RecordStatus::Resolved => (texts.payment_resolved, "plain"),
        RecordStatus::Refunded => (texts.payment_refunded, "plain"),
        RecordStatus::NeedsOperator => (texts.refund_needs_operator, "bad"),
        RecordStatus::Requested | RecordStatus::Processing => (texts.payment_refunding, "warn"),
    };

    PaymentRow {
        gateway: Some(refund.gateway.clone()),
        trade_no: Some(refund.trade_no.clone()),
        transaction_id: refund.transaction_id.clone(),
        state,
        tone,
        since: match refund.succeeded_at {
            Some(at) => (at.max(refund.created_at), state),
            None => (refund.created_at, texts.payment_recorded),
        },
    }
}
