//! Compares the speed of closes by hook with a plain loop over the same hook and orders. The ratio is only printed, and
//! needs an idle machine, a release build and several hundred orders in `OVERDUE_TEST_BURST`.

use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, stream};
use tests::{World, simulator};

use crate::application::Application;
use crate::hook_client::{HOOK, sign};
use crate::overdue::Overdue;
use crate::shop::{HOOK_KEY, Setup, Shop};

/// Concurrent calls of both Overdue and the loop.
const CALLS_IN_FLIGHT: usize = 8;

/// Time per order that Overdue gets to start and to find the orders before they are due.
const LEAD_MS: usize = 20;

pub(crate) async fn a_burst_closes_by_hook(world: &World, application: &'static Application) {
    let count = tests::option("OVERDUE_TEST_BURST").map_or(3, std::num::NonZeroUsize::get);
    let gateway = simulator().await;
    let shop = Shop::open_with(world, application, Setup::Hooks).await;

    // This order stays open, so that its allocations reveal a second release.
    shop.place("card").await;
    let mut ids = Vec::new();
    for _ in 0..count {
        ids.push(shop.place_at(&gateway, "plain").await);
    }

    // The first loop warms up the shop.
    shop.undo_after(close_in_loop(&shop, &ids)).await;
    let loop_time = shop.undo_after(close_in_loop(&shop, &ids)).await;

    let mut overdue = Overdue::with_hooks(world, &shop, &gateway, &shop.url(HOOK)).await;
    overdue.set("OVERDUE_SHOP_CALLS_IN_FLIGHT_MAX", &CALLS_IN_FLIGHT.to_string());
    set_common_deadline(&shop, count * LEAD_MS).await;

    let process = overdue.run().await;
    overdue.assert_events(&ids, &[]).await;
    process.stop().await;
    shop.assert_stock_matches_orders().await;

    let loop_rate = count as f64 / loop_time.as_secs_f64();
    let overdue_rate = count as f64 / time_from_deadline_to_last_close(world).await.as_secs_f64();
    println!(
        "{}, {count} orders: Overdue closes {overdue_rate:.1} per second, the loop {loop_rate:.1}; ratio {:.2}",
        application.name,
        overdue_rate / loop_rate
    );

    shop.close().await;
}

async fn close_in_loop(shop: &Shop, ids: &[String]) -> Duration {
    // Unlike Overdue, the loop reuses its connections.
    let client = tests::http::builder().no_proxy().build().unwrap();
    let close = async |id: &String| {
        let request = sign(client.post(shop.url(HOOK)), HOOK_KEY, "close", id);
        request.send().await.unwrap().bytes().await.unwrap();
    };

    let started = Instant::now();
    stream::iter(ids).for_each_concurrent(CALLS_IN_FLIGHT, &close).await;
    let elapsed = started.elapsed();

    let cancelled = shop.database.query_strings(shop.application.cancelled_orders).await;
    assert_eq!(cancelled.len(), ids.len());
    elapsed
}

async fn set_common_deadline(shop: &Shop, lead_ms: usize) {
    let Application {
        orders_table,
        placed_at,
        ..
    } = shop.application;
    let update = format!("update {orders_table} set {placed_at} = now() + interval '{lead_ms} ms'");
    shop.database.execute(&update).await;
}

/// Returns Overdue's time for the burst, which includes the calls to the gateway.
async fn time_from_deadline_to_last_close(world: &World) -> Duration {
    let query = "
        select (extract(epoch from max(l.at) - min(o.payment_deadline)) * 1000)::bigint
        from orders o join order_log l on l.order_id = o.id
        where o.status = 'closed'";

    Duration::from_millis(world.query_i64(query).await.unsigned_abs())
}
