//! The HTTP port of a process: health, metrics, and the pages and routes of the roles `api` and `console`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use api::{Metrics, Monitoring, OrderService, Readiness, ReadinessCheck};
use broker::BrokerProbe;
use database::{Client, Purpose, SqlxPool};
use futures_util::FutureExt as _;
use futures_util::future::OptionFuture;
use prometheus_client::registry::Registry;
use tokio_util::task::TaskTracker;

use super::context::Context;
use super::metrics::RoleMetrics;
use super::paid_order_metrics::PaidOrderMetrics;
use super::port::Port;
use super::samples::Sampler;
use super::stores::Stores;
use crate::failure::Failure;
use crate::order_location::OrderLocation;
use crate::servers;
use crate::settings::Role;

/// The parts of a process that its port serves besides health and metrics.
pub(super) struct Pages {
    /// The role `api`.
    pub(super) orders: Option<OrderService>,
    /// The role `console`.
    pub(super) console: Option<api::Router>,
    /// Actions that operators have started in the console.
    pub(super) actions: TaskTracker,
}

/// Returns a future that serves the port until the process is to stop. `vitals` has the connections for health checks
/// and for the metrics that are queried from the database.
pub(super) fn serve(
    context: &Context<'_>,
    port: Port,
    pages: Pages,
    stores: Option<Stores>,
    metrics: &RoleMetrics,
    vitals: Client,
) -> Result<impl Future<Output = ()> + Send + 'static, Failure> {
    let Pages {
        orders,
        console,
        actions,
    } = pages;
    let (samples, shutdown) = (context.samples.clone(), context.shutdown.clone());
    let mut registry = Registry::with_prefix("overdue");
    metrics.register(&mut registry);
    registry.register_collector(Box::new(samples.clone()));

    let paid_orders = context
        .runs(Role::Sweep)
        .then(|| PaidOrderMetrics::register(&mut registry));
    let paid_orders = paid_orders.filter(|_| !context.gateways.names().is_empty());
    let counting = paid_orders.map(|metrics| metrics.run(vitals.clone(), context.orders.clone()).boxed());

    let probe = context
        .broker
        .clone()
        .map(|broker| BrokerProbe::new(broker, context.topology.clone()));
    let mut checks = readiness_checks(stores, orders.as_ref());
    let is_broker_checked = context.is_broker_checked.clone();
    checks.push(Box::new(move || {
        let waits = "the broker is available again, and the roles that need it begin within seconds";
        (!is_broker_checked.is_cancelled()).then(|| waits.to_owned())
    }));
    let mut readiness = Readiness::of(vitals.clone(), probe, checks);
    if let (true, OrderLocation::ShopTables(shop, _)) = (context.settles(), &context.orders) {
        let shop = Arc::clone(shop);
        let check = move || {
            let shop = Arc::clone(&shop);
            async move { shop.ready().await.err().map(|error| error.to_string()) }.boxed()
        };
        readiness = readiness.with_server("shop's database", Box::new(check));
    }
    let health = Monitoring {
        readiness: Arc::new(readiness),
        metrics: Arc::new(Metrics::new(registry)),
    };
    tracing::info!(address = %port.address, orders = orders.is_some(), "listening");
    let sampler = Sampler {
        pool: servers::pool(&context.settings.database, 1, Purpose::Shop)?,
        client: vitals,
        management: port
            .management
            .zip(context.broker.as_ref().map(|broker| broker.vhost().to_owned())),
    };
    let tidying = orders
        .as_ref()
        .map(|orders| api::delete_old_responses(orders.pool.clone(), shutdown.clone()));
    let router = api::router(health, orders, console);
    Ok(async move {
        let (counting, tidying) = (OptionFuture::from(counting), OptionFuture::from(tidying));

        // The samplers and the deletion of old API responses run beside the server, and are dropped when it ends. The
        // second branch never completes, because the sampler runs for ever.
        tokio::select! {
            () = api::serve(port.listener, router, shutdown) => {}
            _ = async { tokio::join!(sampler.run(samples), counting, tidying) } => {}
        }
        actions.close();
        actions.wait().await;
    })
}

/// Returns the checks of `/readyz`. Each returns a reason if the process cannot settle orders, fire timers or serve
/// requests now.
fn readiness_checks(stores: Option<Stores>, orders: Option<&OrderService>) -> Vec<ReadinessCheck> {
    let mut checks: Vec<ReadinessCheck> = Vec::new();
    if let Some(Stores { orders, timers, .. }) = stores {
        checks.push(Box::new(move || Some(orders.problem()?.0)));
        checks.push(Box::new(move || Some(timers.problem()?.0)));
    }
    checks.extend(orders.map(|orders| exhausted(orders.pool.clone())));
    checks
}

/// Reports a pool that is exhausted at two checks in a row: a single one may see a burst of requests.
fn exhausted(pool: SqlxPool) -> ReadinessCheck {
    let before = AtomicBool::new(false);
    Box::new(move || {
        let is_exhausted = pool.state().is_exhausted();
        let was_exhausted = before.swap(is_exhausted, Ordering::Relaxed);
        (is_exhausted && was_exhausted)
            .then(|| "all connections for requests are in use, and requests wait for them".to_owned())
    })
}
