//! Runs `load.sql`, and combines its rows into orders with their payments.

use std::collections::{HashMap, HashSet};

use database::Client;
use order::{Deadline, Money, OrderFacts, OrderId, OrderStatus, PaymentFacts, PaymentState, Prepay};
use tokio_postgres::Row;
use trace::causes;

use crate::orders::{Creation, Hold, ItemReply, LoadedOrder, RecordedTrade, Reply, StoreResult};
use crate::sql::DatabaseClock;

pub(super) const LOAD: &str = include_str!("load.sql");

/// Name in the table `payments` that means no gateway.
const NO_GATEWAY: &str = "none";

/// Loads all orders by one query.
pub(super) async fn load(
    client: &Client,
    clock: &DatabaseClock,
    ids: &[OrderId],
    gateway: Option<&str>,
) -> StoreResult<LoadedOrder> {
    let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
    let rows = client.query(LOAD, &[&ids, &gateway]).await?;
    let time = clock.time_of_load(&rows)?;

    // The query returns a row per payment, and at least one per ID. Only more rows than IDs can mean a duplicate.
    let duplicates = if rows.len() > ids.len() {
        duplicate_orders(&rows)?
    } else {
        HashSet::new()
    };

    let mut items: HashMap<OrderId, ItemReply<LoadedOrder>> = HashMap::with_capacity(rows.len());
    for row in rows {
        let Ok(id) = OrderId::new(row.try_get("id")?) else {
            continue;
        };

        match items.get_mut(&id) {
            // An ID without an order counts as a deleted order if one of its payments is old enough, which `load.sql`
            // decides per row. So a later row can show a deleted order where an earlier one gave `Unknown`.
            Some(item @ ItemReply::Unknown) => *item = order_item(&row)?,
            Some(item) => add_payment(item, &row),
            None => {
                items.insert(id, order_item(&row)?);
            }
        }
    }

    for id in duplicates {
        let problem = format!(
            "orders has more than one row for {id}; docs/reference/own-tables.md explains how to write the view"
        );
        items.insert(id, ItemReply::Rejected(problem));
    }

    Ok(Reply { time, items })
}

/// Returns the orders that a view shows more than once. The join in `load.sql` repeats the payments for each copy of an
/// order, so a duplicate shows as two rows with the same order, gateway and trade number.
fn duplicate_orders(rows: &[Row]) -> Result<HashSet<OrderId>, tokio_postgres::Error> {
    let mut seen = HashSet::with_capacity(rows.len());
    let mut duplicates = HashSet::new();

    for row in rows {
        let id: &str = row.try_get("id")?;
        let payment = (
            id,
            row.try_get::<_, Option<&str>>("gateway")?,
            row.try_get::<_, &str>("trade_no")?,
        );
        if !seen.insert(payment) {
            duplicates.extend(OrderId::new(id).ok());
        }
    }

    Ok(duplicates)
}

/// Returns the order of a row with the row's payment.
fn order_item(row: &Row) -> Result<ItemReply<LoadedOrder>, tokio_postgres::Error> {
    let hold = match row.try_get("is_held_by_switch")? {
        Some(true) => Some(Hold::Switch),
        Some(false) => Some(Hold::FirstStart),
        None => None,
    };
    let trades = recorded_trade(row)?.into_iter().collect();

    let facts = match row.try_get("status")? {
        Some(status) => order_facts(row, status),
        None if row.try_get::<_, Option<bool>>("is_deleted")?.unwrap_or(false) => {
            deleted_order_facts(row).map_err(|error| causes(&error))
        }
        None => return Ok(ItemReply::Unknown),
    };

    Ok(match facts {
        Ok(facts) => ItemReply::Done(LoadedOrder {
            creation: creation(row, facts.deadline)?,
            facts,
            revision: None,
            hold,
            is_paused: row.try_get("is_paused")?,
            is_unclassified: false,
            trades_open_until: None,
            trades,
        }),
        Err(problem) => ItemReply::Rejected(problem),
    })
}

/// Returns the creation of a row's order. In Overdue's own table, a deadline in the past is intended, as in an import.
fn creation(row: &Row, deadline: Deadline) -> Result<Option<Creation>, tokio_postgres::Error> {
    let Some(at) = row.try_get("created_at")? else {
        return Ok(None);
    };

    if row.try_get("is_view")? {
        return Ok(Some(Creation::with_converted_deadline(at, deadline)));
    }

    Ok(Some(Creation {
        at,
        contradicts_deadline: false,
    }))
}

/// Adds the payment of a further row to its order.
fn add_payment(item: &mut ItemReply<LoadedOrder>, row: &Row) {
    let ItemReply::Done(loaded) = item else { return };

    match (payment_facts(row), recorded_trade(row)) {
        (Ok(payment), Ok(trade)) => {
            loaded.facts.payments.extend(payment);
            loaded.trades.extend(trade);
        }
        (Err(error), _) | (_, Err(error)) => *item = ItemReply::Rejected(causes(&error)),
    }
}

/// Returns the facts of an order, or the reason why its row cannot be used.
fn order_facts(row: &Row, status: &str) -> Result<OrderFacts, String> {
    let deadline = row.try_get("payment_deadline").map_err(|error| causes(&error))?;
    let status = match status.parse() {
        Ok(status) => status,
        // A misspelled status, such as `PENDING`, is an error, so that the order does not count as paid.
        Err(error) if OrderStatus::like(status).is_some() => return Err(format!("{error}")),
        // A shop may use further statuses. None of them means an order that can still be paid.
        Err(_) => OrderStatus::Paid,
    };
    let payment = payment_facts(row).map_err(|error| causes(&error))?;

    Ok(OrderFacts {
        status,
        deadline: Deadline::at(deadline),
        payments: payment.into_iter().collect(),
    })
}

/// Returns the facts of a deleted order, which counts as ended. Customers may still pay its open trades.
fn deleted_order_facts(row: &Row) -> Result<OrderFacts, tokio_postgres::Error> {
    let deadline = Deadline::at(row.try_get("trade_created_at")?);
    Ok(OrderFacts {
        status: OrderStatus::Cancelled,
        deadline,
        payments: payment_facts(row)?.into_iter().collect(),
    })
}

/// Returns the row's trade if it is stored in `payments`. Returns `None` for a trade that `load.sql` only assumes, at
/// the default gateway.
fn recorded_trade(row: &Row) -> Result<Option<RecordedTrade>, tokio_postgres::Error> {
    let Some(is_seen) = row.try_get("is_trade_seen")? else {
        return Ok(None);
    };

    Ok(Some(RecordedTrade {
        gateway: row.try_get("gateway")?,
        trade_no: row.try_get("trade_no")?,
        is_seen,
        transaction_id: row.try_get("received_transaction_id")?,
        is_under_way: row.try_get("is_under_way")?,
        is_abandoned: row.try_get("is_abandoned")?,
    }))
}

/// Returns the payment of a row, or `None` if the row names no gateway.
fn payment_facts(row: &Row) -> Result<Option<PaymentFacts>, tokio_postgres::Error> {
    let gateway: Option<String> = row.try_get("gateway")?;
    let Some(gateway) = gateway.filter(|gateway| gateway != NO_GATEWAY) else {
        return Ok(None);
    };

    let prepay = match row.try_get("prepay")? {
        "none" => Prepay::None,
        "created" => Prepay::Created,
        _ => Prepay::Attempted,
    };

    Ok(Some(PaymentFacts {
        gateway,
        trade_no: row.try_get("trade_no")?,
        amount: Money {
            minor: row.try_get("amount_minor")?,
            currency: row.try_get("currency")?,
        },
        prepay,
        created_at: row.try_get("trade_created_at")?,
        not_found_at: row.try_get("not_found_at")?,
        payable_until: row.try_get("payable_until")?,
        state: match row.try_get("trade_state")? {
            "paid" => PaymentState::Paid,
            "closed" => PaymentState::Closed,
            _ => PaymentState::Open,
        },
    }))
}
