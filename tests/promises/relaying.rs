//! The outbox reaches the broker, whole, whatever happens to a relay.

use std::time::Duration;

use lapin::options::BasicGetOptions;
use lapin::types::{AMQPValue, FieldTable};
use order::OrderId;
use tests::{World, eventually};

pub(crate) const LATER: Duration = Duration::from_secs(1800);

#[tokio::test(flavor = "multi_thread")]
async fn a_returned_message_does_not_count_as_published() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let foreign = world.amqp_client().await;
    // A message that no queue wants is confirmed all the same, and returned.
    let (lane, parked) = ("overdue.v1.delay.30m", "overdue.v1.parked");
    foreign
        .channel
        .queue_unbind(
            lane.into(),
            "overdue.lanes".into(),
            "30m.payment".into(),
            FieldTable::default(),
        )
        .await
        .unwrap();
    let relay = world.start_relay();
    let lost = world.create_order("tea", LATER).await;
    // Sent together with it, and routed.
    let fine = world.create_order("tea", Duration::from_secs(7200)).await;
    eventually("the relay has noticed", async || relay.failures() >= 1).await;
    eventually("the other is sent", async || {
        let left: Vec<String> = sqlx::query_scalar("select order_id from outbox")
            .fetch_all(&world.pool)
            .await
            .unwrap();
        left == [lost.id.to_string()]
    })
    .await;
    assert_ne!(lost.id, fine.id);

    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    eventually("it is sent after all", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    eventually("both are counted", async || relay.published_orders() == 2).await;
    foreign.wait_for_message_count(parked, 0).await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_claim_is_taken_over() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    world.create_order("tea", LATER).await;
    world.create_order("tea", LATER).await;
    // One was claimed by a relay that is gone, the other by one that is at it.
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
        "the other is left alone"
    );
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn arming_is_part_of_the_callers_transaction() {
    let world = World::new().await;
    let deadline = "2030-01-01T00:00:00Z".parse().unwrap();
    let mut given_up = world.pool.begin().await.unwrap();
    outbox::arm(&mut given_up, &OrderId::new("given-up").unwrap(), deadline)
        .await
        .unwrap();
    given_up.rollback().await.unwrap();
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
    let armed: Vec<String> = sqlx::query_scalar("select order_id from outbox")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    assert_eq!(armed, ["kept"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn arming_costs_the_shop_an_insert_and_no_more() {
    let world = World::new().await;
    // A notification would have all commits of the PostgreSQL cluster wait for one lock.
    let wakers = "select count(*) from pg_trigger where tgrelid = 'outbox'::regclass and not tgisinternal";
    assert_eq!(world.query_i64(wakers).await, 0);
    world.add_stock("tea", 10).await;
    let relay = world.start_relay();
    for sent in 1..=3 {
        world.create_order("tea", LATER).await;
        eventually("it is sent all the same", async || {
            relay.published_orders() == sent && relay.failures() == 0
        })
        .await;
    }
    let listens = "select count(*) from pg_stat_activity where datname = current_database() and query ilike 'listen %'";
    assert_eq!(world.query_i64(listens).await, 0);
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_lane_refuses_and_the_order_stays_in_the_outbox() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let foreign = world.amqp_client().await;
    // A limit that an administrator set on one lane: reject-publish then refuses, with a nack.
    tests::management(
        reqwest::Method::PUT,
        &["policies", &world.vhost, "full"],
        Some(serde_json::json!({ "pattern": "30m$", "apply-to": "queues", "definition": { "max-length": 1 } })),
    )
    .await;
    foreign.wait_until_lane_rejects("30m".parse().unwrap()).await;
    let relay = world.start_relay();
    world.create_order("tea", LATER).await;
    eventually("the relay has been refused", async || relay.failures() >= 1).await;
    assert_eq!(world.query_i64("select count(*) from outbox").await, 1);
    // Other lanes go on.
    world.create_order("tea", Duration::from_secs(7200)).await;
    eventually("the other is sent", async || relay.published_orders() == 1).await;
    tests::management(reqwest::Method::DELETE, &["policies", &world.vhost, "full"], None).await;
    eventually("all are sent after all", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    eventually("both are counted", async || relay.published_orders() == 2).await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_persistent_and_leaves_its_lane_before_its_moment() {
    let mut world = World::with_timeouts(&["2s"]).await;
    world.lanes = world.lanes.clone().with_ours(["2s".parse().unwrap()]);
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", Duration::from_secs(20)).await;
    let relay = world.start_relay();
    eventually("it is sent", async || relay.published_orders() == 1).await;
    let foreign = world.amqp_client().await;
    foreign.wait_for_message_count("overdue.v1.due.payment", 1).await;
    let due = "overdue.v1.due.payment".into();
    let message = foreign
        .channel
        .basic_get(due, BasicGetOptions::default())
        .await
        .unwrap()
        .expect("it is due")
        .delivery;
    assert_eq!(*message.properties.delivery_mode(), Some(2));
    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"{}","due":"{}"}}]}}"#,
        order.id, order.deadline
    );
    assert_eq!(String::from_utf8(message.data).unwrap(), body);
    // The broker takes the expiration off when it dead-letters, and notes it.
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
    // A tenth less than the TTL, so that one that is sent a little later still fits in behind it.
    assert_eq!(expiration.to_string(), "1800");
    relay.stop().await;
    world.close().await;
}

/// A job has armed more timers than the relay takes at a time, and a customer orders behind them.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_due_soon_goes_before_a_bulk_of_others() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let later = "insert into outbox (order_id, due_at) select 'bulk-' || n, now() + interval '30 days' from generate_series(1, 400) n";
    world.execute(later).await;
    let soon = world.create_order("tea", Duration::from_secs(30)).await;
    // Each time that the relay deletes what it has sent, it is written down what is left.
    world
        .execute(
            "create table left_over (soon bigint, bulk bigint);
             create function note_left() returns trigger language plpgsql as $$
             begin
                 insert into left_over select count(*) filter (where order_id not like 'bulk-%'), count(*) filter (where order_id like 'bulk-%') from outbox;
                 return null;
             end $$;
             create trigger note_left after delete on outbox for each statement execute function note_left()",
        )
        .await;
    let relay = world.start_relay_with(relay::RelaySettings {
        claim_orders_max: 50,
        ..relay::RelaySettings::default()
    });
    eventually("all are sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    assert_eq!(
        world.query_i64("select max(bulk) from left_over where soon = 0").await,
        300,
        "{} went with the second pass",
        soon.id
    );
    relay.stop().await;
    world.close().await;
}

/// The relay claims timeouts that are due soon, and then others. Those of the first claim are sent whatever becomes of the second.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_due_soon_is_sent_even_if_the_others_cannot_be_claimed() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    world
        .execute(
            "create function refuse() returns trigger language plpgsql as $$ begin raise exception 'not this one'; end $$;
             create trigger refuse before update on outbox for each row when (old.order_id = 'later') execute function refuse();
             insert into outbox (order_id, due_at) values ('later', now() + interval '1 day')",
        )
        .await;
    world.create_order("tea", Duration::from_secs(30)).await;
    let relay = world.start_relay();
    eventually("it is sent", async || relay.published_orders() == 1).await;
    assert_eq!(world.query_i64("select count(*) from outbox").await, 1);
    world.execute("drop trigger refuse on outbox").await;
    eventually("the other is sent as well", async || relay.published_orders() == 2).await;
    relay.stop().await;
    world.close().await;
}
