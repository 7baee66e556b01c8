//! The effect of millions of pending orders on a burst, and on the broker's memory and disk.

use std::time::Duration;

use anyhow::Result;

use crate::bursts::lead_s;
use crate::limits::{self, Expiry};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// Key in [`Run::extra`]: memory of the queues per pending order.
pub(crate) const MEMORY: &str = "broker memory per order (bytes)";

/// Prefix of the measurements' names. The number of pending orders follows.
pub(crate) const NAME_PREFIX: &str = "backlog_";

/// Time until the backlog is due, which is long after the measurement.
const BACKLOG_DUE_IN_S: f64 = 6.0 * 3600.0;

/// Measures a burst of `orders` at each backlog size in `pending`. Every order of the backlog has a row and a message.
pub(crate) async fn measure(servers: &Servers, orders: u32, pending: &[u32]) -> Result<Vec<Measurement>> {
    let stage = Stage::new(servers).await;
    let mut measurements = Vec::new();
    let empty = servers.broker_memory(&stage.world.vhost).await?;
    let empty_disk = servers.broker_disk()?;

    let mut waiting = 0;
    for (level, &count) in pending.iter().enumerate() {
        let prefix = format!("w{level}-");
        if count > waiting {
            let deadline = stage.seconds_from_now(BACKLOG_DUE_IN_S).await?;
            let backlog = Orders {
                prefix: &prefix,
                armed: false,
                ..Orders::due_at(deadline, count - waiting)
            };
            let publishing = limits::publish(&stage, backlog, "12h", Expiry::LaneTtl, limits::CONNECTIONS);
            futures_util::future::try_join(stage.seed(backlog), publishing).await?;
            waiting = count;
        }

        let mut run = Run::default();
        if waiting > 0 {
            let memory = servers.broker_memory(&stage.world.vhost).await?;
            let disk = servers.broker_disk()?;
            run.extra
                .insert(MEMORY, (memory.queues - empty.queues) / f64::from(waiting));
            run.extra
                .insert("broker disk B/order", (disk - empty_disk) / f64::from(waiting));
            run.extra.insert("broker's node MB", memory.node / 1e6);
        }

        // Vacuum the backlog first, so that the second vacuum finishes before the deadline.
        stage.vacuum_and_checkpoint().await?;
        let prefix = format!("b{level}-");
        let deadline = stage.seconds_from_now(lead_s(orders) * 2.0).await?;
        stage
            .seed(Orders {
                prefix: &prefix,
                ..Orders::due_at(deadline, orders)
            })
            .await?;
        stage.publish_timeouts().await;
        stage.vacuum_and_checkpoint().await?;

        let mut running = stage.start(&["--only", "worker"], 1, "consuming").await?;
        stage.warm_up(&mut running).await?;
        stage.ensure_before(deadline).await?;

        let finished_at = stage.wait_for_settled(&running, orders.into()).await?;
        run.rate = Some(f64::from(orders) / (finished_at - deadline).as_seconds_f64());
        run.cpu = Some(stage.cpu_used(&running)?);
        run.lateness = Some(stage.lateness(&prefix).await?);

        stage.stop(running).await?;
        stage.world.execute("delete from outbox").await;
        let description = format!("backlog: {orders} due at one instant, {count} more pending");
        measurements.push(Measurement::new(
            format!("{NAME_PREFIX}{count}"),
            description,
            vec![run],
        ));
    }

    stage.close(None).await?;
    // The broker needs a while to delete a million messages.
    tokio::time::sleep(Duration::from_secs(2)).await;
    Ok(measurements)
}

/// Measures the broker's memory per pending order when 256 orders share a message.
pub(crate) async fn coalesced_memory(servers: &Servers, orders: u32) -> Result<Measurement> {
    let stage = Stage::new(servers).await;
    let empty = servers.broker_memory(&stage.world.vhost).await?;

    let deadline = stage.seconds_from_now(BACKLOG_DUE_IN_S).await?;
    stage.seed(Orders::due_at(deadline, orders)).await?;
    stage.publish_timeouts().await;

    let memory = servers.broker_memory(&stage.world.vhost).await?;
    let mut run = Run::default();
    run.extra
        .insert(MEMORY, (memory.queues - empty.queues) / f64::from(orders));

    stage.close(None).await?;
    let description = format!("{orders} orders wait, 256 per message");
    Ok(Measurement::new("coalesced_memory", description, vec![run]))
}
