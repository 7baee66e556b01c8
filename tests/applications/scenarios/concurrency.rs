//! Closes while the shop takes orders and payments, or migrates its tables.

use futures_util::future::join_all;
use tests::World;
use tokio::time::sleep;

use crate::application::Application;
use crate::overdue::{Overdue, PAYMENT_TIMEOUT};
use crate::shop::{Setup, Shop};

/// Blocks the payments of a test shop after they have read their order.
const PAUSE_PAYMENTS: &str = "select pg_advisory_lock(1)";

const CUSTOMERS: usize = 4;

/// Delay of each payment as a fraction of the payment timeout, or `None` for no payment. Most race with the close.
const PAYMENT_DELAYS: [Option<f64>; 7] = [None, Some(0.0), Some(0.6), None, Some(0.8), Some(0.9), Some(1.0)];

pub(crate) async fn stock_matches_orders_after_concurrent_checkouts_payments_and_closes(
    world: &World,
    application: &'static Application,
) {
    // A paid order keeps the allocations above zero, where a second release would have no effect.
    let shop = Shop::open(world, application).await;
    assert!(shop.pay(&shop.place("plain").await).await);

    let overdue = Overdue::configure(world, &shop).await;
    let process = overdue.run().await;
    let orders = join_all((0..CUSTOMERS).map(|number| simulate_customer(&shop, number)))
        .await
        .concat();
    let (paid, unpaid): (Vec<_>, Vec<_>) = orders.into_iter().partition(|(_, is_paid)| *is_paid);
    println!(
        "{}: {} orders paid, {} unpaid",
        application.name,
        paid.len(),
        unpaid.len()
    );

    for (id, _) in unpaid {
        shop.wait_until_cancelled(&id).await;
    }
    process.stop().await;

    for (id, _) in paid {
        assert!(!shop.is_cancelled(&id).await, "order {id} is paid and cancelled");
    }
    shop.assert_stock_matches_orders().await;

    shop.close().await;
}

/// Places orders for the same products as all other customers. Returns each ID, and whether the order is paid.
async fn simulate_customer(shop: &Shop, number: usize) -> Vec<(String, bool)> {
    let mut delays = PAYMENT_DELAYS;
    delays.rotate_left(number);

    let mut orders = Vec::new();
    for delay in delays {
        let id = shop.place("plain").await;
        let is_paid = match delay {
            Some(share) => {
                sleep(PAYMENT_TIMEOUT.mul_f64(share)).await;
                shop.pay(&id).await
            }
            None => false,
        };
        orders.push((id, is_paid));
    }
    orders
}

pub(crate) async fn the_order_lock_rejects_a_payment_that_a_close_overtakes(
    world: &World,
    application: &'static Application,
) {
    let shop = Shop::open(world, application).await;
    let id = shop.place("plain").await;

    let is_paid = close_during_request(world, &shop, &id, PAUSE_PAYMENTS, shop.pay(&id)).await;

    assert!(!is_paid);
    assert!(shop.is_cancelled(&id).await);
    shop.assert_stock_matches_orders().await;

    shop.close().await;
}

/// Shows the race for which `examples/shops/README.md` requires the lock.
pub(crate) async fn without_the_order_lock_the_shop_accepts_a_payment_for_a_closed_order(
    world: &World,
    application: &'static Application,
) {
    let shop = Shop::open_with(world, application, Setup::SqlWithoutLock).await;
    let id = shop.place("plain").await;

    let is_paid = close_during_request(world, &shop, &id, PAUSE_PAYMENTS, shop.pay(&id)).await;

    assert!(is_paid);

    shop.close().await;
}

/// Sends a request to the shop, and blocks it with the lock that `pause` takes until Overdue has closed the order.
pub(crate) async fn close_during_request<T>(
    world: &World,
    shop: &Shop,
    id: &str,
    pause: &str,
    request: impl Future<Output = T>,
) -> T {
    let overdue = Overdue::configure(world, shop).await;
    let lock = shop.database.execute(pause).await;

    let close = async {
        shop.database.wait_for_blocked_sessions(1).await;

        let process = overdue.run().await;
        shop.wait_until_cancelled(id).await;
        process.stop().await;
        drop(lock);
    };

    let (response, ()) = tokio::join!(request, close);
    response
}

pub(crate) async fn orders_close_before_and_after_a_migration(world: &World, application: &'static Application) {
    let shop = Shop::open(world, application).await;
    let overdue = Overdue::configure(world, &shop).await;
    let process = overdue.run().await;

    // The first close makes Overdue read the old column types.
    shop.wait_until_cancelled(&shop.place("plain").await).await;

    let waiting = shop.place("plain").await;
    shop.migrate().await;
    shop.wait_until_cancelled(&waiting).await;

    shop.wait_until_cancelled(&shop.place("plain").await).await;
    shop.assert_stock_matches_orders().await;

    process.stop().await;
    shop.close().await;
}
