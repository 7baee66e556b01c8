//! The bench's PostgreSQL shop, with `pg_stat_statements` as the counter. The shop has its own server, because that
//! extension would slow down the other parts.

use std::path::{Path, PathBuf};

use anyhow::Result;
use local_servers::{Profile, Search, Server, Servers, State};
use sqlx::PgPool;
use tempfile::TempDir;

use super::counted_shop::CountedShop;
use crate::shops::postgres::tables;

const TRADES: &str = r#"currency = "CNY"
trades = "select id as order_id, 'alipay' as gateway, 'trade_' || id as trade_no from shop.orders where id in (:orders)"
"#;

/// Overdue gets its own user, so that its statements are counted separately.
const SETUP: &str = "
    create extension pg_stat_statements;
    create user counted password 'counted' in role pg_read_all_data, pg_write_all_data;
    analyze";

pub(super) struct PostgresShop {
    pool: PgPool,
    port: u16,
    file: PathBuf,
    _server: PrivateServer,
}

/// Server that is stopped and deleted when dropped.
struct PrivateServer {
    servers: Servers,
    directory: TempDir,
}

impl PostgresShop {
    pub(super) async fn open() -> Result<Self> {
        let (server, state) = tokio::task::spawn_blocking(PrivateServer::start).await??;

        let pool = PgPool::connect(&state.database_url()).await?;
        sqlx::raw_sql(include_str!("../postgres/fill.sql"))
            .execute(&pool)
            .await?;
        sqlx::raw_sql(SETUP).execute(&pool).await?;

        let file = server.directory.path().join("shop.toml");
        let text = include_str!("../postgres/shop.toml").replace("currency = \"EUR\"", TRADES);
        std::fs::write(&file, text)?;

        Ok(Self {
            pool,
            port: state.ports.postgres,
            file,
            _server: server,
        })
    }
}

impl CountedShop for PostgresShop {
    fn environment(&self) -> [(&'static str, String); 2] {
        let url = format!("postgres://counted:counted@127.0.0.1:{}/overdue", self.port);
        [
            ("OVERDUE_SHOP_FILE", self.file.display().to_string()),
            ("OVERDUE_SHOP_DATABASE_URL", url),
        ]
    }

    async fn statements(&mut self) -> Result<i64> {
        let select = "select sum(calls)::bigint from pg_stat_statements where userid = 'counted'::regrole";
        Ok(sqlx::query_scalar(select).fetch_one(&self.pool).await?)
    }

    async fn check_out(&mut self) -> Result<i64> {
        tables::check_out(&self.pool, 5.0).await
    }

    async fn check_closed(&self) -> Result<()> {
        tables::check_closed(&self.pool).await
    }
}

impl PrivateServer {
    fn start() -> Result<(Self, State)> {
        // The directory of the bench's servers records where their programs are.
        let shared = std::env::var("OVERDUE_LOCAL_SERVERS")?;
        let programs = Search::new(Path::new(&shared), None, None).programs()?;

        let directory = TempDir::new()?;
        let servers = Servers::at(directory.path(), Profile::Development)?;
        let server = Self { servers, directory };

        let state = server.servers.start_postgres(&programs)?;
        let preload = "alter system set shared_preload_libraries = pg_stat_statements";
        server.servers.execute(&programs, &state, preload)?;
        server.servers.stop(Server::Postgres)?;

        let state = server.servers.start_postgres(&programs)?;
        Ok((server, state))
    }
}

impl Drop for PrivateServer {
    fn drop(&mut self) {
        let _ = self.servers.stop(Server::Postgres);
    }
}
