//! The relay publishes every outbox row, even if it crashes or the broker rejects messages.

use std::time::Duration;

use lapin::options::BasicGetOptions;
use lapin::types::{AMQPValue, FieldTable};
use order::OrderId;
use tests::{World, eventually};

/// A payment timeout that uses the 30-minute lane, and does not expire during a test.
pub(crate) const LATER: Duration = Duration::from_secs(1800);

const PERSISTENT_DELIVERY: u8 = 2;

async fn outbox_order_ids(world: &World) -> Vec<String> {
    sqlx::query_scalar("select order_id from outbox")
        .fetch_all(&world.pool)
        .await
        .unwrap()
}

async fn wait_for_empty_outbox(world: &World) {
    eventually("the outbox is empty", async || outbox_order_ids(world).await.is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returned_message_does_not_count_as_published() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let amqp = world.amqp_client().await;

    // Without the binding, the broker returns the lane's messages, although it also confirms them.
    let lane = "overdue.v1.delay.30m";
    amqp.channel
        .queue_unbind(
            lane.into(),
            "overdue.lanes".into(),
            "30m.payment".into(),
            FieldTable::default(),
        )
        .await
        .unwrap();

    let relay = world.start_relay();
    let unroutable = world.create_order("tea", LATER).await;
    let routable = world.create_order("tea", Duration::from_secs(7200)).await;
    assert_ne!(unroutable.id, routable.id);

    eventually("the relay counts a failure", async || relay.failures() >= 1).await;
    eventually("only the unroutable order is left", async || {
        outbox_order_ids(&world).await == [unroutable.id.to_string()]
    })
    .await;

    // Restore the binding.
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    wait_for_empty_outbox(&world).await;
    eventually("both are counted", async || relay.published_orders() == 2).await;
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_claim_is_taken_over() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    world.create_order("tea", LATER).await;
    world.create_order("tea", LATER).await;

    // Row 1 was claimed by a relay that has crashed, row 2 by one that is still running.
    world
        .execute("update outbox set claimed_until = clock_timestamp() - interval '1 second' where id = 1")
        .await;
    world
        .execute("update outbox set claimed_until = clock_timestamp() + interval '1 hour' where id = 2")
        .await;

    let relay = world.start_relay();
    eventually("the first is sent", async || {
        relay.published_orders() == 1 && relay.failures() == 0
    })
    .await;
    assert_eq!(
        world.query_i64("select id from outbox").await,
        2,
        "the row with a valid claim remains"
    );

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn arming_is_part_of_the_callers_transaction() {
    let world = World::without_broker().await;
    let deadline = "2030-01-01T00:00:00Z".parse().unwrap();

    let mut rolled_back = world.pool.begin().await.unwrap();
    outbox::arm(&mut rolled_back, &OrderId::new("given-up").unwrap(), deadline)
        .await
        .unwrap();
    rolled_back.rollback().await.unwrap();

    let mut kept = world.pool.begin().await.unwrap();
    outbox::arm(&mut kept, &OrderId::new("kept").unwrap(), deadline)
        .await
        .unwrap();
    assert_eq!(
        world.query_i64("select count(*) from outbox").await,
        0,
        "nothing is visible before the commit"
    );

    kept.commit().await.unwrap();
    assert_eq!(outbox_order_ids(&world).await, ["kept"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_relay_needs_no_trigger_or_listen_on_the_outbox() {
    let world = World::new().await;

    // `NOTIFY` would make all commits in the PostgreSQL cluster wait for one lock.
    let triggers = "select count(*) from pg_trigger where tgrelid = 'outbox'::regclass and not tgisinternal";
    assert_eq!(world.query_i64(triggers).await, 0);

    world.add_stock("tea", 10).await;
    let relay = world.start_relay();
    for sent in 1..=3 {
        world.create_order("tea", LATER).await;
        eventually("the order is published", async || {
            relay.published_orders() == sent && relay.failures() == 0
        })
        .await;
    }

    let listeners =
        "select count(*) from pg_stat_activity where datname = current_database() and query ilike 'listen %'";
    assert_eq!(world.query_i64(listeners).await, 0);

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_stays_in_the_outbox_while_its_lane_is_full() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let amqp = world.amqp_client().await;

    // An administrator limits the length of one lane, which then nacks further messages.
    tests::management(
        reqwest::Method::PUT,
        &["policies", &world.vhost, "full"],
        Some(serde_json::json!({ "pattern": "30m$", "apply-to": "queues", "definition": { "max-length": 1 } })),
    )
    .await;
    amqp.wait_until_lane_rejects("30m".parse().unwrap()).await;

    let relay = world.start_relay();
    world.create_order("tea", LATER).await;
    eventually("the publish is rejected", async || relay.failures() >= 1).await;
    assert_eq!(world.query_i64("select count(*) from outbox").await, 1);

    // Other lanes are unaffected.
    world.create_order("tea", Duration::from_secs(7200)).await;
    eventually("the other is sent", async || relay.published_orders() == 1).await;

    tests::management(reqwest::Method::DELETE, &["policies", &world.vhost, "full"], None).await;
    wait_for_empty_outbox(&world).await;
    eventually("both are counted", async || relay.published_orders() == 2).await;

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_persistent_and_expires_slightly_before_the_lane_ttl() {
    let mut world = World::with_timeouts(&["2s"]).await;
    world.lanes = world.lanes.clone().with_ours(["2s".parse().unwrap()]);
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;

    let relay = world.start_relay();
    eventually("the order is published", async || relay.published_orders() == 1).await;

    let amqp = world.amqp_client().await;
    amqp.wait_for_message_count("overdue.v1.due.payment", 1).await;
    let due = "overdue.v1.due.payment".into();
    let message = amqp
        .channel
        .basic_get(due, BasicGetOptions::default())
        .await
        .unwrap()
        .expect("it is due")
        .delivery;

    assert_eq!(*message.properties.delivery_mode(), Some(PERSISTENT_DELIVERY));
    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"{}","due":"{}"}}]}}"#,
        order.id, order.deadline
    );
    assert_eq!(String::from_utf8(message.data).unwrap(), body);

    // When it dead-letters a message, the broker moves the expiration into the `x-death` header.
    let headers = message.properties.headers().clone().expect("headers");
    let Some(AMQPValue::FieldArray(deaths)) = headers.inner().get("x-death") else {
        panic!("{headers:?}")
    };
    let AMQPValue::FieldTable(death) = &deaths.as_slice()[0] else {
        panic!("{deaths:?}")
    };
    let Some(AMQPValue::LongString(expiration)) = death.inner().get("original-expiration") else {
        panic!("{death:?}")
    };

    // 10 % less than the TTL, so that it does not delay a message that is published slightly later.
    assert_eq!(expiration.to_string(), "1800");

    relay.stop().await;
    world.close().await;
}

/// A bulk job has armed more timeouts than the relay claims in one pass, and then a customer places an order.
#[tokio::test(flavor = "multi_thread")]
async fn a_timeout_that_is_due_soon_overtakes_a_backlog() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let backlog = "insert into outbox (order_id, due_at)
                   select 'bulk-' || n, now() + interval '30 days' from generate_series(1, 400) n";
    world.execute(backlog).await;
    let soon = world.create_order("tea", Duration::from_secs(30)).await;

    // Record the remaining rows each time the relay deletes those that it has published.
    world
        .execute(
            "create table left_over (soon bigint, bulk bigint);
             create function note_left() returns trigger language plpgsql as $$
             begin
                 insert into left_over
                 select count(*) filter (where order_id not like 'bulk-%'),
                        count(*) filter (where order_id like 'bulk-%')
                 from outbox;
                 return null;
             end $$;
             create trigger note_left after delete on outbox for each statement execute function note_left()",
        )
        .await;

    let relay = world.start_relay_with(relay::RelaySettings {
        claim_orders_max: 50,
        ..relay::RelaySettings::default()
    });
    wait_for_empty_outbox(&world).await;

    assert_eq!(
        world.query_i64("select max(bulk) from left_over where soon = 0").await,
        300,
        "{} is published in the second pass of 50",
        soon.id
    );

    relay.stop().await;
    world.close().await;
}

/// The relay makes two claims per pass: first the timeouts that are due soon, then the rest.
#[tokio::test(flavor = "multi_thread")]
async fn timeouts_due_soon_are_published_even_if_the_second_claim_fails() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    world
        .execute(
            "create function refuse() returns trigger language plpgsql
                 as $$ begin raise exception 'not this one'; end $$;
             create trigger refuse before update on outbox
                 for each row when (old.order_id = 'later') execute function refuse();
             insert into outbox (order_id, due_at) values ('later', now() + interval '1 day')",
        )
        .await;
    world.create_order("tea", Duration::from_secs(30)).await;

    let relay = world.start_relay();
    eventually("the order is published", async || relay.published_orders() == 1).await;
    assert_eq!(world.query_i64("select count(*) from outbox").await, 1);

    world.execute("drop trigger refuse on outbox").await;
    eventually("the other is sent as well", async || relay.published_orders() == 2).await;

    relay.stop().await;
    world.close().await;
}
