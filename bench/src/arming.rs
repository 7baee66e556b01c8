//! Throughput of the outbox: for the shop that inserts timeouts, and for the relay that removes them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::try_join_all;
use sqlx::{Connection as _, Executor as _, PgConnection};

use crate::calibration::Calibration;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

/// Clients that commit at the same time.
const CLIENTS: usize = 32;

/// Whether a relay empties the outbox while the clients insert.
#[derive(PartialEq)]
enum Relay {
    Running,
    Stopped,
}

/// Whether a long transaction keeps PostgreSQL from vacuuming the deleted rows of the outbox.
#[derive(PartialEq)]
enum OldTransaction {
    Open,
    Absent,
}

/// How long the clients insert.
const DURATION: Duration = Duration::from_secs(5);

/// Measures how many single-row transactions clients commit to the outbox per second, with and without a relay.
pub(crate) async fn measure(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Measurement> {
    let run = async || {
        let limit = commit_rate(servers, Relay::Stopped).await?;
        Ok(Run {
            rate: Some(commit_rate(servers, Relay::Running).await?),
            limit: Some(limit),
            ..Run::default()
        })
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("arming: {CLIENTS} clients, one order per transaction, a relay running");
    Ok(Measurement::new("arming", description, runs).compared_with("the same without a relay"))
}

async fn commit_rate(servers: &Servers, relay: Relay) -> Result<f64> {
    let stage = Stage::new(servers).await;
    let relay = if relay == Relay::Running {
        Some(stage.start_quietly(&["--only", "relay"], "running").await?)
    } else {
        None
    };

    let inserted = AtomicU64::new(0);
    let started = Instant::now();
    let client = async || {
        let mut connection = PgConnection::connect(&stage.world.database_url).await?;
        while started.elapsed() < DURATION {
            let number = inserted.fetch_add(1, Ordering::Relaxed);
            let insert =
                sqlx::query("insert into outbox (order_id, due_at) values ('o-' || $1, now() + interval '30 minutes')");
            connection.execute(insert.bind(number as i64)).await?;
        }
        anyhow::Ok(())
    };
    try_join_all((0..CLIENTS).map(|_| client())).await?;

    let rate = inserted.load(Ordering::Relaxed) as f64 / started.elapsed().as_secs_f64();
    if let Some(relay) = relay {
        stage.stop(relay).await?;
    }
    stage.world.close().await;
    Ok(rate)
}

/// Key in [`Run::extra`]: how long the old transaction was open at the end.
const OPEN: &str = "transaction open s";

/// Measures the relay's throughput with and without a long transaction that holds an old snapshot.
pub(crate) async fn snapshot(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    orders: u32,
) -> Result<Measurement> {
    let run = async || {
        let limit = relay_rate(servers, orders, OldTransaction::Absent).await?;

        let started = Instant::now();
        let mut run = Run {
            rate: Some(relay_rate(servers, orders, OldTransaction::Open).await?),
            limit: Some(limit),
            ..Run::default()
        };
        run.extra.insert(OPEN, started.elapsed().as_secs_f64());
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("relay: {orders} orders pass, 1,000 at a time, while an old transaction is open");
    Ok(Measurement::new("snapshot", description, runs).compared_with("the same without it"))
}

/// Inserts a batch of timeouts whenever the previous one is published. Returns orders per second.
async fn relay_rate(servers: &Servers, orders: u32, old_transaction: OldTransaction) -> Result<f64> {
    const BATCH: u32 = 1_000;

    let stage = Stage::new(servers).await;
    let mut old_session = PgConnection::connect(&stage.world.database_url).await?;
    if old_transaction == OldTransaction::Open {
        old_session
            .execute("begin isolation level repeatable read; create table report as select count(*) from outbox")
            .await?;
    }
    let relay = stage.start_quietly(&["--only", "relay"], "running").await?;

    let started = Instant::now();
    for number in 0..orders / BATCH {
        let arm = format!(
            "insert into outbox (order_id, due_at)
             select 'o-{number}-' || g, now() + interval '30 minutes' from generate_series(1, {BATCH}) g"
        );
        stage.world.execute(&arm).await;
        let has_rows = "select count(*) from (select from outbox limit 1) x";
        stage.wait_for_count("the batch is published", has_rows, 0).await;
    }

    let rate = f64::from(orders) / started.elapsed().as_secs_f64();
    old_session.close().await?;
    stage.stop(relay).await?;
    stage.world.close().await;
    Ok(rate)
}
