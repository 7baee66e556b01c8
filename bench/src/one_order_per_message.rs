//! Throughput with one order per message, as sent by services that publish their own timeouts.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use anyhow::Result;
use broker::foreign_due_queue;
use order::{Shards, TimeoutKind};
use time::OffsetDateTime;

use crate::calibration::Calibration;
use crate::lead::{Lead, until_in_time};
use crate::limits::{self, Expiry};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// Measures a burst with one message per order. The limit is a consumer that discards the same messages.
pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    orders: u32,
    runs: usize,
    shards: u16,
) -> Result<Measurement> {
    let lead = Lead::new(lead_s(orders) + 6.0);
    let bare_lead = Lead::new(lead_s(orders));
    let run = async || {
        let mut run = until_in_time(async || run_overdue(servers, orders, shards, &lead).await).await?;
        let limit = until_in_time(async || bare_consume_rate(servers, orders, shards, &bare_lead).await).await?;
        run.limit = Some(limit);
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let name = if shards == 1 {
        "single".to_owned()
    } else {
        format!("single_{shards}_shards")
    };
    let description = format!("one order per message: {orders} orders due at one instant, shards: {shards}");
    Ok(Measurement::new(name, description, runs).compared_with("a consumer that discards the same messages"))
}

/// Returns the due queues for messages of foreign publishers, one per shard.
fn queues(shards: Shards) -> Vec<String> {
    shards
        .iter()
        .map(|shard| foreign_due_queue(TimeoutKind::Payment, shard))
        .collect()
}

/// Returns a generous estimate of the seconds needed to publish this many messages.
fn lead_s(orders: u32) -> f64 {
    3.0 + f64::from(orders) / 9_000.0
}

/// A lane whose TTL exceeds the lead time.
const LANE: &str = "30s";

/// Returns `None` if the setup has missed the deadline.
async fn run_overdue(servers: &Servers, orders: u32, shards: u16, lead: &Lead) -> Result<Option<Run>> {
    let stage = Stage::sharded(servers, shards).await;
    let deadline = stage.seconds_from_now(lead.seconds()).await?;
    let due = Orders::due_at(deadline, orders).unarmed();
    stage.seed(due).await?;
    stage.vacuum_and_checkpoint().await?;
    limits::publish(&stage, due, LANE, Expiry::OrderDeadline, limits::CONNECTIONS).await?;

    let mut running = stage.start(&["--only", "worker"], 1, "consuming").await?;
    stage.warm_up(&mut running).await?;
    if !lead.end_setup(&stage, deadline).await? {
        stage.discard(running).await?;
        return Ok(None);
    }

    let finished_at = stage.wait_for_settled(&running, orders.into()).await?;
    let cpu = stage.cpu_used(&running)?;
    let rate = f64::from(orders) / (finished_at - deadline).as_seconds_f64();
    let run = Run {
        rate: Some(rate),
        cpu: Some(cpu),
        lateness: Some(stage.lateness("o").await?),
        ..Run::default()
    };

    stage.close(Some(running)).await?;
    Ok(Some(run))
}

/// Returns `None` if the setup has missed the deadline.
async fn bare_consume_rate(servers: &Servers, orders: u32, shards: u16, lead: &Lead) -> Result<Option<f64>> {
    let stage = Stage::sharded(servers, shards).await;
    let deadline = stage.seconds_from_now(lead.seconds()).await?;
    let due = Orders::due_at(deadline, orders).unarmed();
    limits::publish(&stage, due, LANE, Expiry::OrderDeadline, limits::CONNECTIONS).await?;
    if !lead.end_setup(&stage, deadline).await? {
        stage.world.close().await;
        return Ok(None);
    }

    let last_arrival_us = Arc::new(AtomicI64::new(0));
    let arrival_us = Arc::clone(&last_arrival_us);
    let now_us = || (OffsetDateTime::now_utc().unix_timestamp_nanos() / 1000) as i64;
    limits::consume(&stage, &queues(stage.world.lanes.shards()), orders, move |_| {
        arrival_us.fetch_max(now_us(), Ordering::Relaxed);
    })
    .await?;

    let elapsed_us = last_arrival_us.load(Ordering::Relaxed) - (deadline.unix_timestamp_nanos() / 1000) as i64;
    stage.world.close().await;
    Ok(Some(f64::from(orders) / (elapsed_us as f64 / 1e6)))
}
