//! An invalid message is parked with its reason, body and headers, and does not affect other messages.

use broker::wire;
use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldArray, FieldTable, LongString};
use tests::{Stock, World, eventually};
use worker::{PipelineSettings, UnknownOrders};

use crate::helpers::{count_rows, publish_plain, run_ok};

pub(crate) fn headers(pairs: &[(&str, AMQPValue)]) -> BasicProperties {
    let mut table = FieldTable::default();
    for (name, value) in pairs {
        table.insert((*name).into(), value.clone());
    }
    BasicProperties::default().with_headers(table)
}

pub(crate) fn text(value: &str) -> AMQPValue {
    AMQPValue::LongString(value.into())
}

/// Orders that the database does not know are parked at the first attempt.
pub(crate) fn park_unknown_orders_immediately() -> PipelineSettings {
    let unknown = UnknownOrders {
        attempts_max: 1,
        ..UnknownOrders::default()
    };
    PipelineSettings {
        unknown,
        ..PipelineSettings::default()
    }
}

/// Returns invalid message bodies, each after the reason for which it is parked.
fn invalid_bodies() -> Vec<(&'static str, Vec<u8>)> {
    let entries = vec![r#"{"id":"1"}"#; wire::ORDERS_MAX + 1].join(",");
    vec![
        ("not_utf8", b"84\xff\xfe".to_vec()),
        ("not_json", br#"{"v":1,"orders":[{"#.to_vec()),
        ("unknown_version", br#"{"v":2,"orders":[{"id":"1"}]}"#.to_vec()),
        ("unknown_version", br#"{"orders":[{"id":"1"}]}"#.to_vec()),
        ("unknown_version", br#"{"orderId":842317}"#.to_vec()),
        // A `HashMap`, as Spring serialises it by default.
        (
            "java_serialized",
            b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3".to_vec(),
        ),
        ("no_orders", br#"{"v":1,"orders":[]}"#.to_vec()),
        ("illegal_order_id", b"842\t317; drop table orders".to_vec()),
        ("illegal_order_id", b"".to_vec()),
        ("illegal_order_id", "9".repeat(129).into_bytes()),
        ("illegal_order_id", br#"{"v":1,"orders":[{"id":"a\tb"}]}"#.to_vec()),
        ("malformed_entry", br#"{"v":1,"orders":[{"id":842317.0}]}"#.to_vec()),
        (
            "too_many_orders",
            format!(r#"{{"v":1,"orders":[{entries}]}}"#).into_bytes(),
        ),
        ("too_large", vec![b'9'; wire::BODY_BYTES_MAX + 1]),
        ("unknown_order", b"nobody-knows-me".to_vec()),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_bad_message_is_parked_whole() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let cases = invalid_bodies();
    let worker = world.start_worker_with(park_unknown_orders_immediately());

    for (number, (reason, body)) in cases.iter().enumerate() {
        let properties = headers(&[("case", text(&number.to_string()))]).with_message_id("m-1".into());
        amqp.publish("overdue.due", "30m.payment", body, properties).await;

        let parked = amqp.take_parked(1).await.remove(0);
        assert_eq!(parked.reason(), *reason, "case {number}");
        assert_eq!(parked.body, *body, "case {number}: the bytes are the original ones");
        assert_eq!(parked.header("case"), Some(number.to_string()), "the headers are kept");
        assert_eq!(parked.header("x-overdue-original-message-id").as_deref(), Some("m-1"));
        assert!(!parked.header("x-overdue-detail").unwrap().is_empty());
        assert_eq!(parked.routing_key, "30m.payment");
    }

    eventually("all messages are acknowledged", async || {
        worker.counters().messages == cases.len() as u64
    })
    .await;
    assert_eq!(worker.counters().parked, cases.len() as u64);
    amqp.wait_for_message_count("overdue.v1.due.payment", 0).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_entries_are_parked_separately_and_valid_ones_are_settled() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let first = world.overdue_order("tea").await;
    let last = world.overdue_order("tea").await;
    let amqp = world.amqp_client().await;

    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"{}"}},{{"id":"b\tb", "note": "kept"}},7.5,{{"id":"unknown-1"}},{{"id":"{}"}}]}}"#,
        first.id, last.id
    );
    publish_plain(&amqp, "overdue.due", "30m.payment", &body).await;

    let worker = world.start_worker_with(park_unknown_orders_immediately());
    world.wait_for_status(&first.id, "closed").await;
    world.wait_for_status(&last.id, "closed").await;

    let mut parked: Vec<(String, String)> = amqp
        .take_parked(3)
        .await
        .into_iter()
        .map(|parked| (parked.reason(), String::from_utf8(parked.body).unwrap()))
        .collect();
    parked.sort();
    let expected = [
        (
            "illegal_order_id",
            r#"{"v":1,"orders":[{"id":"b\tb", "note": "kept"}]}"#,
        ),
        ("malformed_entry", r#"{"v":1,"orders":[7.5]}"#),
        ("unknown_order", r#"{"v":1,"orders":[{"id":"unknown-1"}]}"#),
    ];
    assert_eq!(
        parked,
        expected.map(|(reason, body)| (reason.to_owned(), body.to_owned()))
    );

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cc_header_of_a_parked_message_is_renamed() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;

    // A CC header makes the broker route the message with additional keys. If parking kept the header, a malformed
    // one would close the channel on every attempt.
    let mut elsewhere = FieldArray::default();
    elsewhere.push(AMQPValue::LongString(LongString::from("elsewhere")));
    let properties = headers(&[("CC", AMQPValue::FieldArray(elsewhere)), ("tenant", text("shop-7"))]);
    amqp.publish("overdue.due", "30m.payment", b"not an\tid", properties)
        .await;

    let worker = world.start_worker();
    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.reason(), "illegal_order_id");
    assert_eq!(parked.header("tenant").as_deref(), Some("shop-7"));
    assert!(!parked.headers.contains_key("CC") && parked.headers.contains_key("x-overdue-original-cc"));
    eventually("the message is acknowledged", async || worker.counters().messages == 1).await;
    assert_eq!(worker.counters().server_waits, 0);

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_whose_routing_key_matches_no_lane_is_parked() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;

    publish_plain(&amqp, "overdue.delay", "31m.payment", "842317").await;

    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.body, b"842317");
    assert_eq!(parked.routing_key, "31m.payment");
    world.close().await;
}

/// The message does not first wait in its lane for 30 minutes.
#[tokio::test(flavor = "multi_thread")]
async fn a_message_of_an_unknown_kind_is_parked_immediately() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;

    for key in ["30m.receipt", "30m.PAYMENT", "30m", "30m.payments.1"] {
        publish_plain(&amqp, "overdue.delay", key, "842317").await;
        amqp.wait_for_message_count("overdue.v1.parked", 1).await;
        amqp.wait_for_message_count("overdue.v2.foreign.30m", 0).await;

        let listed = world.run_cli(&["parked", "list", "--json"]).await;
        let listed: serde_json::Value = serde_json::from_slice(&listed.stdout).unwrap();
        assert_eq!(listed.as_array().unwrap().len(), 1, "{listed}");
        assert_eq!(listed[0]["reason"], "unknown_kind", "{key}");
        assert_eq!(listed[0]["body"], "842317");
        assert_eq!(listed[0]["routing_key"], key);

        run_ok(&world, &["parked", "drop", "--all", "--yes"]).await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_routing_key_determines_the_kind_unless_it_is_the_queue_name() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    // A wrong binding routes an unknown kind into the payment queue.
    let queue = "overdue.v1.due.payment";
    let exchange = "overdue.due";
    let options = lapin::options::QueueBindOptions::default();
    let arguments = FieldTable::default();
    amqp.channel
        .queue_bind(queue.into(), exchange.into(), "*.receipt".into(), options, arguments)
        .await
        .unwrap();
    let worker = world.start_worker();

    publish_plain(&amqp, exchange, "30m.receipt", order.id.as_str()).await;
    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.reason(), "unknown_kind");
    assert_eq!(parked.routing_key, "30m.receipt");
    assert_eq!(world.status(&order.id).await, "pending");

    // A message published directly to the queue has the queue's kind.
    publish_plain(&amqp, "", queue, order.id.as_str()).await;
    world.wait_for_status(&order.id, "closed").await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_update_is_silently_skipped_is_parked() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let order = world.overdue_order("tea").await;
    world
        .execute(
            "create function never() returns trigger language plpgsql as $$ begin return null; end $$;
             create trigger never before update on orders for each row execute function never()",
        )
        .await;

    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    let worker = world.start_worker();

    assert_eq!(amqp.take_parked(1).await[0].reason(), "not_closed");
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(49).reserved(1));

    worker.stop().await;
    world.close().await;
}

/// RabbitMQ sends all headers of a message in one frame (128 KiB), and adds more when it dead-letters the message.
#[tokio::test(flavor = "multi_thread")]
async fn large_headers_do_not_block_other_messages() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let amqp = world.amqp_client().await;
    let large_headers = |bytes: usize| headers(&[("note", text(&"x".repeat(bytes))), ("tenant", text("shop-7"))]);

    let mut orders = Vec::new();
    for bytes in [40_000, 90_000, 130_900] {
        let order = world.overdue_order("tea").await;
        amqp.publish(
            "overdue.delay",
            "1s.payment",
            order.id.as_str().as_bytes(),
            large_headers(bytes),
        )
        .await;
        amqp.publish("overdue.parked", "whatever", b"", large_headers(bytes))
            .await;
        orders.push(order);
    }

    let ordinary = world.overdue_order("tea").await;
    publish_plain(&amqp, "overdue.delay", "1s.payment", ordinary.id.as_str()).await;
    publish_plain(&amqp, "overdue.parked", "whatever", "").await;

    let listed = world.run_cli(&["parked", "list"]).await;
    let stdout = String::from_utf8_lossy(&listed.stdout).into_owned();
    assert!(
        listed.status.success() && stdout.matches("unknown_kind").count() == 4,
        "{stdout}"
    );
    let kept = "parked where length(headers ->> 'note') in (40000, 90000) and headers ->> 'tenant' = 'shop-7'";
    assert_eq!(
        count_rows(&world, kept).await,
        2,
        "headers that fit in a frame are kept"
    );

    let worker = world.start_worker();
    for order in orders.iter().chain([&ordinary]) {
        world.wait_for_status(&order.id, "closed").await;
    }

    worker.stop().await;
    world.close().await;
}
