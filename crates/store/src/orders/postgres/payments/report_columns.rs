//! Parameters `$1` to `$7` of the statements that store reported payments.

use order::{Money, is_currency};

use crate::ReceivedPayment;
use crate::sql::Columns;

/// Returns order IDs, gateways, trade numbers, transactions, amounts, currencies and times of the payments.
pub(super) fn report_columns<'a>(payments: &[&'a ReceivedPayment]) -> Columns<'a> {
    // `order_id` cannot be null, so a payment without a known order has its trade number there.
    let ids = column(payments, |payment| {
        payment.id.as_ref().map_or(payment.trade_no.as_str(), |id| id.as_str())
    });

    vec![
        Box::new(ids),
        Box::new(column(payments, |payment| &payment.gateway)),
        Box::new(column(payments, |payment| &payment.trade_no)),
        Box::new(column(payments, |payment| {
            payment.money.transaction_id.as_deref().map(storable)
        })),
        Box::new(column(payments, |payment| {
            valid_amount(payment).map(|amount| amount.minor)
        })),
        Box::new(column(payments, |payment| {
            valid_amount(payment).map(|amount| &amount.currency)
        })),
        Box::new(column(payments, |payment| payment.money.paid_at)),
    ]
}

/// Replaces zero bytes, which PostgreSQL rejects in a string.
pub(super) fn storable(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

fn column<'a, T>(payments: &[&'a ReceivedPayment], value: impl Fn(&'a ReceivedPayment) -> T) -> Vec<T> {
    payments.iter().copied().map(value).collect()
}

/// A negative amount or an invalid currency counts as not reported.
fn valid_amount(payment: &ReceivedPayment) -> Option<&Money> {
    payment
        .money
        .amount
        .as_ref()
        .filter(|money| money.minor >= 0 && is_currency(&money.currency))
}
