//! The role `console`: the pages for operators, and the checks that they can run there.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use broker::Topology;
use console::{Access, CheckRunner};
use database::{Client, Purpose};
use order_actions::{Deadlines, Decisions};
use settings::failure::Failure;
use store::check::AUDIT_GRACE;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use worker::OrderChecker;

use crate::diagnosis::{self, BrokerCheck, Scope};
use crate::gateways::{gateways, registered_gateways};
use crate::order_location::OrderLocation;
use crate::run::context::Context;
use crate::servers;
use crate::watch_report::{self, Extent};

/// Connections of the console per database driver.
const CONNECTIONS: usize = 2;

/// Time allowed for a statement of the console: an operator waits for the page.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Prepares the role that serves the console. `orders` settles single orders, and exists only if the process also has
/// the role `api`. `actions` tracks the tasks that operators start, for which the process waits before it ends.
pub(super) fn pages(
    context: &Context<'_>,
    (access, topology): (Access, Topology),
    orders: Option<&api::OrderService>,
    actions: TaskTracker,
) -> Result<api::Router, Failure> {
    let settings = context.settings;

    // If no role of this process uses the broker, the console still gets a client for it, to show the queues. The
    // client is not tested here, so that the console also starts while the broker is down.
    let broker = match context.broker.clone() {
        None if settings.broker.is_set() => Some(servers::unprobed_broker(&settings.broker, "console")?),
        broker => broker,
    };

    let database = settings.database.within(STATEMENT_TIMEOUT);
    let management = context
        .http
        .management
        .management()?
        .zip(broker.as_ref().map(|broker| broker.vhost().to_owned()));
    let scope = Scope::of(settings, context.lane_settings, &context.http.management);
    let client = servers::client(&database, CONNECTIONS, Purpose::Shop)?;
    let deadlines = Deadlines {
        pool: servers::pool(&database, CONNECTIONS, Purpose::Shop)?,
        helpdesk: context.orders.helpdesk(&client),
        mode: context.mode(),
        checker: orders.map(|orders| orders.checker.clone()),
    };

    let decisions = match orders {
        Some(orders) => Decisions {
            pool: deadlines.pool.clone(),
            ..orders.decisions.clone()
        },
        None => Decisions::for_workers(deadlines.pool.clone(), client.clone(), context.orders.shop().is_some()),
    };

    // The console also starts with unusable settings of a gateway, and its page Doctor reports them.
    let has_gateways = gateways(&settings.gateways).is_ok_and(|gateways| !gateways.is_empty());
    let checks = Checks {
        scope,
        orders: context.orders.clone(),
        client: client.clone(),
    };

    Ok(console::router(console::Context {
        helpdesk: deadlines.helpdesk.clone(),
        orders: context.orders.order_source(&client),
        client,
        pool: deadlines.pool.clone(),
        confirm_timeout: settings.broker.confirm_timeout(),
        broker,
        topology,
        management,
        has_gateways,
        deadlines,
        decisions,
        shop: context.orders.shop(),
        service: context.orders.service(),
        lanes: context.lanes.clone(),
        checks: Arc::new(checks),
        access,
        tasks: actions,
        shutdown: context.shutdown.clone(),
    }))
}

/// Runs checks for the console, with the settings of this process.
struct Checks {
    scope: Scope,
    orders: OrderLocation,
    client: Client,
}

#[async_trait]
impl CheckRunner for Checks {
    async fn doctor(&self) -> Result<String, String> {
        let report = diagnosis::examine(&self.scope, BrokerCheck::IfConfigured)
            .await
            .map_err(|failure| failure.to_string())?;
        serde_json::to_string(&report).map_err(|error| error.to_string())
    }

    async fn audit(&self) -> Result<String, String> {
        let client = servers::single_client(&self.scope.database).map_err(|failure| failure.to_string())?;
        let audit = store::check::audit(&client, AUDIT_GRACE)
            .await
            .map_err(|error| error.to_string())?;
        serde_json::to_string(&audit).map_err(|error| error.to_string())
    }

    async fn watch(&self) -> Result<Option<dry_run::Report>, String> {
        watch_report::make(&self.scope, Extent::default())
            .await
            .map_err(|failure| failure.to_string())
    }

    /// Builds the clients for each check, so that they follow the registered accounts without a loop.
    async fn order_checker(&self) -> Result<OrderChecker, String> {
        let gateways = registered_gateways(&self.scope.gateways, &self.client).await;
        let gateways = gateways.map_err(|failure| failure.to_string())?;

        let checker = self.orders.checker(&self.client, &gateways, CancellationToken::new());
        Ok(checker.without_settling())
    }
}
