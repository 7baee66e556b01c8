use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::Management;
use tokio_util::sync::CancellationToken;

use crate::refused_events::RefusedEvents;

/// Polls RabbitMQ's management API to learn whether the queues that refused events are still full, or their nodes still
/// down. While they are, the relay hardly sends probes (single events that test a queue), because each probe reaches
/// the healthy queues as a duplicate.
pub(crate) struct QueueWatch {
    pub(crate) management: Arc<Management>,
    pub(crate) vhost: String,
    pub(crate) refused: RefusedEvents,
}

/// Time between two queries. RabbitMQ updates its figures every five seconds.
const INTERVAL: Duration = Duration::from_secs(5);

impl QueueWatch {
    pub(crate) async fn run(self, shutdown: CancellationToken) {
        let watch = async {
            loop {
                tokio::time::sleep(INTERVAL).await;
                self.poll().await;
            }
        };
        shutdown.run_until_cancelled(watch).await;
    }

    async fn poll(&self) {
        let event_types = self.refused.with_types(|types| types.refused());
        if event_types.is_empty() {
            return;
        }
        let faults = match broker::event_queue_faults(&self.management, &self.vhost).await {
            Ok(faults) => faults,
            // Without the management API, the relay relies on its probes (`refused_types.rs`).
            Err(error) => return tracing::debug!(%error, "the queues of refused events cannot be watched"),
        };
        for event_type in event_types {
            let fault = faults.iter().find(|fault| fault.concerns(&event_type));
            if self
                .refused
                .with_types(|types| types.set_blocked(&event_type, fault.is_some(), Instant::now()))
                && let Some(fault) = fault
            {
                tracing::warn!(
                    queue = fault.queue,
                    event_type,
                    "a queue does not accept events, which wait in the outbox: it {}",
                    fault.problem
                );
            }
        }
    }
}
