//! The role `api`: the connections and stores with which the HTTP API serves orders and timers.

use std::sync::Arc;

use api::{OrderService, Replica};
use database::{Purpose, SqlxPool};
use order_actions::Deadlines;
use settings::failure::Failure;
use store::money::{Refunds, Trades};
use store::orders::order_checks::OrderChecks;
use worker::{Notifications, OrderChecker, PassiveClose};

use crate::run::context::Context;
use crate::run::port::Port;
use crate::run::stores::Stores;
use crate::servers;

/// Connections for creating and changing orders, and for reading them from a replica.
const CONNECTIONS: usize = 8;

/// Prepares the role that serves orders and timers over HTTP.
pub(super) fn service(context: &mut Context<'_>, stores: &Stores, port: &Port) -> Result<OrderService, Failure> {
    let database = &context.settings.database;
    let pool = servers::pool(database, CONNECTIONS, Purpose::Clients)?;
    let sampled_pool = pool.clone();
    context.samples.add_pool("orders", move || sampled_pool.state());

    let replica = match &port.read_database {
        Some(url) => {
            let pool = SqlxPool::new(url, &database.pool(CONNECTIONS, Purpose::Replica))?;
            Some(Arc::new(Replica::new(pool)))
        }
        None => None,
    };

    let Stores { client, orders, timers } = stores.clone();
    let gateways = context.gateways.clone();
    let passive = PassiveClose::new(&orders, &gateways, context.shutdown.clone());
    let preview = Arc::new(context.orders.reader(&client));
    let checker = OrderChecker::new(&passive, &orders, &gateways, preview, OrderChecks::new(client.clone()));

    Ok(OrderService {
        deadlines: Deadlines {
            pool: pool.clone(),
            helpdesk: context.orders.helpdesk(&client),
            mode: context.mode(),
            checker: Some(checker.clone()),
        },
        decisions: stores.decisions(context, pool.clone()),
        pool,
        replica,
        passive,
        checker,
        timers,
        notifications: Notifications::new(
            gateways.clone(),
            orders,
            Trades::new(client.clone()),
            Refunds::new(client),
        ),
        gateways,
        remote_shop: context.orders.shop(),
        mode: context.mode(),
        token: port.token.clone(),
        warnings: trace::Throttle::default(),
    })
}
