//! Timeouts whose messages left their lane too early, for example because a RabbitMQ policy limits the lane. They wait
//! in the outbox, because the same lane would return them at once.

use database::{Client, ServerTime};
use time::OffsetDateTime;
use trace::TraceParent;

use crate::sql::{DatabaseClock, agreeing_array};
use crate::{EarlyTimeout, StoreError};

/// Puts timeouts back into the outbox, and returns the database's time. Each row is written as if a relay had claimed
/// it until the end of its `wait`, so that no relay publishes it earlier. The call fails without a change if the
/// clocks of the database and of this process differ.
pub(super) async fn return_to_outbox(
    client: &Client,
    clock: &DatabaseClock,
    timeouts: &[EarlyTimeout],
) -> Result<ServerTime, StoreError> {
    let ids: Vec<&str> = timeouts.iter().map(|timeout| timeout.id.as_str()).collect();
    let kinds: Vec<&str> = timeouts.iter().map(|timeout| timeout.kind.as_str()).collect();
    let dues: Vec<OffsetDateTime> = timeouts.iter().map(|timeout| timeout.due).collect();
    let waits: Vec<f64> = timeouts.iter().map(|timeout| timeout.wait.as_secs_f64()).collect();
    let traces: Vec<Option<&str>> = timeouts
        .iter()
        .map(|timeout| timeout.trace.as_ref().map(TraceParent::as_str))
        .collect();
    let returned = client
        .query(
            include_str!("early_timeouts.sql"),
            &[&ids, &kinds, &dues, &waits, &traces, &agreeing_array()],
        )
        .await?;
    clock.time_of_change(&returned)
}
