//! Counts recent paid orders by the gateway responses that workers have stored. It calls no gateway.
//!
//! | Stored responses about the order's trades | The payment is |
//! | --- | --- |
//! | one has a payment | found |
//! | "unpaid" or "no such trade" | missing |
//! | none | not counted |
//!
//! With a shop file, the orders of the last two rows are read again from the shop's table, so that a correction of the
//! file also applies to earlier orders.

use std::collections::BTreeMap;

use connector::{Connector, Profile};
use database::Client;
use order::OrderId;
use shop_types::{GatewayName, ShopOrder, ShopStatus, Trade};
use store::StoreError;
use store::mode::Mode;
use store::money::PaidOrder;
use support::finding::Finding;
use time::{Duration, OffsetDateTime};

use super::tally::{PaymentLookup, PaymentTally};

/// Number of orders that are counted. A larger one would hide a new problem behind older payments.
const ORDERS_MAX: i64 = 200;

/// Number of orders without a payment that are read again from the shop before going live.
const MISSING_ORDERS_MAX: i64 = 10_000;

/// Default age of the oldest order after going live, so that an alert ends even in a shop with few orders.
const LIVE_WINDOW: Duration = Duration::WEEK;

/// Counts the latest paid orders. `shop_database` is `None` without a shop file.
pub async fn recorded_payments(
    client: &Client,
    shop_database: Option<&dyn Connector>,
    since: Option<OffsetDateTime>,
) -> Result<PaymentTally, StoreError> {
    let mode = Mode::of(client).await?;
    let since = since.unwrap_or(match mode {
        Mode::Closing => OffsetDateTime::now_utc() - LIVE_WINDOW,
        Mode::Watching => OffsetDateTime::UNIX_EPOCH,
    });

    let orders = store::money::recent_paid_orders(client, mode, since, ORDERS_MAX).await?;
    count(orders, shop_database).await
}

/// Returns the paid orders of the whole dry run, or those since a time, whose gateways have no payment.
pub(crate) async fn missing_payments(
    client: &Client,
    shop_database: Option<&dyn Connector>,
    since: Option<OffsetDateTime>,
) -> Result<Vec<Finding>, StoreError> {
    let since = since.unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let orders = store::money::watched_orders_without_payment(client, since, MISSING_ORDERS_MAX).await?;

    Ok(count(orders, shop_database).await?.missing_payments())
}

async fn count(orders: Vec<PaidOrder>, shop_database: Option<&dyn Connector>) -> Result<PaymentTally, StoreError> {
    let mut tally = PaymentTally {
        has_shop_file: shop_database.is_some(),
        ..PaymentTally::default()
    };
    let mut without_payment = Vec::new();
    for order in orders {
        match &order.payment_gateway {
            Some(gateway) => tally.add(&order.id, PaymentLookup::Found(gateway.clone())),
            None => without_payment.push(order),
        }
    }

    match shop_database {
        Some(shop_database) => count_by_current_trades(&mut tally, &without_payment, shop_database).await?,
        None => count_by_stored_trades(&mut tally, &without_payment),
    }

    Ok(tally)
}

/// Counts a payment as missing if a gateway has reported a trade of its order as unpaid.
fn count_by_stored_trades(tally: &mut PaymentTally, without_payment: &[PaidOrder]) {
    for order in without_payment {
        let unpaid_trades: BTreeMap<_, _> = order
            .unpaid_trades()
            .map(|(gateway, trade_no)| (gateway.clone(), trade_no.clone()))
            .collect();

        if !unpaid_trades.is_empty() {
            tally.add(&order.id, PaymentLookup::Missing(unpaid_trades));
        }
    }
}

/// Counts the orders that the shop file still classifies as paid, by the trades that it returns now.
async fn count_by_current_trades(
    tally: &mut PaymentTally,
    without_payment: &[PaidOrder],
    shop_database: &dyn Connector,
) -> Result<(), StoreError> {
    let (ids, stored_orders): (Vec<_>, Vec<_>) = without_payment
        .iter()
        .filter_map(|order| Some((OrderId::new(&order.id).ok()?, order)))
        .unzip();
    if !shop_database.profile().has_trades || ids.is_empty() {
        return Ok(());
    }

    let (_, current) = shop_database
        .load(&ids)
        .await
        .map_err(|error| StoreError::Unavailable(error.text))?;

    for (id, stored) in ids.iter().zip(stored_orders) {
        if let Some(Ok(order)) = current.get(id)
            && order.status == ShopStatus::Paid
        {
            tally.add(id.as_str(), classify(stored, order, shop_database.profile()));
        }
    }

    Ok(())
}

/// Classifies an order without a stored payment. The payment is missing only if each current trade was queried.
fn classify(stored: &PaidOrder, order: &ShopOrder, profile: &Profile) -> PaymentLookup {
    let is_same = |(gateway, trade_no): (&String, &String), trade: &Trade| {
        GatewayName(gateway).current() == trade.gateway && *trade_no == trade.trade_no
    };
    let was_queried = order
        .trades()
        .all(|trade| stored.unpaid_trades().any(|unpaid| is_same(unpaid, trade)));

    match PaymentLookup::without_payment(order, profile) {
        PaymentLookup::Missing(_) if !was_queried => PaymentLookup::Unanswered,
        lookup => lookup,
    }
}
