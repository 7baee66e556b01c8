use std::collections::HashMap;
use std::time::{Duration, Instant};

use order::{Deadline, TimerId};
use time::OffsetDateTime;
use trace::TraceParent;

use super::{TimerReply, Timers, id, names};
use crate::sql::{agreeing_array, seconds};
use crate::{ItemReply, Reply};

/// Request to fire a timer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FireRequest {
    /// Name of the timer.
    pub id: TimerId,
    /// Due time as it was loaded. A timer with another due time does not fire.
    pub due: Deadline,
    /// Revision as it was loaded. A timer with another revision does not fire.
    pub revision: i64,
}

/// Result of firing a timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FiredTimer {
    /// Time from the due time to the firing, by the database's clock. For a timer that was armed for the past, it
    /// starts when the timer was armed.
    pub lateness: Duration,
}

/// Time for which locked timers are attempted again. A transaction that arms or cancels a timer locks it for some
/// milliseconds.
const ATTEMPTED_FOR: Duration = Duration::from_millis(300);
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(20);

impl Timers {
    /// Fires timers that are still armed and as they were loaded: one statement marks them as fired and writes their
    /// events. A timer that another transaction holds is retried for `ATTEMPTED_FOR`, and then its reply is `Locked`.
    /// `trace` is the trace of the events.
    pub async fn fire(&self, requests: &[FireRequest], trace: Option<&TraceParent>) -> TimerReply<FiredTimer> {
        let until = Instant::now() + ATTEMPTED_FOR;
        let mut reply = self.fire_free(requests, trace).await?;
        loop {
            let is_held = |request: &&FireRequest| matches!(reply.items.get(&request.id), Some(ItemReply::Locked(_)));
            let held: Vec<FireRequest> = requests.iter().filter(is_held).cloned().collect();
            if held.is_empty() || Instant::now() >= until {
                return Ok(reply);
            }
            tokio::time::sleep(ATTEMPT_INTERVAL).await;
            let Reply { time, items } = self.fire_free(&held, trace).await?;
            for request in held {
                reply.items.remove(&request.id);
            }
            reply.items.extend(items);
            reply.time = time;
        }
    }

    /// Fires the timers that no other transaction holds at this moment.
    pub(super) async fn fire_free(
        &self,
        requests: &[FireRequest],
        trace: Option<&TraceParent>,
    ) -> TimerReply<FiredTimer> {
        let (kinds, subjects) = names(requests.iter().map(|request| &request.id));
        let dues: Vec<OffsetDateTime> = requests.iter().map(|request| request.due.instant()).collect();
        let revisions: Vec<i64> = requests.iter().map(|request| request.revision).collect();
        let trace = trace.map(TraceParent::as_str);
        let rows = self
            .client
            .query(
                include_str!("fire.sql"),
                &[&kinds, &subjects, &dues, &revisions, &trace, &agreeing_array()],
            )
            .await?;
        let time = self.clock.time_of_change(&rows)?;
        let mut items = HashMap::with_capacity(rows.len());
        for row in &rows {
            let Some(id) = id(row)? else { continue };
            let lateness = row.try_get::<_, Option<f64>>("late_s")?.map(seconds);
            let item = lateness.map_or(ItemReply::Changed, |lateness| ItemReply::Done(FiredTimer { lateness }));
            items.insert(id, item);
        }
        // `fire.sql` returns no row for a timer that it could not lock.
        for FireRequest { id, .. } in requests {
            let held = || ItemReply::Locked("another transaction holds the timer".to_owned());
            items.entry(id.clone()).or_insert_with(held);
        }
        Ok(Reply { time, items })
    }
}
