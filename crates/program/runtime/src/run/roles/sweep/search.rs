//! Tasks with which the leader of the sweep finds orders. Each runs only if the deployment needs it:
//!
//! - `OrderSearch` finds new orders in the shop's tables.
//! - `UpcomingOrders` finds orders in the shop's service that need a reminder soon.
//! - `Follower` reads the shop's orders during a dry run, and arms the pending ones when a dry run starts or ends.
//! - `HeldOrders` logs the orders that are on hold.

use std::sync::Arc;
use std::time::Duration;

use database::Client;
use dry_run::{Follower, OrderDiscovery};
use futures_util::future::OptionFuture;
use periodic::Runner;
use shop_orders::{OrderSearch, UpcomingOrders};
use store::mode::Mode;
use store::watch::WatchLog;

use super::held_orders::HeldOrders;
use crate::order_location::OrderLocation;

/// Interval between attempts to read the mode. Errors are not logged, because the sweep reports them itself.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// Runs the searches that this deployment needs. `remind_before` is the time of the first reminder.
pub(super) async fn run(
    orders: OrderLocation,
    client: Client,
    runner: Runner,
    mode: Mode,
    remind_before: Option<Duration>,
) {
    // `period` is the current or last dry run, or `None` if the deployment has never watched.
    let period = loop {
        match store::mode::watch_period(&client).await {
            Ok(period) => break period,
            Err(_) => tokio::time::sleep(RETRY_EVERY).await,
        }
    };

    if period.as_ref().map_or(Mode::Closing, |period| period.mode()) != mode {
        // The deployment has changed its mode, so `ProcessMode::follow` is about to stop the roles.
        return;
    }

    let search = match &orders {
        OrderLocation::ShopTables(database, ..) => Some(OrderSearch::new(Arc::clone(database), &client)),
        OrderLocation::Database | OrderLocation::ShopService(_) => None,
    };

    let upcoming = match (&orders, mode, remind_before) {
        (OrderLocation::ShopService(service), Mode::Closing, Some(time)) => {
            Some(runner.run(UpcomingOrders::new(Arc::clone(service), &client, time)))
        }
        _ => None,
    };

    let is_closing_remote_orders = mode == Mode::Closing && orders.registered().is_remote();
    let on_hold = is_closing_remote_orders.then(|| runner.run(HeldOrders::new(client.clone())));

    let discovery = if search.is_some() {
        OrderDiscovery::Search
    } else {
        OrderDiscovery::Follower
    };
    let follower = Follower::new(orders.reader(&client), discovery);

    let search = search.map(|search| match &period {
        Some(period) if mode == Mode::Watching => search
            .watching(WatchLog::new(client.clone()), period.first_deadline())
            .run(&runner),
        _ => search.run(&runner),
    });
    let following = period.map(|period| follower.run(period, &runner));

    // Each task is `None` if this deployment does not need it.
    tokio::join!(
        OptionFuture::from(search),
        OptionFuture::from(following),
        OptionFuture::from(upcoming),
        OptionFuture::from(on_hold)
    );
}
