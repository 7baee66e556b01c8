use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use sqlx::{AssertSqlSafe, MySqlConnection, Row as _};
use tests::{MySqlKind, MySqlServer, World, shop_file_text, shop_tables};
use time::OffsetDateTime;

use super::shop_sql::ShopSql;

/// Shop with its tables in a MariaDB of its own, which all runs share.
pub(super) struct BenchShop {
    pub(super) sql: &'static ShopSql,
    server: MySqlServer,
    /// File that describes the shop. No payment is queried at a gateway.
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

/// Options with which the server can keep all tables in memory, and writes its log as a shop's server does.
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
        let create = format!("create database shop; use shop; {tables}{}", sql.fill);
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

    /// Returns the SQL for the time of creation of an order that is due at this time, also given in SQL.
    pub(super) fn created(&self, due: &str) -> String {
        // The shop writes the time of Shanghai.
        format!("({due} + interval 8 hour - interval {} minute)", self.sql.minutes)
    }

    /// Lets the last orders wait until this time, given in SQL.
    pub(super) async fn renew(&self, due: &str) -> Result<()> {
        let renew = self.sql.renew.replace("$CREATED", &self.created(due));
        sqlx::raw_sql(AssertSqlSafe(renew))
            .execute(&mut self.connect().await)
            .await
            .context("renewing the orders")?;
        Ok(())
    }

    /// Fails unless all orders are closed, with their stock.
    pub(super) async fn check_closed(&self) -> Result<()> {
        let open = sqlx::raw_sql(self.sql.open)
            .fetch_one(&mut self.connect().await)
            .await?;
        let open: Vec<u8> = open.try_get_unchecked(0)?;
        ensure!(
            open == b"0",
            "orders or stock are left: {}",
            String::from_utf8_lossy(&open)
        );
        Ok(())
    }
}

/// Returns a time as SQL.
pub(super) fn sql_time(time: OffsetDateTime) -> String {
    format!("timestamp '{} {}'", time.date(), time.time())
}
