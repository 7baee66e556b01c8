//! Steps that the measurements of shops share.

use anyhow::Result;
use time::OffsetDateTime;

use super::shop_sql::WAITING;
use crate::results::Run;
use crate::stage::{Stage, Watched};

/// Time in which Overdue finds the orders, and RabbitMQ gets them.
pub(super) const LEAD_S: f64 = 14.0;

/// Starts Overdue with the settings of a shop.
pub(super) async fn start(stage: &Stage, environment: &[(&'static str, String)]) -> Result<Watched> {
    stage
        .start_with(&["--report-every", "20ms"], 1, "consuming", environment)
        .await
}

/// Waits until Overdue has found the orders and RabbitMQ has them. Fails if the first is due by then.
pub(super) async fn found(stage: &Stage, orders: u32, deadline: OffsetDateTime) -> Result<()> {
    stage
        .until("the orders are found", "select count(*) from orders", orders.into())
        .await;
    stage
        .until("the outbox is empty", "select count(*) from outbox", 0)
        .await;
    stage.is_before(deadline).await
}

/// Returns the next whole second after this time, because shops store no others.
pub(super) async fn deadline(stage: &Stage, seconds: f64) -> Result<OffsetDateTime> {
    Ok(stage.after(seconds + 1.0).await?.replace_nanosecond(0)?)
}

/// Measures how Overdue closes the waiting orders, which are all due at this deadline.
pub(super) async fn close_burst(
    stage: Stage,
    environment: &[(&'static str, String)],
    deadline: OffsetDateTime,
) -> Result<Run> {
    let watched = start(&stage, environment).await?;
    found(&stage, WAITING, deadline).await?;
    let done = stage.settled(&watched, WAITING.into()).await?;

    let rate = f64::from(WAITING) / (done - deadline).as_seconds_f64();
    let mut run = Run {
        rate: Some(rate),
        cpu: Some(stage.used(&watched)?),
        ..Run::default()
    };
    run.lateness = Some(stage.lateness("").await?);

    stage.close(Some(watched)).await?;
    Ok(run)
}
