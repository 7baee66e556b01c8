//! Counts recent paid orders by the gateway responses that workers have stored. It calls no gateway.

use connector::{Connector, Profile, ShopOrder, ShopStatus};
use database::Client;
use order::OrderId;
use store::{Mode, PaidOrder, StoreError};
use time::{Duration, OffsetDateTime};

use super::tally::{PaymentLookup, PaymentTally};

/// Number of orders that are counted. A larger one would hide a new problem behind older payments.
const ORDERS_MAX: i64 = 200;

/// Default age of the oldest order after going live, so that an alert ends even in a shop with few orders.
const LIVE_WINDOW: Duration = Duration::WEEK;

/// Counts the latest paid orders. `tables` is the shop's database, if it has the orders.
pub async fn recorded_payments(
    client: &Client,
    tables: Option<&dyn Connector>,
    since: Option<OffsetDateTime>,
) -> Result<PaymentTally, StoreError> {
    let mode = Mode::of(client).await?;
    let since = since.unwrap_or(match mode {
        Mode::Closing => OffsetDateTime::now_utc() - LIVE_WINDOW,
        Mode::Watching => OffsetDateTime::UNIX_EPOCH,
    });

    let mut tally = PaymentTally::default();
    let mut unconfirmed = Vec::new();
    for order in store::recent_paid_orders(client, mode, since, ORDERS_MAX).await? {
        if let Some(gateway) = &order.confirmed_by {
            tally.add(&order.id, PaymentLookup::Found(gateway.clone()));
        } else if tables.is_some() {
            if let Ok(id) = OrderId::new(&order.id) {
                unconfirmed.push((id, order));
            }
        } else if !order.denied_by.is_empty() {
            tally.add(&order.id, missing(&order));
        }
    }

    if let Some(tables) = tables {
        add_unconfirmed(&mut tally, tables, &unconfirmed).await?;
    }

    Ok(tally)
}

/// Counts orders whose payment no gateway has confirmed. They are reloaded with the current shop file, so that a
/// correction of that file also applies to earlier orders.
async fn add_unconfirmed(
    tally: &mut PaymentTally,
    tables: &dyn Connector,
    unconfirmed: &[(OrderId, PaidOrder)],
) -> Result<(), StoreError> {
    if !tables.profile().has_trades || unconfirmed.is_empty() {
        return Ok(());
    }

    let ids: Vec<_> = unconfirmed.iter().map(|(id, _)| id.clone()).collect();
    let (_, current) = tables
        .load(&ids)
        .await
        .map_err(|error| StoreError::Unavailable(error.text))?;

    for (id, recorded) in unconfirmed {
        if let Some(Ok(order)) = current.get(id)
            && order.status == ShopStatus::Paid
        {
            tally.add(id.as_str(), reassess(recorded, order, tables.profile()));
        }
    }

    Ok(())
}

/// Classifies an order without a recorded payment by its current trades.
fn reassess(recorded: &PaidOrder, order: &ShopOrder, profile: &Profile) -> PaymentLookup {
    let was_queried = order
        .trades()
        .all(|trade| recorded.denied_trades.contains(&trade.trade_no));

    match PaymentLookup::without_payment(order, profile) {
        PaymentLookup::Missing(_) if !was_queried => PaymentLookup::Unanswered,
        lookup => lookup,
    }
}

fn missing(order: &PaidOrder) -> PaymentLookup {
    let gateways = order.denied_by.iter().cloned();
    let trade_nos = order.denied_trades.iter().cloned();
    PaymentLookup::Missing(gateways.zip(trade_nos).collect())
}
