use database::{Arguments, Client};
use order::is_currency;

use crate::{StoreError, UnmatchedPayment};

/// Stores money that cannot be credited to an order, as rows of `refunds` that wait for an operator.
pub(crate) async fn record(client: &Client, payments: &[UnmatchedPayment]) -> Result<(), StoreError> {
    let texts = |of: fn(&UnmatchedPayment) -> &str| payments.iter().map(of).collect::<Vec<_>>();
    // `refunds.order_id` cannot be null, so a payment without a known order has its trade number there.
    let ids = texts(|payment| payment.id.as_ref().map_or(&payment.trade_no, |id| id.as_str()));
    let (gateways, trade_nos) = (texts(|payment| &payment.gateway), texts(|payment| &payment.trade_no));
    // PostgreSQL accepts no zero byte in a text.
    let clean = |text: &String| text.replace('\0', "\u{fffd}");
    let transactions: Vec<_> =
        payments.iter().map(|payment| payment.money.transaction_id.as_ref().map(clean)).collect();
    // A negative amount or an invalid currency is stored as null, as if the gateway had reported no amount.
    let amounts = || {
        let is_valid = |money: &&order::Money| money.minor >= 0 && is_currency(&money.currency);
        payments.iter().map(move |payment| payment.money.amount.as_ref().filter(is_valid))
    };
    let minors: Vec<_> = amounts().map(|amount| amount.map(|amount| amount.minor)).collect();
    let currencies: Vec<_> = amounts().map(|amount| amount.map(|amount| amount.currency.as_str())).collect();
    let problems: Vec<String> = payments.iter().map(|payment| clean(&payment.problem)).collect();
    let are_refunded: Vec<bool> = payments.iter().map(|payment| payment.went_back).collect();
    let signed_reports: Vec<&[u8]> = payments.iter().map(|payment| payment.money.said.as_slice()).collect();
    let columns: Arguments<'_> =
        &[&ids, &gateways, &trade_nos, &transactions, &minors, &currencies, &problems, &signed_reports, &are_refunded];
    client.execute(include_str!("unmatched_payments.sql"), columns).await?;
    Ok(())
}
