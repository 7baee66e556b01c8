//! The runbook's repair commands work exactly as printed.

use tests::{Stock, World, eventually};

use crate::repairs::run_runbook_section;

#[tokio::test(flavor = "multi_thread")]
async fn the_runbook_repairs_overwritten_stock_and_requeues_parked_orders() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let mut orders = Vec::new();
    for _ in 0..5 {
        orders.push(world.overdue_order("tea").await);
    }

    // A stock import erases the reservations, so the orders cannot release their stock.
    world.execute("update inventory set reserved = 0").await;
    let worker = world.start(&["run", "--only", "worker"]);
    let amqp = world.amqp_client().await;
    for order in &orders {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }
    eventually("all orders are parked", async || {
        world
            .query_i64("select coalesce(sum(cardinality(orders)), 0)::bigint from parked where state = 'held'")
            .await
            == 5
    })
    .await;

    run_runbook_section(&world, "A stock import has overwritten", "").await;

    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(100));

    worker.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}
