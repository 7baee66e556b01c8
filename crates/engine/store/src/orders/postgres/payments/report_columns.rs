//! Parameters `$1` to `$7` of the statements that store reported payments.

use order::{Money, is_currency};

use crate::orders::ReceivedPayment;
use crate::sql::{Columns, array_of};

/// Returns order IDs, gateways, trade numbers, transactions, amounts, currencies and times of the payments.
pub(super) fn report_columns<'a>(payments: &[&'a ReceivedPayment]) -> Columns<'a> {
    // `order_id` cannot be null, so a payment without a known order has its trade number there.
    let ids = array_of(payments, |&payment| {
        payment.id.as_ref().map_or(payment.trade_no.as_str(), |id| id.as_str())
    });
    let gateways = array_of(payments, |&payment| &payment.gateway);
    let trade_nos = array_of(payments, |&payment| &payment.trade_no);
    let transactions = array_of(payments, |payment| {
        payment.money.transaction_id.as_deref().map(storable)
    });
    let amounts = array_of(payments, |payment| valid_amount(payment).map(|amount| amount.minor));
    let currencies = array_of(payments, |&payment| {
        valid_amount(payment).map(|amount| &amount.currency)
    });
    let paid_at = array_of(payments, |payment| payment.money.paid_at);

    vec![
        Box::new(ids),
        Box::new(gateways),
        Box::new(trade_nos),
        Box::new(transactions),
        Box::new(amounts),
        Box::new(currencies),
        Box::new(paid_at),
    ]
}

/// Replaces zero bytes, which PostgreSQL rejects in a string.
pub(super) fn storable(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

/// A negative amount or an invalid currency counts as not reported.
fn valid_amount(payment: &ReceivedPayment) -> Option<&Money> {
    payment
        .money
        .amount
        .as_ref()
        .filter(|money| money.minor >= 0 && is_currency(&money.currency))
}
