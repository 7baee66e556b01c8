use std::collections::BTreeMap;
use std::sync::Arc;

use broker::{Broker, Management, Publisher, SeparatePublisher};
use database::SqlxPool;
use futures_util::future::{OptionFuture, join5};
use order::Lanes;
use tokio_util::sync::CancellationToken;

use crate::event_sender::EventSender;
use crate::forwarder::{Forwarder, Sender};
use crate::outbox::Outbox;
use crate::parker::Parker;
use crate::queue_watch::QueueWatch;
use crate::refused_events::RefusedEvents;
use crate::row_kind::RowKind;
use crate::timeout_sender::TimeoutSender;
use crate::trail::TrailLimit;
use crate::{RelayMetrics, RelaySettings};

/// Process part that sends the outbox to RabbitMQ: it claims rows, publishes their messages, waits for the confirms and
/// deletes the rows. Several relays may run at the same time.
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
        let (metrics, trail) = (RelayMetrics::default(), TrailLimit::default());
        Self {
            pool,
            broker,
            lanes,
            settings,
            metrics,
            trail,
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

    /// Runs the relay until `shutdown`, then finishes the messages on their way. While the database or the broker is
    /// down, it retries with back-off.
    pub async fn run(self, shutdown: CancellationToken) {
        let (parking, parker) = Parker::new(self.pool.clone(), self.settings.answer_timeout);
        let refused = RefusedEvents::default();
        let vhost = self.broker.vhost().to_owned();
        let watch = self.management.clone().map(|management| {
            let (vhost, refused) = (vhost.clone(), refused.clone());
            QueueWatch {
                management,
                vhost,
                refused,
            }
            .run(shutdown.clone())
        });
        let publisher = |purpose| Publisher::new(self.broker.clone(), purpose, self.settings.confirm_timeout);
        let separate = |purpose| SeparatePublisher::new(self.broker.clone(), purpose);
        let timeouts = TimeoutSender::new(
            publisher(Publisher::SHARED),
            separate("lanes"),
            self.settings.confirm_timeout,
        );
        let refused_events = EventSender {
            publisher: separate("refused events"),
            management: self.management.clone(),
            vhost,
            refused: refused.clone(),
            may_send_directly: true,
            silent_queues: BTreeMap::new(),
        };
        let forward = |kind, sender| {
            let (lanes, settings) = (self.lanes.clone(), self.settings.clone());
            let outbox = Outbox::new(
                kind,
                lanes,
                settings,
                parking.clone(),
                refused.clone(),
                self.trail.clone(),
            );
            let (confirm_timeout, pool) = (self.settings.confirm_timeout, self.pool.clone());
            Forwarder::new(outbox, sender, confirm_timeout, pool, self.metrics.clone()).run(shutdown.clone())
        };
        join5(
            forward(RowKind::Timeouts, Sender::Timeouts(Box::new(timeouts))),
            forward(RowKind::Events, Sender::Events(Box::new(publisher("events")))),
            forward(RowKind::RefusedEvents, Sender::RefusedEvents(Box::new(refused_events))),
            parker.run(shutdown.clone()),
            OptionFuture::from(watch),
        )
        .await;
    }
}
