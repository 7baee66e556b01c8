use std::collections::BTreeMap;
use std::sync::Arc;

use broker::{Broker, Management, Publisher, SeparatePublisher};
use database::SqlxPool;
use futures_util::future::{OptionFuture, join5};
use order::Lanes;
use periodic::Runner;
use support::boxed;

use crate::event_sender::EventSender;
use crate::forwarder::{Forwarder, Sender};
use crate::outbox::Outbox;
use crate::parker::Parker;
use crate::queue_watch::QueueWatch;
use crate::rejected::RejectedEvents;
use crate::row_kind::RowKind;
use crate::timeout_sender::TimeoutSender;
use crate::trail::TrailLimit;
use crate::{RelayMetrics, RelaySettings};

/// Sends the outbox to RabbitMQ: claims rows, publishes their messages, waits for the confirms and deletes the rows.
/// Several relays may run at the same time.
///
/// If a relay dies between confirm and delete, its claim expires and another relay sends the same rows again. Consumers
/// tolerate the duplicates.
pub struct Relay {
    pool: SqlxPool,
    broker: Broker,
    lanes: Lanes,
    settings: RelaySettings,
    metrics: RelayMetrics,
    trail: TrailLimit,
    management: Option<Arc<Management>>,
}

impl Relay {
    /// Number of database connections that a relay uses: one for timeouts, one for events, and two that it opens only
    /// for events that a queue does not accept, and for rows that cannot be sent.
    pub const CONNECTIONS: usize = 4;

    /// Creates a relay. It does nothing until [`Relay::run`] is called.
    #[must_use]
    pub fn new(pool: SqlxPool, broker: Broker, lanes: Lanes, settings: RelaySettings) -> Self {
        Self {
            pool,
            broker,
            lanes,
            settings,
            metrics: RelayMetrics::default(),
            trail: TrailLimit::default(),
            management: None,
        }
    }

    /// Uses RabbitMQ's management API to find out when a queue accepts events again, and to send them past a queue that
    /// does not respond.
    #[must_use]
    pub fn with_management(self, management: Option<Management>) -> Self {
        Self {
            management: management.map(Arc::new),
            ..self
        }
    }

    /// Returns the relay's counters, which may be read while it runs.
    #[must_use]
    pub fn metrics(&self) -> RelayMetrics {
        self.metrics.clone()
    }

    /// Runs the relay until shutdown, then finishes the batches in flight. While the database or the broker is down,
    /// it retries with backoff.
    #[boxed]
    pub async fn run(self, runner: Runner) {
        let (parking, parker) = Parker::new(self.pool.clone(), self.settings.response_timeout);
        let rejected = RejectedEvents::default();

        let run_forwarder = |kind, sender| {
            let outbox = Outbox::new(
                kind,
                self.lanes.clone(),
                self.settings.clone(),
                parking.clone(),
                rejected.clone(),
                self.trail.clone(),
            );
            let forwarder = Forwarder::new(
                outbox,
                sender,
                self.settings.confirm_timeout,
                self.pool.clone(),
                self.metrics.clone(),
            );
            forwarder.run(&runner)
        };

        let queue_watch = self.management.clone().map(|management| QueueWatch {
            management,
            vhost: self.broker.vhost().to_owned(),
            rejected: rejected.clone(),
        });

        join5(
            run_forwarder(RowKind::Timeouts, self.timeout_sender()),
            run_forwarder(RowKind::Events, self.event_sender()),
            run_forwarder(RowKind::RejectedEvents, self.rejected_event_sender(&rejected)),
            parker.run(runner.shutdown().clone()),
            OptionFuture::from(queue_watch.map(|watch| runner.run(watch))),
        )
        .await;
    }

    fn timeout_sender(&self) -> Sender {
        let shared = Publisher::new(self.broker.clone(), Publisher::SHARED, self.settings.confirm_timeout);
        let per_lane = SeparatePublisher::new(self.broker.clone(), "lanes");
        let sender = TimeoutSender::new(shared, per_lane, self.settings.confirm_timeout);

        Sender::Timeouts(Box::new(sender))
    }

    fn event_sender(&self) -> Sender {
        let publisher = Publisher::new(self.broker.clone(), "events", self.settings.confirm_timeout);
        Sender::Events(Box::new(publisher))
    }

    fn rejected_event_sender(&self, rejected: &RejectedEvents) -> Sender {
        Sender::RejectedEvents(Box::new(EventSender {
            publisher: SeparatePublisher::new(self.broker.clone(), "rejected events"),
            management: self.management.clone(),
            vhost: self.broker.vhost().to_owned(),
            rejected: rejected.clone(),
            may_send_directly: true,
            unresponsive_queues: BTreeMap::new(),
        }))
    }
}
