//! Timeouts whose messages left their lane too early, for example because a RabbitMQ policy limits the lane. They wait
//! in the outbox, because the same lane would return them immediately.

use database::{Client, ServerTime};
use trace::TraceParent;

use crate::StoreError;
use crate::orders::EarlyTimeout;
use crate::sql::{DatabaseClock, accepted_clock_range, array_of};

/// Puts timeouts back into the outbox, and returns the database's time. Each row is written as if a relay had claimed
/// it until the end of its `wait`, so that no relay publishes it earlier. The call fails without a change if the
/// clocks of the database and of this process differ.
pub(super) async fn return_to_outbox(
    client: &Client,
    clock: &DatabaseClock,
    timeouts: &[EarlyTimeout],
) -> Result<ServerTime, StoreError> {
    let ids = array_of(timeouts, |timeout| timeout.id.as_str());
    let kinds = array_of(timeouts, |timeout| timeout.kind.as_str());
    let due_times = array_of(timeouts, |timeout| timeout.due);
    let waits_s = array_of(timeouts, |timeout| timeout.wait.as_secs_f64());
    let traces = array_of(timeouts, |timeout| timeout.trace.as_ref().map(TraceParent::as_str));

    let insert = include_str!("early_timeouts.sql");
    let rows = client
        .query(
            insert,
            &[&ids, &kinds, &due_times, &waits_s, &traces, &accepted_clock_range()],
        )
        .await?;

    clock.time_of_change(&rows, "outcome")
}
