//! Steps before a measurement.

use anyhow::Result;
use time::OffsetDateTime;

use super::bench_shop::BenchShop;
use crate::stage::{Stage, Watched};

/// Time in which Overdue finds the orders, and RabbitMQ gets them.
pub(super) const LEAD_S: f64 = 14.0;

/// Starts Overdue on this shop.
pub(super) async fn start(stage: &Stage, shop: &BenchShop) -> Result<Watched> {
    stage.start_with(&["--report-every", "20ms"], 1, "consuming", &shop.environment()).await
}

/// Waits until Overdue has found the orders and RabbitMQ has them. Fails if the first is due by then.
pub(super) async fn found(stage: &Stage, orders: u32, deadline: OffsetDateTime) -> Result<()> {
    stage.until("the orders are found", "select count(*) from orders", orders.into()).await;
    stage.until("the outbox is empty", "select count(*) from outbox", 0).await;
    stage.is_before(deadline).await
}

/// Returns the next whole second after this time, because shops store no others.
pub(super) async fn deadline(stage: &Stage, seconds: f64) -> Result<OffsetDateTime> {
    Ok(stage.after(seconds + 1.0).await?.replace_nanosecond(0)?)
}
