//! Stock stays exact while orders are created, paid, cancelled and closed concurrently.

use std::time::Duration;

use futures_util::future::join_all;
use tests::{Random, World, eventually};

const CUSTOMERS: u64 = 400;
const SKUS: i64 = 7;
const STOCK_PER_SKU: i64 = 10_000;

/// Orders that are paid, cancelled, extended, duplicated and left alone, all at the same time and around their
/// deadlines.
#[tokio::test(flavor = "multi_thread")]
async fn stock_is_exact_under_a_random_mix() {
    let seed = tests::seed();
    let world = World::with_timeouts(&["2s", "3s"]).await;
    let skus: Vec<String> = (0..SKUS).map(|number| format!("sku-{number}")).collect();
    for sku in &skus {
        world.add_stock(sku, STOCK_PER_SKU).await;
    }

    let relays = [world.start_relay(), world.start_relay()];
    let workers = [world.start_worker(), world.start_worker()];
    let amqp = world.amqp_client().await;

    let customer = async |number: u64| {
        // A generator per customer keeps the choices independent of task scheduling.
        let mut random = Random(seed ^ number.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let items: Vec<(&str, i64)> = (0..=random.below(3))
            .map(|_| (skus[random.index(skus.len())].as_str(), 1 + random.below(4) as i64))
            .collect();
        let order = world
            .create_order_with_items(&items, Duration::from_secs(2 + random.below(2)))
            .await;

        // Customers act before, around or after the deadline, so paying and cancelling may fail.
        tokio::time::sleep(Duration::from_millis(random.below(3500))).await;
        match random.below(5) {
            0 => {
                let _ = world.pay(&order.id, None).await;
            }
            1 => {
                let _ = world.cancel(&order.id).await;
            }
            2 => {
                let extend = "update orders set payment_deadline = payment_deadline + interval '1 second'
                              where id = $1 and status = 'pending'";
                sqlx::query(extend)
                    .bind(order.id.as_str())
                    .execute(&world.pool)
                    .await
                    .unwrap();
            }
            3 => amqp.publish_due(order.id.as_str().as_bytes()).await,
            _ => {}
        }
    };
    join_all((0..CUSTOMERS).map(customer)).await;

    let pending = "select count(*) from orders where status = 'pending'";
    eventually("every order is settled", async || world.query_i64(pending).await == 0).await;
    world.assert_audit_clean().await;

    let available = world.query_i64("select sum(available)::bigint from inventory").await;
    let sold_units = "select coalesce(sum(i.quantity), 0)::bigint
                      from order_items i join orders o on o.id = i.order_id where o.status = 'paid'";
    let sold = world.query_i64(sold_units).await;
    assert_eq!(available + sold, SKUS * STOCK_PER_SKU);
    world.assert_no_deadlocks().await;

    for role in relays.into_iter().chain(workers) {
        role.stop().await;
    }

    world.close().await;
}
