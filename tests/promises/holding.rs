//! What comes early is held in memory until it is due. Nothing is lost, late or done twice for that.

use std::time::Duration;

use tests::{Stock, World, eventually};

pub(crate) const MINUTES: Duration = Duration::from_mins(12);

/// Orders without a row in `orders`: only those that are looked at need one.
pub(crate) async fn arm_unknown(world: &World, count: u32, due_in: &str) {
    let arm = format!(
        "insert into outbox (order_id, due_at)
         select 'unknown-' || n, clock_timestamp() + interval '{due_in}' from generate_series(1, {count}) n"
    );
    world.execute(&arm).await;
}

/// A world in which all is held that is due within some minutes.
pub(crate) async fn patient_world() -> World {
    let mut world = World::new().await;
    world.lanes = world.lanes.clone().with_margin(MINUTES);
    world.add_stock("tea", 1_000_000).await;
    world
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_odd_deadlines_are_looked_at_once_and_close_when_they_are_due() {
    const ORDERS: u64 = 60;
    let world = World::new().await;
    world.add_stock("tea", 1_000).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    for number in 0..ORDERS {
        world
            .create_order("tea", Duration::from_millis(1_000 + number * 211))
            .await;
    }
    eventually("all are closed", async || worker.counters().closed == ORDERS).await;
    let counted = worker.counters();
    // On a busy machine, a slow close holds the stock for so long that the next one is retried.
    assert_eq!(
        (counted.orders - counted.reloaded_later, counted.waiting),
        (ORDERS, 0),
        "{counted:?}"
    );
    assert!(counted.messages <= 2 * ORDERS, "{counted:?}");
    assert_eq!(
        world
            .query_i64("select count(*) from orders where closed_at < payment_deadline")
            .await,
        0
    );
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_held_goes_back_when_the_worker_stops() {
    let world = patient_world().await;
    arm_unknown(&world, 1_000, "10 minutes").await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    eventually("all are held", async || worker.counters().buffered_orders == 1_000).await;
    let counted = worker.counters();
    assert_eq!(
        (counted.orders, counted.messages),
        (0, 0),
        "neither looked at nor acked: {counted:?}"
    );
    worker.stop().await;
    let next = world.start_worker();
    eventually("the next holds them", async || next.counters().buffered_orders == 1_000).await;
    relay.stop().await;
    next.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_happens_to_an_order_while_it_is_held_counts() {
    let world = patient_world().await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    let soon = Duration::from_secs(8);
    let (paid, extended) = (
        world.create_order("tea", soon).await,
        world.create_order("tea", soon).await,
    );
    let (forward, untouched) = (
        world.create_order("tea", MINUTES).await,
        world.create_order("tea", soon).await,
    );
    eventually("all are held", async || worker.counters().buffered_orders == 4).await;
    world.pay(&paid.id, Some("4200")).await.unwrap();
    let later = world.set_deadline(&extended.id, 600.0).await;
    let past = world.set_deadline(&forward.id, -1.0).await;
    world.wait_for_status(&forward.id, "closed").await;
    world.wait_for_status(&untouched.id, "closed").await;
    eventually("the extended one is held again", async || {
        let counted = worker.counters();
        (counted.unchanged, counted.waiting) == (1, 1)
    })
    .await;
    assert_eq!(
        (world.status(&paid.id).await, world.status(&extended.id).await),
        ("paid".into(), "pending".into())
    );
    assert!(past < forward.deadline && later > extended.deadline);
    let sooner = world.set_deadline(&extended.id, 1.0).await;
    world.wait_for_status(&extended.id, "closed").await;
    let early = format!(
        "select count(*) from orders where id = '{}' and closed_at < '{sooner}'",
        extended.id
    );
    assert_eq!(world.query_i64(&early).await, 0);
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_close_although_the_broker_hangs_up_while_they_are_held() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    for number in 0..20 {
        world
            .create_order("tea", Duration::from_millis(8_000 + number * 50))
            .await;
    }
    eventually("all are held", async || worker.counters().buffered_orders == 20).await;
    eventually("the broker hangs up", async || {
        world.close_broker_connections().await > 0
    })
    .await;
    eventually("all are closed", async || worker.counters().closed == 20).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(100));
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
