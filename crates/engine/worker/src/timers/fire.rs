//! Fires due timers, with short retries for those that another transaction has locked.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use order::{Deadline, TimerId};
use store::orders::{ItemReply, Reply};
use store::sql::{accepted_clock_range, seconds};
use time::OffsetDateTime;
use trace::TraceParent;

use super::{TimerReply, Timers, kinds_and_subjects, locked_reply, timer_id};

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
const RETRY_FOR: Duration = Duration::from_millis(300);
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

impl Timers {
    /// Fires timers that are still armed and as they were loaded: one statement marks them as fired and writes their
    /// events. A timer that another transaction has locked is retried for `RETRY_FOR`, and then its reply is `Locked`.
    /// `trace` is the trace of the events.
    pub async fn fire(&self, requests: &[FireRequest], trace: Option<&TraceParent>) -> TimerReply<FiredTimer> {
        let until = Instant::now() + RETRY_FOR;
        let mut reply = self.fire_free(requests, trace).await?;

        loop {
            let is_locked = |request: &&FireRequest| matches!(reply.items.get(&request.id), Some(ItemReply::Locked(_)));
            let locked: Vec<FireRequest> = requests.iter().filter(is_locked).cloned().collect();
            if locked.is_empty() || Instant::now() >= until {
                return Ok(reply);
            }

            tokio::time::sleep(RETRY_INTERVAL).await;
            let Reply { time, items } = self.fire_free(&locked, trace).await?;
            for request in locked {
                reply.items.remove(&request.id);
            }
            reply.items.extend(items);
            reply.time = time;
        }
    }

    /// Fires the timers that no other transaction has locked at this moment.
    pub(super) async fn fire_free(
        &self,
        requests: &[FireRequest],
        trace: Option<&TraceParent>,
    ) -> TimerReply<FiredTimer> {
        let (kinds, subjects) = kinds_and_subjects(requests.iter().map(|request| &request.id));
        let dues: Vec<OffsetDateTime> = requests.iter().map(|request| request.due.instant()).collect();
        let revisions: Vec<i64> = requests.iter().map(|request| request.revision).collect();
        let trace = trace.map(TraceParent::as_str);

        let statement = include_str!("fire.sql");
        let rows = self
            .client
            .query(
                statement,
                &[&kinds, &subjects, &dues, &revisions, &trace, &accepted_clock_range()],
            )
            .await?;
        let time = self.clock.time_of_change(&rows, "kind")?;

        let mut items = HashMap::with_capacity(rows.len());
        for row in &rows {
            let Some(id) = timer_id(row)? else { continue };
            let lateness = row.try_get::<_, Option<f64>>("late_s")?.map(seconds);
            let item = match lateness {
                Some(lateness) => ItemReply::Done(FiredTimer { lateness }),
                None => ItemReply::Changed,
            };
            items.insert(id, item);
        }

        // `fire.sql` returns no row for a timer that it could not lock.
        for FireRequest { id, .. } in requests {
            items.entry(id.clone()).or_insert_with(locked_reply);
        }

        Ok(Reply { time, items })
    }
}
