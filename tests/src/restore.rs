//! Restores the shared servers after a test that breaks them.

use std::panic::{AssertUnwindSafe, resume_unwind};

use futures_util::FutureExt as _;
use sqlx::{Connection as _, PgConnection};

use crate::provision::prepare_broker;
use crate::{env, run_script, set_consumer_timeout, use_servers};

/// RabbitMQ's defaults for [`set_consumer_timeout`].
const DEFAULT_CONSUMER_TIMEOUT_MS: u32 = 1_800_000;
const DEFAULT_CHECK_INTERVAL_MS: u32 = 60_000;

/// Runs a test that breaks servers. If it panics, the local servers are restored for later tests.
///
/// # Panics
/// If `test` panics.
pub async fn restore_servers_on_panic<T>(test: impl Future<Output = T>) -> T {
    // Spare virtual hosts would slow down each restart of the broker.
    prepare_broker(None).await;

    match AssertUnwindSafe(test).catch_unwind().await {
        Ok(output) => output,
        Err(panic) => {
            restore_servers().await;
            resume_unwind(panic)
        }
    }
}

/// Restores the local servers to their state after `make up`: running, with no standby and no cluster.
///
/// # Panics
/// If they do not start.
pub async fn restore_servers() {
    use_servers(None);
    run_script("cluster", &["down"]).await;
    run_script("local", &["standby-down"]).await;
    run_script("local", &["up"]).await;
    set_consumer_timeout(DEFAULT_CONSUMER_TIMEOUT_MS, DEFAULT_CHECK_INTERVAL_MS).await;

    let mut connection = PgConnection::connect(&env("OVERDUE_DATABASE_URL"))
        .await
        .expect("PostgreSQL is reachable");
    for statement in [
        "alter system reset synchronous_standby_names",
        "select pg_reload_conf()",
    ] {
        sqlx::raw_sql(statement)
            .execute(&mut connection)
            .await
            .expect(statement);
    }
}
