//! The outbox reaches the broker, whole, whatever happens to a relay.

use std::time::{Duration, Instant};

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
    eventually("all are sent", async || {
        relay.published_orders() == 300 && relay.failures() == 0
    })
    .await;
    assert_eq!(world.query_i64("select count(*) from outbox").await, 0);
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
    eventually("all are sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    // A relay counts what it has sent once its rows are gone.
    eventually("each order was sent by one relay", async || {
        relays.iter().map(|relay| relay.published_orders()).sum::<u64>() == 400
    })
    .await;
    for relay in relays {
        relay.stop().await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_an_old_transaction_might_still_see_are_not_stepped_over_again_and_again() {
    // Stepping over so many rows takes longer than sending a batch, however busy the machine is.
    const DEAD: i64 = 1_000_000;
    const CLAIM: usize = 500;
    const LOOKS: usize = 40;
    let world = World::new().await;
    let mut old = world.pool.begin().await.unwrap();
    // It has a number and a snapshot, as a long report that writes its result.
    sqlx::query("create table report as select count(*) from orders")
        .execute(&mut *old)
        .await
        .unwrap();
    sqlx::query("declare slow cursor for select * from outbox")
        .execute(&mut *old)
        .await
        .unwrap();
    let arm = async |name: &str, orders: i64| {
        let rows = format!("select '{name}-' || n, '2030-01-01Z' from generate_series(1, {orders}) n");
        world
            .execute(&format!("insert into outbox (order_id, due_at) {rows}"))
            .await;
    };
    arm("dead", DEAD).await;
    world.execute("delete from outbox").await;
    // The statistics describe an empty outbox, as they usually do in production.
    world
        .execute("alter table outbox set (autovacuum_enabled = off); analyze outbox")
        .await;
    let relay = world.start_relay_with(RelaySettings {
        claim_orders_max: CLAIM,
        ..RelaySettings::default()
    });
    arm("first", 1).await;
    eventually("the first has gone out", async || relay.published_orders() == 1).await;
    let gone_out = Instant::now();
    // Rows of transactions that take no longer are looked for.
    eventually("two seconds have passed", async || {
        gone_out.elapsed() > Duration::from_secs(2)
    })
    .await;
    let read = async || {
        world
            .query_i64("select idx_tup_read from pg_stat_user_indexes where indexrelname = 'outbox_timeouts'")
            .await
    };
    let before = read().await;
    let more = CLAIM * LOOKS;
    arm("new", more as i64).await;
    eventually("all have gone out", async || {
        relay.published_orders() == 1 + more as u64
    })
    .await;
    relay.stop().await;
    eventually("what was read is told", async || read().await > before).await;
    let read = read().await - before;
    assert!(read < DEAD * LOOKS as i64 / 2, "{LOOKS} looks have read {read} rows");
    drop(old);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_keeps_its_limit_whatever_the_statistics_say() {
    let world = World::new().await;
    // The outbox is empty most of the time, and that is what the planner believes of it.
    world.execute("vacuum analyze outbox").await;
    world.execute("insert into outbox (order_id, due_at) select 'o' || g, now() + interval '1 hour' from generate_series(1, 3000) g").await;
    let gate = world.block_at("delete on outbox").await;
    let relay = world.start_relay_with(RelaySettings {
        claim_orders_max: 100,
        ..RelaySettings::default()
    });
    eventually("the relay is about to delete", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    assert_eq!(
        world
            .query_i64("select count(*) from outbox where claimed_until is not null")
            .await,
        100
    );
    gate.open().await;
    eventually("all are sent", async || {
        relay.published_orders() == 3000 && relay.failures() == 0
    })
    .await;
    relay.stop().await;
    world.close().await;
}
