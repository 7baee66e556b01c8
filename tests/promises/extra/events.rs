//! Facts are announced: each once written down, sent at least once, under the same ID each time. And all that crosses
//! RabbitMQ is what `docs/asyncapi.json` says.

use std::time::Duration;

use tests::{World, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn nobody_needs_to_listen_and_no_timeout_waits_for_events() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    // As a flash sale leaves them.
    world
        .execute(
            "insert into outbox (order_id, due_at, event, event_id, data)
         select 'x-' || n, clock_timestamp(), 'order.closed', 'e-' || n, '{}' from generate_series(1, 20000) n",
        )
        .await;
    let order = world.create_order("tea", Duration::from_secs(1800)).await;
    let gate = world.block_at("delete on outbox").await;
    let relay = world.start_relay();
    // It is with the first that go out, although all the events were there before it.
    world
        .amqp_client()
        .await
        .wait_for_message_count("overdue.v1.delay.30m", 1)
        .await;
    assert!(
        world
            .query_i64("select count(*) from outbox where event is not null")
            .await
            == 20_000
    );
    gate.open().await;
    eventually("all are sent", async || {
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
