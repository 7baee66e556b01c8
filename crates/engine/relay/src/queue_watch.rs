use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::Management;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};

use crate::rejected::{RejectedEvents, Report};

/// Polls RabbitMQ's management API to learn whether the queues that rejected events are still full, or their nodes
/// still down. While they are, the relay hardly sends probes (single events that test a queue), because each probe
/// reaches the healthy queues as a duplicate.
pub(crate) struct QueueWatch {
    pub(crate) management: Arc<Management>,
    pub(crate) vhost: String,
    pub(crate) rejected: RejectedEvents,
}

/// Time between two queries. RabbitMQ updates its statistics every five seconds.
const INTERVAL: Duration = Duration::from_secs(5);

impl Periodic for QueueWatch {
    type Error = String;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::BlockedQueues, INTERVAL).pause_first()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, String> {
        self.poll().await?;
        Ok(Next::Scheduled)
    }

    fn warn(error: &Self::Error, warning: Warning) {
        // Not a warning, because the relay can rely on its probes instead.
        tracing::debug!(%error, more = warning.more, "the queues of rejected events cannot be monitored");
    }
}

impl QueueWatch {
    async fn poll(&self) -> Result<(), String> {
        let event_types = self.rejected.with_schedule(|schedule| schedule.probing_types());
        if event_types.is_empty() {
            return Ok(());
        }

        let problems = broker::event_queue_problems(&self.management, &self.vhost)
            .await
            .map_err(|error| error.to_string())?;

        for event_type in event_types {
            let Some(blocked) = problems.iter().find(|problem| problem.concerns(&event_type)) else {
                self.rejected
                    .with_schedule(|schedule| schedule.record_unblocked(&event_type, Instant::now()));
                continue;
            };

            let report = self
                .rejected
                .with_schedule(|schedule| schedule.record_blocked(&event_type));
            if report == Report::Outage {
                tracing::warn!(
                    queue = blocked.queue,
                    event_type,
                    "a queue does not accept events, which wait in the outbox: it {}",
                    blocked.problem
                );
            }
        }
        Ok(())
    }
}
