//! Creating, paying and cancelling: refused cleanly, and stock exact under whatever mix.

use std::time::Duration;

use futures_util::future::join_all;
use tests::{World, eventually};

/// Orders that are paid, cancelled, extended, duplicated and left alone, all at the same time and around their
/// deadlines.
#[tokio::test(flavor = "multi_thread")]
async fn stock_is_exact_under_a_random_mix() {
    let seed = tests::seed();
    let world = World::with_timeouts(&["2s", "3s"]).await;
    let skus: Vec<String> = (0..7).map(|number| format!("sku-{number}")).collect();
    for sku in &skus {
        world.add_stock(sku, 10_000).await;
    }
    let relays = [world.start_relay(), world.start_relay()];
    let workers = [world.start_worker(), world.start_worker()];
    let foreign = world.amqp_client().await;
    let customer = async |number: u64| {
        let mut dice = Dice(seed ^ number.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let items: Vec<(&str, i64)> = (0..=dice.roll(3))
            .map(|_| (skus[dice.roll(7) as usize].as_str(), 1 + dice.roll(4) as i64))
            .collect();
        let order = world
            .create_order_with_items(&items, Duration::from_secs(2 + dice.roll(2)))
            .await;
        // Some act well in time, some about when the deadline passes, some after it.
        tokio::time::sleep(Duration::from_millis(dice.roll(3500))).await;
        match dice.roll(5) {
            0 => drop(world.pay(&order.id, None).await),
            1 => drop(world.cancel(&order.id).await),
            2 => {
                let extend = "update orders set payment_deadline = payment_deadline + interval '1 second' where id = $1 and status = 'pending'";
                sqlx::query(extend)
                    .bind(order.id.as_str())
                    .execute(&world.pool)
                    .await
                    .unwrap();
            }
            3 => foreign.publish_due(order.id.as_str().as_bytes()).await,
            _ => {}
        }
    };
    join_all((0..400).map(customer)).await;
    eventually("every order is settled", async || {
        world
            .query_i64("select count(*) from orders where status = 'pending'")
            .await
            == 0
    })
    .await;
    world.assert_audit_clean().await;
    let shelves = world.query_i64("select sum(available)::bigint from inventory").await;
    let sold = world.query_i64("select coalesce(sum(i.quantity), 0)::bigint from order_items i join orders o on o.id = i.order_id where o.status = 'paid'").await;
    assert_eq!(shelves + sold, 70_000);
    world.assert_no_deadlocks().await;
    for role in relays.into_iter().chain(workers) {
        role.stop().await;
    }
    world.close().await;
}

/// Small, seeded random numbers (SplitMix64).
struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (z ^ (z >> 31)) % sides
    }
}
