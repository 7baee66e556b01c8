//! Early queries: how quickly they recover payments, how many gateway calls they add, and whether they delay closes.

mod close_delay;
mod lost_notifications;
mod trial;

use anyhow::Result;

pub(crate) use self::lost_notifications::{
    ABANDONED_EXTRA_CALLS, AGE_WHEN_FOUND, AGE_WHEN_PAID, P50_S, P99_S, RECORDED_EXTRA_CALLS, SHORTEST_S,
};
use crate::results::Measurement;
use crate::servers::Servers;
use crate::sizes::Sizes;

pub(crate) async fn measure(servers: &Servers, sizes: &Sizes) -> Result<Vec<Measurement>> {
    let mut measurements = close_delay::measure(servers, sizes.gateway, sizes.runs).await?;
    measurements.push(lost_notifications::measure(servers, sizes.lost_notifications).await?);
    Ok(measurements)
}
