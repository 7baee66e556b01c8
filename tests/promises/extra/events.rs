//! The relay gives timeouts priority over events, and publishes events even if no queue subscribes to them.

use std::time::Duration;

use tests::{World, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_of_events_without_subscribers_does_not_delay_a_timeout() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;

    // A backlog as after a flash sale.
    world
        .execute(
            "insert into outbox (order_id, due_at, event, event_id, data)
             select 'x-' || n, clock_timestamp(), 'order.closed', 'e-' || n, '{}' from generate_series(1, 20000) n",
        )
        .await;
    let order = world.create_order("tea", Duration::from_secs(1800)).await;

    // The gate stops the relay after its first batch, which must contain the timeout although the events are older.
    let gate = world.block_at("delete on outbox").await;
    let relay = world.start_relay();
    world
        .amqp_client()
        .await
        .wait_for_message_count("overdue.v1.delay.30m", 1)
        .await;
    let events = "select count(*) from outbox where event is not null";
    assert_eq!(world.query_i64(events).await, 20_000);

    gate.open().await;
    eventually("the outbox is published", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    eventually("the order is counted", async || {
        relay.published_orders() == 1 && relay.failures() == 0
    })
    .await;
    assert_eq!(world.status(&order.id).await, "pending");

    relay.stop().await;
    world.close().await;
}
