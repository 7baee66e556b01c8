//! Recovered payments: those that a query has found, and with which Overdue has paid a waiting order.

use database::Client;
use database::driver::Row;
use store::StoreError;
use time::OffsetDateTime;

/// Payment that Overdue has recovered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecoveredPayment {
    /// Number of its trade.
    pub trade_no: String,
    /// Amount in the smallest unit of its currency.
    pub amount_minor: i64,
    /// Time of the recovery, just after the order became paid.
    pub recovered_at: OffsetDateTime,
    /// True if that was before the order's deadline.
    pub is_early: bool,
}

/// Returns the recovered payments of these trades.
pub(crate) async fn recovered_payments(
    client: &Client,
    trade_nos: &[&str],
) -> Result<Vec<RecoveredPayment>, StoreError> {
    let query = r#"select m.trade_no, m.amount_minor, m.recovered_at, m.recovered_at < o.payment_deadline as is_early
                   from received_payments m join orders o on o.id = (select m.order_id collate "default")
                   where m.trade_no = any($1) and m.recovered_at is not null"#;

    let rows = client.query(query, &[&trade_nos]).await?;
    rows.iter().map(recovered_payment).collect()
}

fn recovered_payment(row: &Row) -> Result<RecoveredPayment, StoreError> {
    Ok(RecoveredPayment {
        trade_no: row.try_get("trade_no")?,
        amount_minor: row.try_get("amount_minor")?,
        recovered_at: row.try_get("recovered_at")?,
        is_early: row.try_get("is_early")?,
    })
}
