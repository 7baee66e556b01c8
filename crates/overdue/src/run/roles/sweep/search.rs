//! Tasks with which the leader of the sweep finds orders. Each runs only if the deployment needs it:
//!
//! - `OrderSearch` finds new orders in the shop's tables.
//! - `UpcomingOrders` finds orders in the shop's service that need a reminder soon.
//! - `Follower` reads the shop's orders during a watch, and arms the pending ones when a watch starts or ends.
//! - `held_orders::report` logs the orders that are on hold.

use std::sync::Arc;
use std::time::Duration;

use database::Client;
use futures_util::future::OptionFuture;
use remote::{OrderSearch, UpcomingOrders};
use store::{Mode, WatchLog};
use watch::{Follower, OrderDiscovery};
use worker::WorkerMetrics;

use super::held_orders;
use crate::order_location::OrderLocation;

/// Interval between attempts to read the mode. Errors are not logged, because the sweep reports them itself.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// Runs the searches that this deployment needs. `metrics` show whether this process leads the sweep.
/// `remind_before` is the time of the first reminder.
pub(super) async fn run(
    orders: OrderLocation,
    client: Client,
    metrics: WorkerMetrics,
    mode: Mode,
    remind_before: Option<Duration>,
) {
    // `period` is the current or last watch, or `None` if the deployment has never watched.
    let period = loop {
        match store::watch_period(&client).await {
            Ok(period) => break period,
            Err(_) => tokio::time::sleep(RETRY_EVERY).await,
        }
    };

    if period.as_ref().map_or(Mode::Closing, |period| period.mode()) != mode {
        // The deployment has changed its mode, so `ProcessMode::follow` is about to stop the roles.
        return;
    }

    let is_leader = move || metrics.sweep_leader.get() == 1;
    let search = match &orders {
        OrderLocation::ShopTables(database, _) => {
            Some(OrderSearch::new(Arc::clone(database), &client, is_leader.clone()))
        }
        OrderLocation::Database | OrderLocation::ShopService(_) => None,
    };

    let upcoming = match (&orders, mode, remind_before) {
        (OrderLocation::ShopService(service), Mode::Closing, Some(time)) => Some(Box::pin(
            UpcomingOrders::new(Arc::clone(service), &client, time).run(is_leader.clone()),
        )),
        _ => None,
    };

    let is_closing_remote_orders = mode == Mode::Closing && orders.registered().is_remote();
    let on_hold = is_closing_remote_orders.then(|| Box::pin(held_orders::report(&client, is_leader.clone())));

    let discovery = if search.is_some() {
        OrderDiscovery::Search
    } else {
        OrderDiscovery::Follower
    };
    let follower = Follower::new(orders.reader(&client), discovery, is_leader);

    let search = search.map(|search| match &period {
        Some(period) if mode == Mode::Watching => search
            .watching(WatchLog::new(client.clone()), period.first_deadline())
            .run(),
        _ => search.run(),
    });
    let following = period.map(|period| Box::pin(follower.run(period)));

    // Each task is `None` if this deployment does not need it.
    tokio::join!(
        OptionFuture::from(search),
        OptionFuture::from(following),
        OptionFuture::from(upcoming),
        OptionFuture::from(on_hold)
    );
}
