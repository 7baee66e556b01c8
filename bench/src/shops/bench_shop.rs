use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use sqlx::{AssertSqlSafe, MySqlConnection, Row as _};
use tests::{MySqlKind, MySqlServer, World, shop_file_text, shop_tables};
use time::OffsetDateTime;

use super::shop_sql::ShopSql;

/// A shop's tables in a dedicated MariaDB server. All runs of a measurement share them.
pub(crate) struct BenchShop {
    pub(super) sql: &'static ShopSql,
    server: MySqlServer,
    /// The shop file, changed so that no gateway is queried.
    file: PathBuf,
    _world: World,
}

/// Setup of a shop's database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Variant {
    /// With the index and privileges that `overdue shop check` suggests.
    Indexed,
    /// Without that index.
    Unindexed,
    /// With the index, but for a user who cannot see triggers, so that nothing is batched.
    Unbatched,
}

/// Production-like server options: all tables fit in memory, and the redo log has a realistic size.
const OPTIONS: [&str; 3] = [
    "--innodb-buffer-pool-size=1G",
    "--innodb-log-file-size=256M",
    "--log-error=log",
];

impl Drop for BenchShop {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.file);
    }
}

impl BenchShop {
    pub(super) async fn open(sql: &'static ShopSql, variant: Variant) -> Result<Self> {
        let world = World::new().await;
        let server = MySqlServer::start(&world, MySqlKind::MariaDb, &OPTIONS).await;

        let text = shop_file_text(sql.name);
        let file = std::env::temp_dir().join(format!("overdue-bench-{}.toml", world.vhost));
        // The bench makes orders due by backdating them.
        let text = text.replace("[orders]", "[orders]\nbackdated = true");
        std::fs::write(&file, text.replace("# unqueried_gateways", "unqueried_gateways"))?;

        let tables = shop_tables(sql.name);
        let (tables, _sample_rows) = tables.split_once("\ninsert ").context("sample rows")?;
        let mut connection = server.connect("mysql").await;
        let create = format!("create database shop; use shop; {tables}\n{}", sql.fill);
        sqlx::raw_sql(AssertSqlSafe(create))
            .execute(&mut connection)
            .await
            .context("filling the tables")?;

        if variant != Variant::Unindexed {
            sqlx::raw_sql(sql.index).execute(&mut connection).await?;
        }

        let privileges = if variant == Variant::Unbatched {
            "select, update"
        } else {
            "select, update, trigger"
        };
        let user = format!("create user overdue; grant {privileges} on shop.* to overdue");
        sqlx::raw_sql(AssertSqlSafe(user)).execute(&mut connection).await?;

        Ok(Self {
            sql,
            server,
            file,
            _world: world,
        })
    }

    pub(super) async fn connect(&self) -> MySqlConnection {
        self.server.connect("shop").await
    }

    /// Returns the settings with which Overdue closes the orders of this shop.
    pub(super) fn environment(&self) -> [(&'static str, String); 2] {
        let url = format!("mysql://overdue@127.0.0.1:{}/shop", self.server.port);
        [
            ("OVERDUE_SHOP_FILE", self.file.display().to_string()),
            ("OVERDUE_SHOP_DATABASE_URL", url),
        ]
    }

    /// Converts an SQL expression for a deadline into one for the order's creation time.
    pub(super) fn created(&self, due: &str) -> String {
        // The shop stores local times in UTC+8.
        format!("({due} + interval 8 hour - interval {} minute)", self.sql.minutes)
    }

    /// Makes the newest orders pending again, with the SQL expression `due` as their deadline.
    pub(super) async fn reset_orders(&self, due: &str) -> Result<()> {
        let reset_orders = self.sql.reset_orders.replace("$CREATED", &self.created(due));
        sqlx::raw_sql(AssertSqlSafe(reset_orders))
            .execute(&mut self.connect().await)
            .await
            .context("renewing the orders")?;
        Ok(())
    }

    /// Fails unless all orders are closed and their stock is released.
    pub(super) async fn check_closed(&self) -> Result<()> {
        let row = sqlx::raw_sql(self.sql.count_unfinished)
            .fetch_one(&mut self.connect().await)
            .await?;
        // The sum is a decimal, which arrives as text.
        let unfinished: Vec<u8> = row.try_get_unchecked(0)?;

        ensure!(
            unfinished == b"0",
            "orders or stock are left: {}",
            String::from_utf8_lossy(&unfinished)
        );
        Ok(())
    }
}

/// Formats a time as an SQL literal.
pub(super) fn sql_time(time: OffsetDateTime) -> String {
    format!("timestamp '{} {}'", time.date(), time.time())
}
