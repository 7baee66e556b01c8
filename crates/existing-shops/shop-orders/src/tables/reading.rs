//! Reads rows of the shop's table, and interprets them with Overdue's own records.

use std::collections::HashMap;

use connector::{Connector, Lookup, Profile};
use database::Client;
use order::{Deadline, OrderId};
use shop_types::{ShopOrder, ShopStatus};
use store::StoreError;
use store::orders::remote::{KnownOrder, known_orders};
use time::OffsetDateTime;

use super::errors::store_error;

/// Rows of the shop's table, as a connector has loaded them.
pub(super) type Orders = HashMap<OrderId, Lookup>;

/// Orders of the shop's table, with Overdue's records from before they were read.
pub(super) struct Reading {
    /// Time of the shop's database.
    pub(super) now: OffsetDateTime,
    pub(super) orders: Orders,
    pub(super) known: HashMap<OrderId, KnownOrder>,
}

impl Reading {
    /// Reads these orders and those that share their trades.
    pub(super) async fn of(connector: &dyn Connector, client: &Client, ids: &[OrderId]) -> Result<Self, StoreError> {
        let (mut now, mut orders) = connector.load(ids).await.map_err(store_error)?;
        let known = known_orders(client, &orders.keys().collect::<Vec<_>>()).await?;

        // If a row and its record disagree, the record may be the newer one: another task may have closed the order, or
        // seen it reopened, between the two queries.
        let may_be_outdated = known.iter().any(|(id, known)| match &orders[id] {
            Ok(order) if known.is_inactive => order.status == ShopStatus::Pending,
            Ok(order) => order.status.is_inactive(),
            Err(_) => false,
        });
        if may_be_outdated {
            (now, orders) = connector.load(ids).await.map_err(store_error)?;
        }

        for (id, known) in &known {
            if let Some(Ok(order)) = orders.get_mut(id)
                && order.status == ShopStatus::Unclassified
                && is_own_close(order, known, connector.profile())
            {
                order.status = ShopStatus::Closed;
            }
        }

        Ok(Self { now, orders, known })
    }
}

/// Returns true if a row that meets no condition counts as closed by Overdue.
#[must_use]
pub fn is_own_close(order: &ShopOrder, known: &KnownOrder, profile: &Profile) -> bool {
    if order.row.may_be_closed {
        known.is_closed || known.is_closing
    } else {
        known.is_closed && !profile.defines_cancelled
    }
}

/// Returns the time before which the trades of an order stay open although it does not wait.
pub(super) fn trades_open_until(order: &ShopOrder, known: Option<&KnownOrder>, profile: &Profile) -> Option<Deadline> {
    let is_affected = order.status == ShopStatus::Unclassified || order.row.is_linked_to_unclassified;
    if !is_affected || order.status == ShopStatus::Pending {
        return None;
    }

    // Without `cancelled`, most such orders were cancelled by their customers, and must not stay payable for ever.
    let has_waited = known.is_some_and(|known| known.waited_at.is_some());
    if has_waited && !profile.defines_cancelled {
        Some(order.deadline)
    } else {
        Some(Deadline::NEVER)
    }
}
