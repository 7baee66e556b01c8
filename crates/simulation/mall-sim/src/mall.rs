//! The connection to the simulated shop's database, and the creation of its tables with members, stock and coupons.

use std::ops::RangeInclusive;
use std::time::Duration;

use sqlx::mysql::{MySqlConnectOptions, MySqlPool, MySqlPoolOptions};
use sqlx::{AssertSqlSafe, ConnectOptions as _};

/// Shop with its orders in MySQL or MariaDB. Clones share the connections.
#[derive(Debug, Clone)]
pub struct Mall {
    pub(crate) pool: MySqlPool,
}

/// Statements that create the tables.
const TABLES: &str = include_str!("tables.sql");

/// Maximum number of connections, which customers and progress queries share.
const CONNECTIONS: u32 = 10;

/// Time limit for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// IDs of the members.
pub(crate) const MEMBERS: RangeInclusive<u64> = 1..=100;

/// Points of each member before the first order.
pub(crate) const POINTS: u64 = 1_000_000;

/// Kind of the members' coupons.
pub(crate) const COUPON: u64 = 1;

/// Data of the shop before its first order.
#[derive(Debug, Clone, Copy)]
pub struct SeedData {
    /// Number of SKUs. Their IDs start at 1.
    pub skus: u32,
    /// Number of units of each SKU.
    pub pieces: u32,
    /// Number of coupons of each member.
    pub coupons: u32,
    /// ID after which the order IDs start.
    pub last_id: u64,
}

impl Mall {
    /// Connects to the database of the shop.
    pub async fn connect(options: MySqlConnectOptions) -> Result<Self, sqlx::Error> {
        let options = options.timezone(Some("+08:00".to_owned())).disable_statement_logging();
        let pool = MySqlPoolOptions::new()
            .max_connections(CONNECTIONS)
            .acquire_timeout(CONNECT_TIMEOUT)
            .connect_with(options)
            .await?;

        Ok(Self { pool })
    }

    /// Closes the connections of all clones. A connection that outlives its server would cause a warning in the log.
    pub async fn disconnect(self) {
        self.pool.close().await;
    }

    /// Returns true if the database has no tables yet.
    pub async fn is_empty(&self) -> Result<bool, sqlx::Error> {
        let tables: i64 =
            sqlx::query_scalar("select count(*) from information_schema.tables where table_schema = database()")
                .fetch_one(&self.pool)
                .await?;
        Ok(tables == 0)
    }

    /// Creates the tables, and fills them with the members, stock and coupons that the shop has before its first order.
    pub async fn open(&self, opening: &SeedData) -> Result<(), sqlx::Error> {
        let SeedData {
            skus,
            pieces,
            coupons,
            last_id,
        } = opening;

        let members = join_rows(MEMBERS.map(|id| format!("({id}, 'member-{id}', {POINTS})")));
        let stock = join_rows((1..=*skus).map(|id| format!("({id}, {id}, 'sku-{id}', {pieces}, 0)")));
        let coupon_owners = MEMBERS.flat_map(|member| std::iter::repeat_n(member, *coupons as usize));
        let coupons = join_rows(coupon_owners.map(|member| format!("({COUPON}, {member}, 0)")));

        // The last insert adds an order that is marked as deleted, so that `auto_increment` continues after `last_id`.
        // `oms_order_setting` has the payment timeouts in minutes: 60 for flash sales, and 120 for other orders.
        let statements = format!(
            "{TABLES}
             insert into oms_order_setting values (1, 60, 120);
             insert into ums_member values {members};
             insert into pms_sku_stock values {stock};
             insert into sms_coupon_history (coupon_id, member_id, use_status) values {coupons};
             insert into oms_order (id, member_id, order_sn, create_time, pay_amount, status, delete_status)
             values ({last_id}, 1, '{last_id}', now(), 0, 4, 1)"
        );

        sqlx::raw_sql(AssertSqlSafe(statements)).execute(&self.pool).await?;
        Ok(())
    }

    /// Deletes the tables.
    pub async fn delete_tables(&self) -> Result<(), sqlx::Error> {
        let names: Vec<&str> = tables().collect();
        let delete = format!("drop table if exists {}", names.join(", "));

        sqlx::raw_sql(AssertSqlSafe(delete)).execute(&self.pool).await?;
        Ok(())
    }
}

/// Joins the rows of a `values` clause.
fn join_rows(rows: impl Iterator<Item = String>) -> String {
    rows.collect::<Vec<_>>().join(", ")
}

/// Returns the names of the tables.
fn tables() -> impl Iterator<Item = &'static str> {
    TABLES
        .lines()
        .filter_map(|line| line.strip_prefix("create table ")?.split(' ').next())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_table_name_is_extracted_from_the_sql() {
        assert_eq!(tables().count(), TABLES.matches("create table").count());
        assert!(tables().any(|name| name == "oms_order"));
    }
}
