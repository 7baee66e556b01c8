//! Opens the order store and the timers for the roles of a process, and computes how many connections they need.

use database::{Client, Purpose};
use store::{Mode, Timers};
use watch::WatchingStore;
use worker::{PipelineSettings, SharedStore, SharedTimers};

use super::context::Context;
use crate::failure::Failure;
use crate::order_location::OrderLocation;
use crate::servers;
use crate::settings::Role;

/// The order store and the timers, with the connections through which orders are settled and timers fired.
#[derive(Clone)]
pub(super) struct Stores {
    pub(super) client: Client,
    pub(super) orders: SharedStore,
    pub(super) timers: SharedTimers,
}

/// Connections for orders that clients request over HTTP.
const REQUEST_CONNECTIONS: usize = 8;

impl Stores {
    /// Opens the stores that worker and sweep share. Returns `None` if neither runs.
    pub(super) fn of_worker(context: &mut Context<'_>) -> Result<Option<Self>, Failure> {
        let connections = worker_connections(context);
        if connections == 0 {
            return Ok(None);
        }
        let client = client(context, connections, "worker")?;
        let orders = SharedStore::new(context.store(&client, WatchingStore::for_messages));
        let timers = new_timers(context, Timers::new(client.clone()));
        Ok(Some(Self { client, orders, timers }))
    }

    /// Opens the stores of the HTTP API. They have connections of their own, so that many requests cannot take those of
    /// the worker. If the process also has the stores of a `worker`, both share one history of failures, which decides
    /// whether an order or the database is at fault.
    pub(super) fn of_api(context: &mut Context<'_>, worker: Option<&Self>) -> Result<Self, Failure> {
        // `passive` is the name of this pool in the metrics: the API settles an overdue order only when a client
        // requests it (`PassiveClose`).
        let client = client(context, REQUEST_CONNECTIONS, "passive")?;
        let (orders, timers) = (context.store(&client, WatchingStore::new), Timers::new(client.clone()));
        let (orders, timers) = match worker {
            Some(worker) => (worker.orders.through(orders), worker.timers.through(timers)),
            None => (SharedStore::new(orders), new_timers(context, timers)),
        };
        Ok(Self { client, orders, timers })
    }
}

fn new_timers(context: &Context<'_>, timers: Timers) -> SharedTimers {
    let kinds = context.settings.timers.kinds.allowed();
    SharedTimers::new(timers, kinds, context.gateways.metrics(), context.shutdown.clone())
}

/// Returns the number of connections that worker and sweep need at the same time.
fn worker_connections(context: &Context<'_>) -> usize {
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
    // The search for orders in the shop's tables runs three loops (`remote/src/search`), each with one connection.
    let search = if matches!(context.orders, OrderLocation::ShopTables(..)) {
        3
    } else {
        0
    };
    // During a watch, two loops need one connection each (`watch/src/follower.rs`): one lists the pending orders, and
    // the other reloads overdue ones.
    let watch = if context.mode() == Mode::Watching { 2 } else { 0 };
    // Besides its pipelines, the worker needs three connections: for refunds, parked messages and commands. The sweep
    // needs two: one for its rounds, and one for the queries to gateways that run at the same time.
    let needs = [(Role::Worker, pipelines + 3), (Role::Sweep, 2 + search + watch)];
    needs
        .iter()
        .filter(|(role, _)| context.runs(*role))
        .map(|(_, count)| count)
        .sum()
}

/// Returns a pool of connections for settling orders, and adds it to the metrics under `name`.
fn client(context: &mut Context<'_>, connections: usize, name: &'static str) -> Result<Client, Failure> {
    let client = servers::client(&context.settings.database, connections, Purpose::Settle)?;
    let counted = client.clone();
    context.samples.add_pool(name, move || counted.state());
    Ok(client)
}
