//! The repairs of the runbook, each typed as it stands there.

use tests::{Stock, World, eventually};

use crate::repairs::type_in;

#[tokio::test(flavor = "multi_thread")]
async fn a_stock_import_is_repaired_and_what_was_parked_goes_in_again() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let mut orders = Vec::new();
    for _ in 0..5 {
        orders.push(world.overdue_order("tea").await);
    }
    world.execute("update inventory set reserved = 0").await;
    let worker = world.start(&["run", "--only", "worker"]);
    let foreign = world.amqp_client().await;
    for order in &orders {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    eventually("all are parked", async || {
        world
            .query_i64("select coalesce(sum(cardinality(orders)), 0)::bigint from parked where state = 'held'")
            .await
            == 5
    })
    .await;
    type_in(&world, "A stock import has overwritten", "").await;
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(100));
    worker.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}
