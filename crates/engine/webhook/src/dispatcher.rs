//! The delivery loop of one endpoint.
//!
//! The loop runs in sessions, each of which is one subscription to the endpoint's queue. A session ends when the
//! endpoint is stopped or paused, or its circuit breaker opens or closes. Events that were not sent then return to the
//! queue, and wait there for the next session. While the circuit is open, a session sends one event, as a probe.

use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{Broker, Publisher, WebhookMessage, WebhookQueue};
use order::Lanes;
use store::monitoring::StepLog;
use store::stopped_endpoints::StoppedEndpoints;
use support::circuit::Circuit;
use support::retry::Policy;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use crate::client::{Attempt, EndpointClient};
use crate::endpoint_state::EndpointState;
use crate::metrics::WebhookMetrics;

/// Delivers the events of one endpoint: consumes its queue, posts each event, and acknowledges, retries or parks it.
/// Endpoints share no state, so that one cannot delay another. This file has the loop, and `settle_delivery.rs` handles
/// the result of each delivery.
pub(crate) struct Dispatcher {
    pub(crate) broker: Broker,
    pub(crate) client: Arc<EndpointClient>,
    /// Lanes in which events wait for their next attempt.
    pub(crate) lanes: Lanes,
    pub(crate) publisher: Publisher,
    /// Table in which the dispatcher stops its endpoint after a response with status 410.
    pub(crate) store: StoppedEndpoints,
    /// Latest state of the endpoint that was read from that table.
    pub(crate) stored_state: watch::Receiver<StoredState>,
    /// Time at which this dispatcher last stored a stop. A query that started earlier may have missed it.
    pub(crate) stopped_at: Option<Instant>,
    pub(crate) circuit: Circuit,
    /// State of the endpoint for the console.
    pub(crate) state: Arc<EndpointState>,
    pub(crate) step_log: StepLog,
    /// Time between two probes while the circuit is open.
    pub(crate) probe_interval: Duration,
    /// End of the pause that the endpoint has requested.
    pub(crate) paused_until: Option<Instant>,
    /// Earliest start of the next delivery, if the endpoint has a rate limit.
    pub(crate) next_delivery_at: Instant,
    pub(crate) metrics: WebhookMetrics,
    pub(crate) warnings: Throttle,
    pub(crate) shutdown: CancellationToken,
}

/// State of an endpoint in the database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoredState {
    /// The database has not been read yet.
    Unknown,
    Stopped,
    /// A query that started at `as_of` found no stop.
    Active {
        as_of: Instant,
    },
}

impl StoredState {
    /// Returns true if the endpoint is active according to a query that started after `stopped_at`.
    fn is_active_after(self, stopped_at: Option<Instant>) -> bool {
        matches!(self, Self::Active { as_of } if stopped_at.is_none_or(|stopped_at| as_of > stopped_at))
    }
}

/// A completed delivery.
pub(crate) struct Delivery {
    pub(crate) message: WebhookMessage,
    pub(crate) attempt: Attempt,
    pub(crate) duration: Duration,
}

/// Effect of a settled delivery on the current session.
#[derive(Clone, Copy)]
pub(crate) enum SessionFlow {
    /// Further events may be received.
    Continue,
    /// The endpoint's state has changed, so the session must end.
    End,
}

/// The reason for the end of a session, which is one subscription to the endpoint's queue.
enum SessionEnd {
    Shutdown,
    /// The endpoint was stopped or paused, or its circuit has opened or closed. The next session starts after the wait
    /// and with the prefetch that the new state requires.
    Changed,
    /// A server failed: the log message, and the error.
    Failed(&'static str, String),
}

const QUEUE_FAILURE: &str = "cannot consume the queue of an endpoint";
const SETTLE_FAILURE: &str = "cannot complete a delivery; the event is delivered again";

impl Dispatcher {
    /// Delivers events until shutdown.
    pub(crate) async fn run(mut self) {
        let mut delays = Policy::RECONNECT.delays();
        while self.wait_for_endpoint().await {
            let endpoint = self.client.endpoint();
            // The broker sends more events than are delivered concurrently, so that the next one has already arrived.
            let prefetch = if self.circuit.is_open() {
                1
            } else {
                endpoint.concurrency.saturating_mul(2)
            };

            let end = match WebhookQueue::open(&self.broker, &endpoint.name, prefetch).await {
                Ok(mut queue) => {
                    let end = self.deliver_events(&mut queue, || delays.reset()).await;
                    queue.close().await;
                    end
                }
                Err(error) => SessionEnd::Failed(QUEUE_FAILURE, error.to_string()),
            };

            match end {
                SessionEnd::Shutdown => break,
                SessionEnd::Changed => delays.reset(),
                SessionEnd::Failed(failure, error) => {
                    let delay = delays.next_delay();
                    let endpoint = &self.client.endpoint().name;
                    let retry_in_ms = delay.as_millis();
                    tracing::warn!(endpoint, error, retry_in_ms, "{failure}");

                    tokio::select! {
                        () = tokio::time::sleep(delay) => {}
                        () = self.shutdown.cancelled() => {}
                    }
                }
            }
        }

        self.publisher.close().await;
    }

    /// Waits until events may be sent to the endpoint. Returns false at shutdown.
    async fn wait_for_endpoint(&mut self) -> bool {
        loop {
            // Wait until the database shows that the endpoint is not stopped.
            let active = self
                .stored_state
                .wait_for(|state| state.is_active_after(self.stopped_at));
            tokio::select! {
                _ = active => {}
                () = self.shutdown.cancelled() => return false,
            }

            // Then wait for the end of a requested pause, and for the next probe. An operator can cut both short.
            let now = Instant::now();
            let pause = self
                .paused_until
                .map_or(Duration::ZERO, |until| until.saturating_duration_since(now));
            let wait = pause.max(self.circuit.time_until_probe(now));
            if wait.is_zero() {
                return !self.shutdown.is_cancelled();
            }

            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                () = self.state.wait_for_probe_request() => {
                    self.paused_until = None;
                    self.circuit.probe_now(Instant::now());
                }
                () = self.shutdown.cancelled() => return false,
            }
        }
    }

    /// Delivers events until the session ends. Deliveries that have started are then completed, and the other events
    /// that have arrived return to the queue. Calls `on_event` for each event.
    async fn deliver_events(&mut self, queue: &mut WebhookQueue, mut on_event: impl FnMut()) -> SessionEnd {
        let is_probe = self.circuit.is_open();
        let concurrency = if is_probe {
            1
        } else {
            self.client.endpoint().concurrency.into()
        };

        let mut stored_state = self.stored_state.clone();
        let stopped = async move {
            let _ = stored_state.wait_for(|state| *state == StoredState::Stopped).await;
        };
        tokio::pin!(stopped);

        // Each delivery is a separate task, so that none waits until another is settled.
        let mut deliveries = JoinSet::<Delivery>::new();
        let mut end = None;
        let mut has_settling_failed = false;

        while end.is_none() || !deliveries.is_empty() {
            self.state.set_in_flight(deliveries.len());
            let can_receive = end.is_none() && deliveries.len() < concurrency;

            tokio::select! {
                biased;
                Some(delivery) = deliveries.join_next(), if !deliveries.is_empty() => {
                    let delivery = delivery.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
                    if has_settling_failed && !matches!(delivery.attempt, Attempt::Delivered) {
                        // Settling an earlier delivery has failed, so publishing this event for a retry would probably
                        // fail too, and only after a timeout. The event stays unacknowledged, so the broker delivers it
                        // again.
                        continue;
                    }

                    match self.settle(queue, delivery).await {
                        Ok(SessionFlow::Continue) => {}
                        Ok(SessionFlow::End) => {
                            end.get_or_insert(SessionEnd::Changed);
                        }
                        Err(error) => {
                            has_settling_failed = true;
                            end.get_or_insert(SessionEnd::Failed(SETTLE_FAILURE, error));
                        }
                    }
                }
                () = self.shutdown.cancelled(), if end.is_none() => end = Some(SessionEnd::Shutdown),
                () = &mut stopped, if end.is_none() => end = Some(SessionEnd::Changed),
                received = receive_at(queue, self.next_delivery_at), if can_receive => match received {
                    Some(message) => {
                        on_event();
                        deliveries.spawn(self.delivery(message));
                    }
                    None => end = Some(SessionEnd::Failed(QUEUE_FAILURE, "the subscription has ended".to_owned())),
                },
            }
        }

        self.state.set_in_flight(0);
        end.unwrap_or(SessionEnd::Changed)
    }

    /// Returns the task that delivers one event, and moves the start of the next one according to the rate limit.
    fn delivery(&mut self, message: WebhookMessage) -> impl Future<Output = Delivery> + use<> {
        let client = Arc::clone(&self.client);
        let per_second = self.client.endpoint().per_second;
        if per_second > 0 {
            self.next_delivery_at = self.next_delivery_at.max(Instant::now()) + Duration::from_secs(1) / per_second;
        }

        async move {
            let started = Instant::now();
            let attempt = client.deliver(&message).await;
            Delivery {
                message,
                attempt,
                duration: started.elapsed(),
            }
        }
    }
}

/// Receives the next event at `at` or later. Until then, events stay in RabbitMQ or in the consumer's prefetch.
async fn receive_at(queue: &mut WebhookQueue, at: Instant) -> Option<WebhookMessage> {
    tokio::time::sleep_until(at.into()).await;
    queue.receive().await
}
