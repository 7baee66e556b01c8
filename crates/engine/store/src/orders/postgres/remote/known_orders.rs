//! Overdue's last knowledge of orders in the shop's tables, by which it interprets their rows.

use std::collections::{HashMap, HashSet};

use database::Client;
use order::{Deadline, OrderId};
use shop_types::ShopStatus;
use time::OffsetDateTime;

use crate::StoreError;
use crate::sql::array_of;

/// Records about an order from before the current reading of its row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct KnownOrder {
    /// True if the order was last seen closed, cancelled or unclassified.
    pub is_inactive: bool,
    /// Last deadline, if it had one.
    pub deadline: Option<Deadline>,
    /// Deadline that an operator or a pause has given it.
    pub changed_deadline: Option<Deadline>,
    /// If that change is a request to close the order: the time of creation that the order had then.
    pub closes_order_of: Option<OffsetDateTime>,
    /// Time at which it was first seen waiting.
    pub waited_at: Option<OffsetDateTime>,
    /// True if Overdue has closed it.
    pub is_closed: bool,
    /// True if Overdue has started a close whose result is not recorded.
    pub is_closing: bool,
}

/// Returns the records of those orders that Overdue has seen before.
pub async fn known_orders(client: &Client, ids: &[&OrderId]) -> Result<HashMap<OrderId, KnownOrder>, StoreError> {
    let mut known = HashMap::new();
    if ids.is_empty() {
        return Ok(known);
    }

    let ids = array_of(ids, |id| id.as_str());
    for row in client.query(include_str!("known_orders.sql"), &[&ids]).await? {
        let status = row.try_get::<_, &str>("status")?.parse();
        let deadline: Option<OffsetDateTime> = row.try_get("deadline")?;
        let changed_deadline: Option<OffsetDateTime> = row.try_get("changed_deadline")?;
        let order = KnownOrder {
            is_inactive: status.is_ok_and(ShopStatus::is_inactive),
            deadline: deadline.map(Deadline::at).filter(|deadline| !deadline.is_never()),
            changed_deadline: changed_deadline.map(Deadline::at),
            closes_order_of: row.try_get("closes_order_of")?,
            waited_at: row.try_get("waited_at")?,
            is_closed: row.try_get("is_closed")?,
            is_closing: row.try_get("is_closing")?,
        };

        if let Ok(id) = OrderId::new(row.try_get("id")?) {
            known.insert(id, order);
        }
    }

    Ok(known)
}

/// Returns those of these remote orders that were unclassified when Overdue last loaded them.
pub async fn unclassified_among(client: &Client, ids: &[&str]) -> Result<HashSet<String>, StoreError> {
    if ids.is_empty() {
        return Ok(HashSet::new());
    }

    let find = "select array(select id::text from orders
                             where id = any($1) and overdue_shop_status(id, status::text) = 'unclassified')";
    let found: Vec<String> = client.query_value(find, &[&ids]).await?;
    Ok(found.into_iter().collect())
}
