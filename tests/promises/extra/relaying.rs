//! The relay publishes a large outbox efficiently: in shared messages, in parallel, and with bounded queries.

use std::time::Duration;

use futures_util::future::join_all;
use relay::RelaySettings;
use tests::{World, eventually};

use crate::relaying::LATER;

#[tokio::test(flavor = "multi_thread")]
async fn orders_due_together_share_messages() {
    let world = World::new().await;
    world.add_stock("tea", 1000).await;
    join_all((0..300).map(|_| world.create_order("tea", LATER))).await;
    world
        .execute("update outbox set due_at = (select max(due_at) from outbox)")
        .await;

    let relay = world.start_relay();
    eventually("the outbox is published", async || {
        relay.published_orders() == 300 && relay.failures() == 0
    })
    .await;

    assert_eq!(world.query_i64("select count(*) from outbox").await, 0);
    // A message has room for 256 orders.
    world
        .amqp_client()
        .await
        .wait_for_message_count("overdue.v1.delay.30m", 2)
        .await;

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn several_relays_share_the_work() {
    let world = World::new().await;
    world.add_stock("tea", 1000).await;
    join_all((0..400).map(|_| world.create_order("tea", LATER))).await;

    let settings = RelaySettings {
        claim_orders_max: 10,
        ..RelaySettings::default()
    };
    let relays = [
        world.start_relay_with(settings.clone()),
        world.start_relay_with(settings.clone()),
        world.start_relay_with(settings),
    ];

    eventually("the outbox is published", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    // A relay updates its counter only after it has deleted the rows.
    eventually("each order was sent by one relay", async || {
        relays.iter().map(|relay| relay.published_orders()).sum::<u64>() == 400
    })
    .await;

    for relay in relays {
        relay.stop().await;
    }
    world.close().await;
}

/// An old transaction keeps PostgreSQL from removing deleted rows from the outbox's index.
#[tokio::test(flavor = "multi_thread")]
async fn claims_do_not_rescan_dead_rows() {
    // Scanning this many rows takes longer than publishing a batch, however busy the machine is.
    const DEAD_ROWS: i64 = 1_000_000;
    const ORDERS_PER_CLAIM: usize = 500;
    const CLAIMS: usize = 40;

    let _permit = tests::heavy_load_permit().await;
    let world = World::new().await;
    let mut old_transaction = world.pool.begin().await.unwrap();
    // Give it a transaction ID and a snapshot, like a long report that stores its result.
    sqlx::query("create table report as select count(*) from orders")
        .execute(&mut *old_transaction)
        .await
        .unwrap();
    sqlx::query("declare slow cursor for select * from outbox")
        .execute(&mut *old_transaction)
        .await
        .unwrap();

    let insert_timeouts = async |name: &str, orders: i64| {
        let rows = format!("select '{name}-' || n, '2030-01-01Z' from generate_series(1, {orders}) n");
        world
            .execute(&format!("insert into outbox (order_id, due_at) {rows}"))
            .await;
    };
    insert_timeouts("dead", DEAD_ROWS).await;
    world.execute("delete from outbox").await;

    // The statistics describe an empty outbox, as they usually do in production.
    world
        .execute("alter table outbox set (autovacuum_enabled = off); analyze outbox")
        .await;

    let relay = world.start_relay_with(RelaySettings {
        claim_orders_max: ORDERS_PER_CLAIM,
        ..RelaySettings::default()
    });
    insert_timeouts("first", 1).await;
    eventually("the first order is published", async || relay.published_orders() == 1).await;

    // For a short time, the relay rescans earlier rows to find those of transactions that commit late.
    tokio::time::sleep(Duration::from_secs(2)).await;

    let index_rows_read = async || {
        world
            .query_i64("select idx_tup_read from pg_stat_user_indexes where indexrelname = 'outbox_timeouts'")
            .await
    };
    let before = index_rows_read().await;

    let new_orders = ORDERS_PER_CLAIM * CLAIMS;
    insert_timeouts("new", new_orders as i64).await;
    eventually("all orders are published", async || {
        relay.published_orders() == 1 + new_orders as u64
    })
    .await;
    relay.stop().await;

    eventually("the index statistics are updated", async || {
        index_rows_read().await > before
    })
    .await;
    let rows_read = index_rows_read().await - before;
    let rows_if_rescanned = DEAD_ROWS * CLAIMS as i64;
    assert!(
        rows_read < rows_if_rescanned / 2,
        "{CLAIMS} claims read {rows_read} rows"
    );

    drop(old_transaction);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_respects_its_limit_with_stale_statistics() {
    let world = World::new().await;

    // The planner's statistics describe an empty outbox, as they usually do in production.
    world.execute("vacuum analyze outbox").await;
    let insert_timeouts = "insert into outbox (order_id, due_at)
                           select 'o' || g, now() + interval '1 hour' from generate_series(1, 3000) g";
    world.execute(insert_timeouts).await;

    let gate = world.block_at("delete on outbox").await;
    let relay = world.start_relay_with(RelaySettings {
        claim_orders_max: 100,
        ..RelaySettings::default()
    });
    eventually("the relay is about to delete", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    let claimed = "select count(*) from outbox where claimed_until is not null";
    assert_eq!(world.query_i64(claimed).await, 100);

    gate.open().await;
    eventually("the outbox is published", async || {
        relay.published_orders() == 3000 && relay.failures() == 0
    })
    .await;

    relay.stop().await;
    world.close().await;
}
