//! Claims the early queries that are due. Stores the payments that queries find, and gives the shop's own callback a
//! head start for them.

use std::time::Duration;

use database::Client;
use order::OrderId;

use super::received_payments;
use crate::StoreError;
use crate::orders::{EarlyQuery, ReceivedPayment};
use crate::sql::{array_of, bigint};

/// Time within which a found payment is expected to be decided. The sweep takes over afterwards, so this must exceed
/// the delay of `overdue_recordable_at`.
const DECISION_WAIT: Duration = Duration::from_secs(35);

/// Returns the early queries that are due at a gateway. An empty list means that none is.
pub(crate) async fn claim(client: &Client, gateway: &str, trades_max: usize) -> Result<Vec<EarlyQuery>, StoreError> {
    let claim = include_str!("early_queries.sql");

    loop {
        let rows = client.query(claim, &[&gateway, &bigint(trades_max)]).await?;

        let mut queries = Vec::new();
        for row in &rows {
            let is_recordable = row.try_get("is_recordable")?;
            if (is_recordable || row.try_get("is_waiting")?)
                && let Ok(id) = OrderId::new(row.try_get("order_id")?)
            {
                queries.push(EarlyQuery {
                    id,
                    trade_no: row.try_get("trade_no")?,
                    is_recordable,
                });
            }
        }

        // A whole page may belong to orders that are paid. The statement has postponed them, so the next has others.
        if rows.len() < trades_max || !queries.is_empty() {
            return Ok(queries);
        }
    }
}

/// Stores a payment and schedules its decision. Returns the time until then.
pub(crate) async fn store_found(client: &Client, payment: &ReceivedPayment) -> Result<Duration, StoreError> {
    let ReceivedPayment {
        id, gateway, trade_no, ..
    } = payment;

    // A trade at the default gateway may have no row yet.
    let add_trade = "insert into payments (order_id, gateway, trade_no, prepay, created_at)
                     select $1::text, $2::text, $3::text, 'created', coalesce(o.created_at, clock_timestamp())
                     from orders o
                     where o.id = $1 and not exists (select from payments where gateway = $2 and trade_no = $3)
                     on conflict do nothing";
    client
        .execute(add_trade, &[&id.as_ref().map(OrderId::as_str), gateway, trade_no])
        .await?;
    received_payments::record(client, std::slice::from_ref(payment), DECISION_WAIT).await?;

    schedule_decision(client, gateway, trade_no, None).await
}

/// Schedules the decision about a stored payment, after `delay` at the earliest. Returns the time until then.
pub(crate) async fn schedule_decision(
    client: &Client,
    gateway: &str,
    trade_no: &str,
    delay: Option<Duration>,
) -> Result<Duration, StoreError> {
    let schedule = include_str!("found_payment.sql");
    let delay_s = delay.map(|delay| delay.as_secs_f64());

    let wait_s = client.query_value(schedule, &[&gateway, &trade_no, &delay_s]).await?;
    Ok(Duration::from_secs_f64(wait_s))
}

/// Schedules the decision about those payments that the shop's callback may still be recording.
/// Returns for each payment whether it must wait.
pub(crate) async fn give_head_start(client: &Client, found: &[ReceivedPayment]) -> Result<Vec<bool>, StoreError> {
    let gateways = array_of(found, |payment| &payment.gateway);
    let numbers = array_of(found, |payment| &payment.trade_no);
    let rows = client
        .query(include_str!("head_starts.sql"), &[&gateways, &numbers])
        .await?;

    let mut must_wait = Vec::new();
    for (payment, row) in found.iter().zip(rows) {
        must_wait.push(row.try_get(0)? && !store_found(client, payment).await?.is_zero());
    }
    Ok(must_wait)
}
