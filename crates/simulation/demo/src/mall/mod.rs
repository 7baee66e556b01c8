//! Shop with the tables of macrozheng/mall in MySQL or MariaDB. Overdue closes its orders with the SQL of
//! `examples/shops/mall.toml`. [`MallDatabase`] creates the tables, [`MallShop`] serves the customers, and
//! [`ShopWithJob`] is the variant that Overdue only watches.

mod customer;
mod mall_shop;
mod mariadb;
mod shop_file;
mod summary;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use connector_mysql::MySqlUrl;
use database::{Client, SqlxPool};
use mall_sim::{Mall, SeedData};
use store::orders::remote::ShopSearch;
use support::boxed;
use time::OffsetDateTime;

pub use self::mall_shop::MallShop;
pub use self::mariadb::PrivateMariaDb;
pub use self::watch::ShopWithJob;
use crate::arrivals::Arrivals;
use crate::error::DemoError;
use crate::gateway::{DemoGateway, ShopProfile};

/// The shop's own service receives `payment.unrecorded`, which means that the file's `[payment]` has failed. The flags
/// shorten the waits before Overdue queries a missing trade again, because orders last only seconds.
const PROFILE: ShopProfile = ShopProfile {
    event: "payment.unrecorded",
    flags: &["--gateway-not-found-gap", "500ms", "--gateway-look-again-after", "5s"],
};

/// Connection to the database in which the demo creates the shop's tables.
pub struct MallDatabase {
    mall: Mall,
}

impl MallDatabase {
    /// Connects to the database, which must be empty.
    #[boxed(?Send)]
    pub async fn connect(url: &MySqlUrl) -> Result<Self, DemoError> {
        let address = url.address();
        let mall = Mall::connect(url.options())
            .await
            .map_err(|error| DemoError::ShopUnreachable(format!("cannot connect to {address}: {error}")))?;

        if !mall.is_empty().await? {
            return Err(DemoError::Settings(format!(
                "{address} has tables: name an empty database, because the demo creates tables and deletes them at \
                 the end"
            )));
        }
        Ok(Self { mall })
    }

    /// Creates the shop's tables and stock, and starts its gateway. `overdue` connects to Overdue's database.
    #[boxed(?Send)]
    pub async fn open_shop(&self, overdue: SqlxPool, arrivals: Arrivals, skus: u32) -> Result<MallShop, DemoError> {
        // Stock and coupons suffice for all orders. Order IDs start from the current time, so that no demo repeats
        // those of an earlier one.
        let seed = SeedData {
            skus,
            pieces: (arrivals.orders_max() / skus + 1) * 10,
            coupons: arrivals.orders_max() / 100 + 1,
            last_id: u64::try_from(OffsetDateTime::now_utc().unix_timestamp()).unwrap_or_default() * 1000,
        };
        self.mall.open(&seed).await?;

        Ok(MallShop {
            mall: self.mall.clone(),
            gateway: Arc::new(DemoGateway::start(PROFILE).await?),
            overdue,
            seed,
            has_long_orders: arrivals.is_timed(),
        })
    }

    /// Deletes the shop's tables, and disconnects even if that fails.
    pub async fn clean_up(self) -> Result<(), DemoError> {
        let result = self.mall.delete_tables().await;
        self.mall.disconnect().await;
        Ok(result?)
    }
}

/// Waits until Overdue has started to search the shop's tables. Customers must not order earlier, because an order that
/// is already overdue when the search starts would be put on hold instead of closed.
pub async fn wait_for_search(client: Client) -> Result<(), DemoError> {
    let search = ShopSearch::new(client);

    while search.state().await?.position.is_none() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}
