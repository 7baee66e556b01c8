//! The HTTP port of a process: health, metrics, and the pages and routes of the roles `api` and `console`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use api::{Metrics, Monitoring, OrderService, Readiness, ReadinessCheck, ResponseCleanup};
use broker::BrokerProbe;
use database::{Client, Purpose, SqlxPool};
use futures_util::FutureExt as _;
use prometheus_client::registry::Registry;
use settings::Role;
use settings::failure::Failure;
use tokio_util::task::TaskTracker;

use super::context::Context;
use super::loop_metrics::LoopMetrics;
use super::metrics::RoleMetrics;
use super::paid_order_metrics::{PaidOrderCount, PaidOrderMetrics};
use super::port::Port;
use super::samples::Sampler;
use super::stores::Stores;
use super::stray_order_metrics::{StrayOrderCount, StrayOrderMetrics};
use super::tasks::Tasks;
use crate::order_location::OrderLocation;
use crate::servers;

/// The parts of a process that its port serves besides health and metrics.
pub(super) struct Pages {
    /// The role `api`.
    pub(super) orders: Option<OrderService>,
    /// The role `console`.
    pub(super) console: Option<api::Router>,
    /// Actions that operators have started in the console.
    pub(super) actions: TaskTracker,
}

/// Serves the port until shutdown. `monitoring_client` runs the health checks and the queries for metrics.
pub(super) fn serve(
    context: &Context<'_>,
    port: Port,
    pages: Pages,
    stores: Option<Stores>,
    metrics: &RoleMetrics,
    monitoring_client: Client,
    tasks: &mut Tasks,
) -> Result<(), Failure> {
    let Pages {
        orders,
        console,
        actions,
    } = pages;
    let samples = context.samples.clone();
    let shutdown = context.shutdown.clone();

    let mut registry = Registry::with_prefix("overdue");
    metrics.register(&mut registry);
    registry.register_collector(Box::new(LoopMetrics(context.runner.clone())));
    registry.register_collector(Box::new(samples.clone()));

    if context.runs(Role::Sweep) {
        tasks.repeat(StrayOrderCount {
            metrics: StrayOrderMetrics::register(&mut registry),
            client: monitoring_client.clone(),
            orders: context.orders.clone(),
        });

        let metrics = PaidOrderMetrics::register(&mut registry);
        if !context.gateways.names().is_empty() {
            tasks.repeat(PaidOrderCount {
                metrics,
                client: monitoring_client.clone(),
                orders: context.orders.clone(),
            });
        }
    }

    let health = Monitoring {
        readiness: Arc::new(readiness(context, stores, orders.as_ref(), monitoring_client.clone())),
        metrics: Arc::new(Metrics::new(registry)),
    };
    tracing::info!(address = %port.address, orders = orders.is_some(), "listening");

    tasks.repeat(Sampler {
        samples,
        pool: servers::pool(&context.settings.database, 1, Purpose::Shop)?,
        client: monitoring_client,
        management: port
            .management
            .zip(context.broker.as_ref().map(|broker| broker.vhost().to_owned())),
    });
    if let Some(orders) = &orders {
        tasks.repeat(ResponseCleanup(orders.pool.clone()));
    }

    let router = api::router(health, orders, console);
    tasks.spawn(async move {
        api::serve(port.listener, router, shutdown).await;

        actions.close();
        actions.wait().await;
        Ok(())
    });
    Ok(())
}

/// Builds the checks of `/readyz`. Each returns a reason if the process cannot settle orders, fire timers or serve
/// requests now.
fn readiness(context: &Context<'_>, stores: Option<Stores>, api: Option<&OrderService>, client: Client) -> Readiness {
    let mut checks: Vec<ReadinessCheck> = Vec::new();
    if let Some(Stores { orders, timers, .. }) = stores {
        checks.push(Box::new(move || orders.problem().map(|(reason, _)| reason)));
        checks.push(Box::new(move || timers.problem().map(|(reason, _)| reason)));
    }
    if let Some(api) = api {
        checks.push(pool_exhaustion_check(api.pool.clone()));
    }

    let is_broker_checked = context.is_broker_checked.clone();
    checks.push(Box::new(move || {
        let reason = "the broker is available again, and the roles that need it start within seconds";
        (!is_broker_checked.is_cancelled()).then(|| reason.to_owned())
    }));

    let probe = context
        .broker
        .clone()
        .map(|broker| BrokerProbe::new(broker, context.topology.clone()));
    let mut readiness = Readiness::new(client, probe, checks);

    if context.settles()
        && let OrderLocation::ShopTables(shop, ..) = &context.orders
    {
        let shop = Arc::clone(shop);
        let check = move || {
            let shop = Arc::clone(&shop);
            async move { shop.ready().await.err().map(|error| error.to_string()) }.boxed()
        };
        readiness = readiness.with_server("shop's database", Box::new(check));
    }
    readiness
}

/// Reports a pool that is exhausted at two checks in a row: a single one may see a burst of requests.
fn pool_exhaustion_check(pool: SqlxPool) -> ReadinessCheck {
    let before = AtomicBool::new(false);
    Box::new(move || {
        let is_exhausted = pool.state().is_exhausted();
        let was_exhausted = before.swap(is_exhausted, Ordering::Relaxed);

        (is_exhausted && was_exhausted)
            .then(|| "all connections for requests are in use, and requests wait for them".to_owned())
    })
}
