//! Runs Overdue's roles in the test's process, where a test can pass in fakes and read metrics directly.

use std::sync::Arc;
use std::time::Duration;

use database::{Purpose, SqlxPool};
use periodic::Runner;
use relay::{Relay, RelayMetrics, RelaySettings};
use store::money::{Refunds, Trades};
use store::orders::{DirectClose, OrderStore, PostgresStore};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use worker::timers::Timers;
use worker::{
    Gateways, Notifications, OutcomeKind, PipelineSettings, Refunder, SharedStore, SharedTimers, Worker, WorkerMetrics,
};

use super::World;
use crate::WorkerCounters;

/// Handle of a relay or worker that runs in the test's process.
pub struct Roles {
    shutdown: CancellationToken,
    task: JoinHandle<()>,
    worker: Option<WorkerMetrics>,
    relay: Option<RelayMetrics>,
}

impl World {
    /// Starts a relay with the default settings.
    #[must_use]
    pub fn start_relay(&self) -> Roles {
        self.start_relay_with(RelaySettings::default())
    }

    /// Starts a relay with these settings. The confirm timeout is capped at five seconds.
    #[must_use]
    pub fn start_relay_with(&self, settings: RelaySettings) -> Roles {
        let settings = RelaySettings {
            response_timeout: self.response_timeout,
            confirm_timeout: settings.confirm_timeout.min(Duration::from_secs(5)),
            ..settings
        };
        let pool = SqlxPool::new(&self.url(), &self.pool_settings(Relay::CONNECTIONS, Purpose::Relay)).expect("a pool");
        let relay = Relay::new(pool, self.broker(), self.lanes.clone(), settings);

        let shutdown = CancellationToken::new();
        let metrics = relay.metrics();
        let task = tokio::spawn(relay.run(Runner::new(shutdown.clone())));

        Roles {
            shutdown,
            task,
            worker: None,
            relay: Some(metrics),
        }
    }

    /// Starts a worker with the default settings (two pipelines) and no gateways.
    #[must_use]
    pub fn start_worker(&self) -> Roles {
        self.start_worker_with(PipelineSettings::default())
    }

    /// Starts a worker with these settings and no gateways.
    #[must_use]
    pub fn start_worker_with(&self, settings: PipelineSettings) -> Roles {
        let store = PostgresStore::new(self.client(8, Purpose::Settle));
        self.start_worker_with_store(Arc::new(store), Gateways::none(), settings)
    }

    /// Starts a worker that queries these gateways. Its closes have a generous time limit, because one that times out
    /// on a busy machine would repeat gateway calls, or lose its place ahead of the gateway queue.
    #[must_use]
    pub fn start_worker_with_gateways(&self, gateways: Gateways, settings: PipelineSettings) -> Roles {
        self.start_worker_with_store(self.store(), gateways, settings)
    }

    /// Starts a worker, with a refunder, that settles orders in this store.
    #[must_use]
    pub fn start_worker_with_store(
        &self,
        store: Arc<dyn OrderStore>,
        gateways: Gateways,
        settings: PipelineSettings,
    ) -> Roles {
        let client = self.client(4, Purpose::Settle);
        let store = SharedStore::new(store);
        let refunder = Refunder::new(Refunds::new(client.clone()), store.clone(), gateways.clone());

        let shutdown = CancellationToken::new();
        let timers = SharedTimers::new(Timers::new(client), None, gateways.metrics(), shutdown.clone());
        let metrics = gateways.metrics();
        let worker = Worker::new(self.broker(), store, timers, self.lanes.clone(), gateways, settings);

        let stop = shutdown.clone();
        let task = tokio::spawn(async move {
            let (result, ()) = tokio::join!(worker.run(stop.clone()), refunder.run(Runner::new(stop)));
            result.expect("no pipeline panics");
        });

        Roles {
            shutdown,
            task,
            worker: Some(metrics),
            relay: None,
        }
    }

    /// Returns the PostgreSQL order store that a worker would use.
    #[must_use]
    pub fn store(&self) -> Arc<dyn OrderStore> {
        self.postgres_store()
    }

    /// Returns the fast path of [`World::store`].
    #[must_use]
    pub fn direct_close(&self) -> Arc<dyn DirectClose> {
        self.postgres_store()
    }

    fn postgres_store(&self) -> Arc<PostgresStore> {
        // The time limit is generous because a test, unlike a worker, does not retry a call that times out.
        Arc::new(PostgresStore::with_time_limit(
            self.client(8, Purpose::Settle),
            self.statement_timeout,
        ))
    }

    /// Returns a store that waits for locked rows, for tests that force a race. Other stores give up within a second,
    /// so that a test on a busy machine may never see them wait. This one has a single connection.
    pub async fn patient_store(&self) -> Arc<dyn OrderStore> {
        let client = self.client(1, Purpose::Settle);
        client.execute("set lock_timeout = 0", &[]).await.expect("a session");
        Arc::new(PostgresStore::with_time_limit(client, self.statement_timeout))
    }

    /// Starts a worker with a [`World::patient_store`].
    pub async fn start_patient_worker(&self, gateways: Gateways) -> Roles {
        self.start_worker_with_store(self.patient_store().await, gateways, PipelineSettings::default())
    }

    /// Returns a handler for the payment notifications of these gateways.
    #[must_use]
    pub fn notifications(&self, gateways: &Gateways) -> Notifications {
        self.notifications_with_store(self.store(), gateways)
    }

    /// Returns a handler that records payments in this store.
    #[must_use]
    pub fn notifications_with_store(&self, store: Arc<dyn OrderStore>, gateways: &Gateways) -> Notifications {
        let client = self.client(8, Purpose::Settle);
        let store = SharedStore::new(store);

        Notifications::new(
            gateways.clone(),
            store,
            Trades::new(client.clone()),
            Refunds::new(client),
        )
    }
}

impl Roles {
    /// Returns a snapshot of the worker's metrics.
    ///
    /// # Panics
    /// If there is no worker among the roles.
    #[must_use]
    pub fn counters(&self) -> WorkerCounters {
        WorkerCounters::from_metrics(self.worker.as_ref().expect("a worker"))
    }

    /// Returns the number of timers with this outcome.
    ///
    /// # Panics
    /// If there is no worker among the roles.
    #[must_use]
    pub fn timers(&self, kind: OutcomeKind) -> u64 {
        self.worker.as_ref().expect("a worker").timers(kind)
    }

    /// Returns the number of orders that the relay has published.
    ///
    /// # Panics
    /// If there is no relay among the roles.
    #[must_use]
    pub fn published_orders(&self) -> u64 {
        self.relay.as_ref().expect("a relay").orders.get()
    }

    /// Returns the number of the relay's failures.
    #[must_use]
    pub fn failures(&self) -> u64 {
        self.relay.as_ref().expect("a relay").failures.get()
    }

    /// Aborts the task without a graceful shutdown. Its consumers may linger, so kill a process instead to test
    /// redelivery after a crash.
    pub async fn crash(self) {
        self.task.abort();
        let _ = self.task.await;
    }

    /// Shuts the roles down gracefully, and waits until they have stopped.
    ///
    /// # Panics
    /// If a role panicked.
    pub async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.expect("the role ends without a panic");
    }
}
