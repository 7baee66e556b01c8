//! Chooses the unpaid orders on which `overdue shop compare` runs both the shop file and the shop's own code.

use connector::Lookup;
use order::OrderId;
use shop_types::{ShopOrder, ShopStatus};
use support::finding::{Code, Finding};
use time::Duration;

use super::stop::Stop;
use crate::driver::Connection;
use crate::orders::{GroupState, Schema, newest_ids, read};

/// Maximum number of orders that are chosen by default.
const ORDERS_MAX: usize = 100;

/// By default, only orders this close to the newest one are chosen, because the shop may have forgotten older ones.
const SPREAD_MAX: Duration = Duration::HOUR;

const PLACE_ORDER: &str = "place an order in the shop without paying it, and run the comparison before it times out";

/// Returns the named orders, or else the most recent waiting ones, oldest first, in groups that close together.
pub(super) async fn choose(
    connection: &mut Connection,
    schema: Schema<'_>,
    named: &[OrderId],
) -> Result<Vec<Vec<OrderId>>, Stop> {
    let mut ids = named.to_vec();
    if named.is_empty() {
        ids = newest_ids(connection, schema, &schema.file.orders.waiting.text, ORDERS_MAX).await?;
        ids.reverse();
    }

    let snapshot = read(connection, schema, &ids).await?;
    let found = snapshot.orders();
    let mut orders = ids
        .iter()
        .map(|id| require_waiting(id, found.get(id)))
        .collect::<Result<Vec<_>, _>>()?;

    orders.sort_by_key(|order| order.times().created_at);

    if named.is_empty() {
        // A wrong time zone can date an order up to a day ahead.
        orders.retain(|order| order.times().created_at < snapshot.now + Duration::DAY);
        let newest = orders.last().map_or(snapshot.now, |order| order.times().created_at);
        orders.retain(|order| newest - order.times().created_at <= SPREAD_MAX);
    }

    if orders.is_empty() {
        return Err(Stop::not_verified("no order is waiting for payment", PLACE_ORDER));
    }

    let mut groups = Vec::new();
    for group in orders.iter().map(|order| GroupState::order_ids(&order.revision)) {
        if !groups.contains(&group) {
            groups.push(group);
        }
    }

    Ok(groups)
}

/// Returns the named orders, or else the newest waiting one.
pub(super) async fn choose_for_payment(
    connection: &mut Connection,
    schema: Schema<'_>,
    named: &[OrderId],
) -> Result<Vec<OrderId>, Stop> {
    let mut ids = named.to_vec();
    if named.is_empty() {
        ids = newest_ids(connection, schema, &schema.file.orders.waiting.text, 1).await?;
    }
    if ids.is_empty() {
        return Err(Stop::not_verified("no order is waiting for payment", PLACE_ORDER));
    }

    let found = read(connection, schema, &ids).await?.orders();
    for id in &ids {
        require_waiting(id, found.get(id))?;
    }

    Ok(ids)
}

/// Returns the order if the file can settle it.
pub(super) fn require_waiting<'a>(id: &OrderId, lookup: Option<&'a Lookup>) -> Result<&'a ShopOrder, Stop> {
    let order = require_order(id, lookup)?;
    if order.status != ShopStatus::Pending {
        let reason = format!("order {id} does not meet `waiting`");
        return Err(Stop::not_verified(reason, PLACE_ORDER));
    }

    Ok(order)
}

/// Returns the order if it exists and is valid.
pub(super) fn require_order<'a>(id: &OrderId, lookup: Option<&'a Lookup>) -> Result<&'a ShopOrder, Stop> {
    match lookup {
        Some(Ok(order)) => Ok(order),
        Some(Err(error)) => Err(Stop::Failed(vec![Finding::new(
            Code::OrderUnusable,
            format!("order {id}"),
            error.to_string(),
            "correct the file or the order",
        )])),
        None => Err(Stop::not_verified(
            format!("there is no order {id}"),
            "name a value of the column `id`",
        )),
    }
}
