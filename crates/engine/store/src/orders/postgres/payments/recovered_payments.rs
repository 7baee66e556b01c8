//! Arguments and result of `recovered_payments.sql`.

use database::Client;
use order::Money;
use tokio_postgres::Row;

use crate::StoreError;
use crate::orders::Payment;
use crate::sql::array_of;

/// Counts those payments that are recovered and not counted yet, and returns their amounts.
pub(crate) async fn count(client: &Client, payments: &[Payment]) -> Result<Vec<Money>, StoreError> {
    let ids = array_of(payments, |payment| payment.id.as_str());
    let gateways = array_of(payments, |payment| &payment.gateway);
    let trade_nos = array_of(payments, |payment| &payment.trade_no);

    let statement = include_str!("recovered_payments.sql");
    let rows = client.query(statement, &[&ids, &gateways, &trade_nos]).await?;
    rows.iter().map(amount).collect()
}

fn amount(row: &Row) -> Result<Money, StoreError> {
    Ok(Money {
        minor: row.try_get("amount_minor")?,
        currency: row.try_get("currency")?,
    })
}
