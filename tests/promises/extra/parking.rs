//! Messages that the AMQP library cannot decode do not disturb a worker: invalid UTF-8 in properties or routing keys,
//! and headers that are nested deeply enough to overflow a stack.

use tests::{Poison, Stock, World};

#[tokio::test(flavor = "multi_thread")]
async fn a_poison_message_is_parked_and_the_orders_behind_it_close() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let amqp = world.amqp_client().await;

    world.publish_poison(Poison::NonUtf8Property).await;
    let mut orders = Vec::new();
    for _ in 0..20 {
        let order = world.overdue_order("tea").await;
        amqp.publish_due(order.id.as_str().as_bytes()).await;
        orders.push(order);
    }

    let worker = world.start_worker();
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    amqp.wait_for_message_count("overdue.v1.parked", 1).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(50));

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn poison_messages_neither_crash_nor_disconnect_a_worker() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let mut orders = Vec::new();
    for _ in 0..12 {
        orders.push(world.overdue_order("tea").await);
    }

    // The first order must close although its only message has unreadable properties.
    world.publish_poison(Poison::MalformedBurst).await;
    world.publish_poison(Poison::MalformedTimeout(&orders[0].id)).await;
    let amqp = world.amqp_client().await;
    for order in &orders[1..] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    let mut process = world.start(&["run", "--only", "worker"]);
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    amqp.wait_for_message_count("overdue.v1.due.payment", 0).await;

    assert!(!process.has_exited(), "{}", process.log_text());
    let log = process.log_text();
    assert!(!log.contains("cannot consume messages"), "{log}");
    process.terminate().await;

    // The CLI can read the parked messages too.
    let output = world.run_cli(&["parked", "list", "--json"]).await;
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert_eq!(world.stock_levels("tea").await, Stock::available(50));

    world.close().await;
}
