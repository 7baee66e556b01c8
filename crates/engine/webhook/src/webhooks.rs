//! Entry point of the role `webhooks`.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{Broker, Publisher};
use order::Lanes;
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use store::StoreError;
use store::monitoring::StepLog;
use store::stopped_endpoints::StoppedEndpoints;
use support::boxed;
use support::circuit::Circuit;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use crate::client::EndpointClient;
use crate::dispatcher::{Dispatcher, StoredState};
use crate::endpoint::Endpoint;
use crate::endpoint_state::{EndpointState, EndpointStates};
use crate::metrics::WebhookMetrics;

/// Time between two probes of an endpoint whose circuit is open. Probes do not count as attempts of their event.
const PROBE_EVERY: Duration = Duration::from_mins(1);

/// The role webhooks, which delivers events to endpoints. Each endpoint has a `Dispatcher`, and a common task reads
/// from the database which of them are stopped.
pub struct Webhooks {
    broker: Broker,
    clients: Vec<Arc<EndpointClient>>,
    lanes: Lanes,
    store: StoppedEndpoints,
    confirm_timeout: Duration,
    probe_interval: Duration,
    metrics: WebhookMetrics,
    states: EndpointStates,
    step_log: StepLog,
}

/// Time between two queries for stopped endpoints.
const STOPPED_POLL_INTERVAL: Duration = Duration::from_secs(2);

impl Webhooks {
    /// Creates the role for these endpoints. It does nothing before [`Webhooks::run`].
    pub fn new(
        broker: Broker,
        endpoints: Vec<Endpoint>,
        lanes: Lanes,
        store: StoppedEndpoints,
        confirm_timeout: Duration,
    ) -> Result<Self, String> {
        let metrics = WebhookMetrics::default();
        let clients: Vec<_> = endpoints
            .into_iter()
            .map(|endpoint| EndpointClient::new(endpoint).map(Arc::new))
            .collect::<Result<_, _>>()?;

        for client in &clients {
            metrics.init_endpoint(&client.endpoint().name);
        }
        let states = EndpointStates::of(clients.iter().map(|client| client.endpoint().name.clone()));

        Ok(Self {
            broker,
            clients,
            lanes,
            store,
            confirm_timeout,
            probe_interval: PROBE_EVERY,
            metrics,
            states,
            step_log: StepLog::default(),
        })
    }

    /// Sets the time between two attempts to reach an endpoint whose circuit breaker is open.
    #[must_use]
    pub fn with_probe_interval(self, probe_interval: Duration) -> Self {
        Self { probe_interval, ..self }
    }

    /// Sets the step log in which deliveries are recorded.
    #[must_use]
    pub fn with_step_log(self, step_log: StepLog) -> Self {
        Self { step_log, ..self }
    }

    /// Returns the metrics, which can be read while the role runs.
    #[must_use]
    pub fn metrics(&self) -> WebhookMetrics {
        self.metrics.clone()
    }

    /// Returns the states of the endpoints, which can be read while the role runs.
    #[must_use]
    pub fn states(&self) -> EndpointStates {
        self.states.clone()
    }

    /// Delivers events until shutdown, and then completes the deliveries that have started.
    #[boxed]
    pub async fn run(self, runner: Runner) {
        let mut tasks = JoinSet::new();
        let mut senders = Vec::new();
        for (client, state) in self.clients.iter().zip(self.states.endpoints.iter()) {
            let (sender, stored_state) = watch::channel(StoredState::Unknown);
            senders.push((client.endpoint().name.clone(), sender));
            tasks.spawn(
                self.dispatcher(client, state, stored_state, runner.shutdown().clone())
                    .run(),
            );
        }

        let poll = StoppedPoll {
            store: &self.store,
            metrics: &self.metrics,
            senders: &senders,
        };
        let dispatch = async {
            while let Some(result) = tasks.join_next().await {
                if let Err(error) = result
                    && let Ok(panic) = error.try_into_panic()
                {
                    // A panic of a role must end the process.
                    std::panic::resume_unwind(panic);
                }
            }
        };

        tokio::join!(runner.run(poll), dispatch);
    }

    fn dispatcher(
        &self,
        client: &Arc<EndpointClient>,
        state: &Arc<EndpointState>,
        stored_state: watch::Receiver<StoredState>,
        shutdown: CancellationToken,
    ) -> Dispatcher {
        Dispatcher {
            broker: self.broker.clone(),
            client: Arc::clone(client),
            lanes: self.lanes.clone(),
            publisher: Publisher::new(self.broker.clone(), Publisher::SHARED, self.confirm_timeout),
            store: self.store.clone(),
            stored_state,
            stopped_at: None,
            circuit: Circuit::default(),
            state: Arc::clone(state),
            step_log: self.step_log.clone(),
            probe_interval: self.probe_interval,
            paused_until: None,
            next_delivery_at: Instant::now(),
            metrics: self.metrics.clone(),
            warnings: Throttle::default(),
            shutdown,
        }
    }
}

/// Loop that reads which endpoints are stopped, and reports that to their dispatchers. While the database is down
/// nothing changes.
struct StoppedPoll<'a> {
    store: &'a StoppedEndpoints,
    metrics: &'a WebhookMetrics,
    /// Name of each endpoint, with the channel to its dispatcher.
    senders: &'a [(String, watch::Sender<StoredState>)],
}

impl Periodic for StoppedPoll<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::StoppedEndpoints, STOPPED_POLL_INTERVAL)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let as_of = Instant::now();
        let stopped = self.store.all().await?;

        let names: HashSet<&str> = stopped.iter().map(|endpoint| endpoint.name.as_str()).collect();
        for (name, sender) in self.senders {
            let is_stopped = names.contains(name.as_str());
            self.metrics.set_stopped(name, is_stopped);

            let state = if is_stopped {
                StoredState::Stopped
            } else {
                StoredState::Active { as_of }
            };
            let previous = sender.send_replace(state);
            if is_stopped && previous != StoredState::Stopped {
                tracing::warn!(endpoint = name, "an endpoint is stopped; its events wait in its queue");
            }
        }

        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot read which endpoints are stopped");
    }
}
