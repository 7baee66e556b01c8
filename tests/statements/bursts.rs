//! `relay/src/newest_burst.sql`: how the relay recognizes a burst, to which events give way.

use tests::World;

const NEWEST_BURST: &str = include_str!("../../crates/engine/relay/src/newest_burst.sql");

/// Inserts rows with this many events each, and returns the ID of the last.
async fn insert_batches(world: &World, rows: u32, events: u32) -> i64 {
    let insert = format!(
        "insert into outbox (order_id, due_at, event, event_id, data, events)
         select 'x', now(), 'batch', 'e', '[]', {events} from generate_series(1, {rows})"
    );
    world.execute(&insert).await;

    world.query_i64("select max(id) from outbox").await
}

#[tokio::test]
async fn only_a_recent_large_batch_is_a_burst() {
    let world = World::without_broker().await;
    insert_batches(&world, 10, 199).await;
    assert_eq!(world.query_i64(NEWEST_BURST).await, 0);

    // Timeouts and a few small batches do not hide it.
    let burst = insert_batches(&world, 2, 200).await;
    let timeouts = "insert into outbox (order_id, due_at) select 'x', now() from generate_series(1, 300)";
    world.execute(timeouts).await;
    insert_batches(&world, 10, 1).await;
    assert_eq!(world.query_i64(NEWEST_BURST).await, burst);

    insert_batches(&world, 300, 1).await;
    assert_eq!(world.query_i64(NEWEST_BURST).await, 0);
    world.close().await;
}
