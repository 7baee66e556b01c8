//! Registered location of the orders: Overdue's PostgreSQL, the shop's service, or the shop's tables. For remote
//! orders, the table `orders` has only copies. A process with a wrong setting would take these for the real orders, and
//! close them without the shop. All processes therefore compare their setting with the location in the database.
//!
//! The location is the only row of the table `order_book`, in which `is_elsewhere` means remote.
//!
//! A deployment has one location for all orders. If an order's ID selected the location, a mistyped ID would be
//! searched in the wrong place, and a slow service of the shop would hold up the orders of the database.

use database::Client;

use crate::StoreError;
use crate::mode::Mode;
use crate::sql::DatabaseClock;

/// Location of the orders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OrderLocation {
    /// Database of Overdue.
    Database,
    /// A service of the shop.
    ShopService,
    /// This table in a database of the shop.
    ShopTables(String),
}

/// Difference between a process's setting and the registered location.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LocationConflict {
    /// Another location is registered.
    #[error(
        "all processes use orders {}, but {}. To move the orders for all processes, run `overdue shop forget` \
         instead; after a trial, start with an empty database",
        .0.place(),
        .0.advice()
    )]
    Registered(OrderLocation),
    /// The setting names a remote location, but orders in this database are pending, and the shop does not have them.
    #[error(
        "OVERDUE_SHOP_URL or OVERDUE_SHOP_FILE is set, but orders in this database are pending, and the shop does \
         not have them. Wait until they have ended, or give Overdue a dedicated database"
    )]
    Pending,
}

impl OrderLocation {
    /// Returns true if the shop has the orders, and this database only rows about them.
    #[must_use]
    pub fn is_remote(&self) -> bool {
        *self != Self::Database
    }

    /// Returns true if a process with this setting uses the registered location. Releases up to schema 46 have
    /// registered a table in MySQL with its alias and joins, and then without its database if these contain a dot.
    fn matches(&self, registered: &Self) -> bool {
        let (Self::ShopTables(table), Self::ShopTables(registered)) = (self, registered) else {
            return self == registered;
        };

        let (name, stored) = (words(table), words(registered));
        let has_alias = registered.contains(char::is_whitespace);
        let unqualified = name.get(1..).filter(|rest| !rest.is_empty());

        table == registered
            || (has_alias && (stored.starts_with(&name) || unqualified.is_some_and(|rest| stored.starts_with(rest))))
    }

    fn place(&self) -> String {
        match self {
            Self::Database => "in Overdue's PostgreSQL".to_owned(),
            Self::ShopService => "in a service of the shop".to_owned(),
            Self::ShopTables(table) => format!("in the shop's table {table}"),
        }
    }

    fn advice(&self) -> &'static str {
        match self {
            Self::Database => "OVERDUE_SHOP_URL or OVERDUE_SHOP_FILE is set here: unset it",
            Self::ShopService => "OVERDUE_SHOP_URL is not set here: set it, with OVERDUE_SHOP_SECRET",
            Self::ShopTables(_) => {
                "OVERDUE_SHOP_FILE is not set to a file for this table: correct it, or give each order table its own \
                 deployment (docs/reference/shop-file.md#limits)"
            }
        }
    }
}

fn words(table: &str) -> Vec<&str> {
    table.split('.').flat_map(str::split_whitespace).collect()
}

/// Sets the search path of the database's functions to that of this connection, in case the schema was renamed.
///
/// # Errors
/// [`StoreError`] if the database cannot be queried, or if this user does not own the functions.
pub async fn set_function_search_paths(client: &Client) -> Result<(), StoreError> {
    client.execute("select overdue_find_tables()", &[]).await?;
    Ok(())
}

/// Registers the location that this process has in its settings, unless one is registered. A remote location is
/// registered only if no order is pending in this database. Orders that are overdue already are on hold from then on
/// ([`crate::check::held_orders_finding()`]). Returns the conflict with the registered location, if any.
///
/// # Errors
/// [`StoreError`] if the database cannot be queried, or if none is registered and the clocks differ.
pub async fn register_order_location(
    client: &Client,
    location: OrderLocation,
) -> Result<Option<LocationConflict>, StoreError> {
    let is_remote = location.is_remote();
    let place = match &location {
        OrderLocation::ShopTables(table) => Some(table),
        _ => None,
    };

    if registered_order_location(client).await?.is_none() {
        // This query fails if the clocks of database and process differ. With a wrong clock, orders would be put on
        // hold that are not overdue.
        DatabaseClock::default().query(client).await?;
    }

    let registration = client.long_transaction(async |transaction| {
        let register = include_str!("register_location.sql");
        if transaction.query("select from order_book", &[]).await?.is_empty() {
            transaction.execute(register, &[&is_remote, &place]).await?;
        }
        Ok(())
    });
    registration.await?;

    Ok(match registered_order_location(client).await? {
        Some(registered) if location.matches(&registered) => None,
        Some(registered) => Some(LocationConflict::Registered(registered)),
        None => Some(LocationConflict::Pending),
    })
}

/// Returns the conflict between this location and the registered one, if any. Changes nothing.
pub async fn order_location_conflict(
    client: &Client,
    location: OrderLocation,
) -> Result<Option<LocationConflict>, StoreError> {
    let registered = registered_order_location(client).await?;
    Ok(registered
        .filter(|registered| !location.matches(registered))
        .map(LocationConflict::Registered))
}

/// Returns the registered location, or `None` before the first start.
pub async fn registered_order_location(client: &Client) -> Result<Option<OrderLocation>, StoreError> {
    let rows = client.query("select is_elsewhere, place from order_book", &[]).await?;
    let Some(row) = rows.into_iter().next() else {
        return Ok(None);
    };

    Ok(Some(match (row.try_get("is_elsewhere")?, row.try_get("place")?) {
        (false, _) => OrderLocation::Database,
        (true, Some(table)) => OrderLocation::ShopTables(table),
        (true, None) => OrderLocation::ShopService,
    }))
}

/// Result of [`reset_order_location`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LocationReset {
    /// The registered location was deleted, so the next process that starts registers its own. The value is the number
    /// of pending copies of remote orders that were cancelled.
    Done(u64),
    /// Nothing was done, because orders are pending. The values are their number and the registered location.
    Pending(i64, OrderLocation),
}

/// Deletes the registered location, so that the next process that starts registers its own. While orders are pending,
/// this is done only for remote orders and only if `cancel` is set. Overdue's copies of them are then cancelled, so
/// that no process takes them for real orders. During a dry run, the watched orders and trades are deleted too.
pub async fn reset_order_location(client: &Client, cancel: bool) -> Result<LocationReset, StoreError> {
    let location = registered_order_location(client)
        .await?
        .unwrap_or(OrderLocation::Database);
    let query = "select count(*) from orders where status = 'pending'";
    let pending = client.query_value(query, &[]).await?;
    if pending > 0 && !(cancel && location.is_remote()) {
        return Ok(LocationReset::Pending(pending, location));
    }

    let is_watching = Mode::of(client).await? == Mode::Watching;
    let cancelled = client.transaction(async |transaction| {
        transaction.execute("delete from order_book", &[]).await?;
        transaction
            .batch_execute("delete from shop_rechecks; delete from trade_closes")
            .await?;
        if is_watching {
            transaction
                .batch_execute("delete from watched_orders; delete from watched_trades")
                .await?;
        }

        if !location.is_remote() || (is_watching && pending == 0) {
            return Ok(0);
        }

        transaction
            .execute("update orders set status = 'cancelled' where status = 'pending'", &[])
            .await
    });

    Ok(LocationReset::Done(cancelled.await?))
}

#[cfg(test)]
mod tests {
    use super::OrderLocation::ShopTables;

    #[test]
    fn a_table_that_was_registered_with_an_alias_is_the_same_table() {
        let matches = |registered: &str| ShopTables("shop.orders".into()).matches(&ShopTables(registered.into()));

        for same in [
            "shop.orders",
            "shop.orders o",
            "shop.\n orders AS o",
            "orders o join u on u.id = o.user",
        ] {
            assert!(matches(same), "{same}");
        }
        for other in [
            "orders.orders",
            "old.orders o",
            "shop.orders2 o",
            "shop.carts orders",
            "shop.orders.x",
        ] {
            assert!(!matches(other), "{other}");
        }
    }
}
