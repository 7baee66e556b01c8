//! Steps that the measurements of shops share.

use anyhow::Result;
use time::OffsetDateTime;

use super::shop_sql::PENDING;
use crate::lead::Lead;
use crate::results::Run;
use crate::stage::{Running, Stage};

/// Seconds that Overdue gets to find the orders and publish their timeouts.
pub(super) const LEAD_S: f64 = 14.0;

/// Describes the limit of a burst.
pub(super) const BASELINE: &str = "the same statements in a loop that knows all rows";

/// Starts Overdue with the settings of a shop.
pub(super) async fn start(stage: &Stage, environment: &[(&'static str, String)]) -> Result<Running> {
    stage
        .start_with(&["--report-every", "20ms"], 1, "consuming", environment)
        .await
}

/// Waits until Overdue has searched the shop's table for new orders once.
pub(super) async fn wait_for_first_search(stage: &Stage) {
    let searched = "select count(searched_to) from order_book";
    stage.wait_for_count("Overdue searches for orders", searched, 1).await;
}

/// Waits until Overdue has found the orders and published their timeouts.
pub(super) async fn wait_until_armed(stage: &Stage, orders: u32) {
    stage
        .wait_for_count("the orders are found", "select count(*) from orders", orders.into())
        .await;
    stage.wait_until_outbox_empty().await;
}

/// Returns a deadline at least `seconds` from now. It is a whole second, because the shops store no fractions.
pub(super) async fn deadline(stage: &Stage, seconds: f64) -> Result<OffsetDateTime> {
    Ok(stage.seconds_from_now(seconds + 1.0).await?.replace_nanosecond(0)?)
}

/// Measures how fast Overdue closes the pending orders, which are all due at this deadline. Returns `None` if
/// the setup has missed it.
pub(super) async fn close_burst(
    stage: Stage,
    environment: &[(&'static str, String)],
    lead: &Lead,
    deadline: OffsetDateTime,
) -> Result<Option<Run>> {
    let running = start(&stage, environment).await?;
    wait_until_armed(&stage, PENDING).await;
    if !lead.end_setup(&stage, deadline).await? {
        stage.discard(running).await?;
        return Ok(None);
    }

    let finished_at = stage.wait_for_settled(&running, PENDING.into()).await?;

    let rate = f64::from(PENDING) / (finished_at - deadline).as_seconds_f64();
    let mut run = Run {
        rate: Some(rate),
        cpu: Some(stage.cpu_used(&running)?),
        ..Run::default()
    };
    run.lateness = Some(stage.lateness("").await?);

    stage.close(Some(running)).await?;
    Ok(Some(run))
}
