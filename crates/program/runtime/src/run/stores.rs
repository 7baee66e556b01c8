//! Opens the order store and the timers for the roles of a process, and computes how many connections they need.

use database::{Client, Purpose, SqlxPool};
use dry_run::WatchingStore;
use order_actions::Decisions;
use settings::Role;
use settings::failure::Failure;
use store::mode::Mode;
use store::money::Refunds;
use worker::timers::Timers;
use worker::{MoneyGate, PipelineSettings, SharedStore, SharedTimers};

use super::context::Context;
use crate::order_location::OrderLocation;
use crate::servers;

/// The order store and the timers, with the connections through which orders are settled and timers fired.
#[derive(Clone)]
pub(super) struct Stores {
    pub(super) client: Client,
    pub(super) orders: SharedStore,
    pub(super) timers: SharedTimers,
}

/// Connections for orders that clients request over HTTP.
const REQUEST_CONNECTIONS: usize = 8;

/// Connections of a worker in addition to its pipelines: for refunds, parked messages and commands.
const WORKER_CONNECTIONS: usize = 3;

/// Connections of the sweep: one for its rounds, and one for the gateway queries that run concurrently.
const SWEEP_CONNECTIONS: usize = 2;

/// Connections of the search for orders in the shop's tables: one per loop in `shop-orders/src/search`.
const SEARCH_CONNECTIONS: usize = 3;

/// Connections of [`dry_run::Follower`]: one lists the pending orders, and the other reloads overdue ones.
const WATCH_CONNECTIONS: usize = 2;

impl Stores {
    /// Opens the stores that worker and sweep share. Returns `None` if neither runs.
    pub(super) fn of_worker(context: &mut Context<'_>) -> Result<Option<Self>, Failure> {
        let connections = worker_connections(context) + sweep_connections(context);
        if connections == 0 {
            return Ok(None);
        }

        let client = client(context, connections, "worker")?;
        let orders = SharedStore::new(context.store(&client, WatchingStore::for_messages));
        let timers = new_timers(context, Timers::new(client.clone()));
        Ok(Some(Self { client, orders, timers }))
    }

    /// Opens the stores of the HTTP API. They have dedicated connections, so that many requests cannot take those of
    /// the worker. If the process also has the stores of a `worker`, both share one history of failures, which decides
    /// whether an order or the database is at fault.
    pub(super) fn of_api(context: &mut Context<'_>, worker: Option<&Self>) -> Result<Self, Failure> {
        // `passive` is the name of this pool in the metrics: the API settles an overdue order only when a client
        // requests it (`PassiveClose`).
        let client = client(context, REQUEST_CONNECTIONS, "passive")?;

        let orders = match context.mode() {
            Mode::Watching => context.store(&client, WatchingStore::new),
            Mode::Closing => context.orders.store_for_requests(&client),
        };
        let timers = Timers::new(client.clone());
        let (orders, timers) = match worker {
            Some(worker) => (worker.orders.with_store(orders), worker.timers.with_timers(timers)),
            None => (SharedStore::new(orders), new_timers(context, timers)),
        };

        Ok(Self { client, orders, timers })
    }

    /// Returns the access with which this process applies the decisions of operators.
    pub(super) fn decisions(&self, context: &Context<'_>, pool: SqlxPool) -> Decisions {
        let refunds = Refunds::new(self.client.clone());

        Decisions {
            pool,
            client: self.client.clone(),
            gate: MoneyGate::new(refunds, self.orders_without_message(context), context.gateways.clone()),
            has_remote_orders: context.orders.shop().is_some(),
        }
    }

    /// Returns the order store for work that no message causes. During a dry run, `orders` would record each loaded
    /// order as having a timeout.
    pub(super) fn orders_without_message(&self, context: &Context<'_>) -> SharedStore {
        match context.mode() {
            Mode::Watching => self.orders.with_store(context.store(&self.client, WatchingStore::new)),
            Mode::Closing => self.orders.clone(),
        }
    }
}

fn new_timers(context: &Context<'_>, timers: Timers) -> SharedTimers {
    let kinds = context.settings.timers.kinds.allowed();
    SharedTimers::new(timers, kinds, context.gateways.metrics(), context.shutdown.clone())
}

fn worker_connections(context: &Context<'_>) -> usize {
    if !context.runs(Role::Worker) {
        return 0;
    }

    let PipelineSettings {
        pipelines,
        gateway_pipelines,
        timer_pipelines,
        ..
    } = context.settings.pipelines();

    // Each shard has at least one pipeline of each kind, and one more for foreign publishers.
    let shards = context.lanes.shards().count();
    let pipelines: usize = [pipelines, gateway_pipelines, timer_pipelines]
        .map(|count| count.max(shards) + shards)
        .iter()
        .sum();

    pipelines + WORKER_CONNECTIONS
}

fn sweep_connections(context: &Context<'_>) -> usize {
    if !context.runs(Role::Sweep) {
        return 0;
    }

    let mut connections = SWEEP_CONNECTIONS;
    if matches!(context.orders, OrderLocation::ShopTables(..)) {
        connections += SEARCH_CONNECTIONS;
    }
    if context.mode() == Mode::Watching {
        connections += WATCH_CONNECTIONS;
    }
    if context.reconciles() {
        connections += 1;
    }
    connections
}

/// Returns a pool of connections for settling orders, and adds it to the metrics under `name`.
fn client(context: &mut Context<'_>, connections: usize, name: &'static str) -> Result<Client, Failure> {
    let client = servers::client(&context.settings.database, connections, Purpose::Settle)?;

    let sampled_client = client.clone();
    context.samples.add_pool(name, move || sampled_client.state());
    Ok(client)
}
