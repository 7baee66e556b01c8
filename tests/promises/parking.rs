//! What cannot be understood is set aside with its reason, its bytes and its headers, and nothing else suffers.

use broker::wire;
use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldArray, FieldTable, LongString};
use tests::{Stock, World, eventually};
use worker::{PipelineSettings, UnknownOrders};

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
fn at_once() -> PipelineSettings {
    let unknown = UnknownOrders {
        attempts_max: 1,
        ..UnknownOrders::default()
    };
    PipelineSettings {
        unknown,
        ..PipelineSettings::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_bad_message_is_parked_whole() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    let entries = vec![r#"{"id":"1"}"#; wire::ORDERS_MAX + 1].join(",");
    let cases: Vec<(&str, Vec<u8>)> = vec![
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
    ];
    let worker = world.start_worker_with(at_once());
    for (number, (reason, body)) in cases.iter().enumerate() {
        let properties = headers(&[("case", text(&number.to_string()))]).with_message_id("m-1".into());
        foreign.publish("overdue.due", "30m.payment", body, properties).await;
        let parked = foreign.take_parked(1).await.remove(0);
        assert_eq!(parked.reason(), *reason, "case {number}");
        assert_eq!(parked.body, *body, "case {number}: the bytes are the original ones");
        assert_eq!(parked.header("case"), Some(number.to_string()), "the headers are kept");
        assert_eq!(parked.header("x-overdue-original-message-id").as_deref(), Some("m-1"));
        assert!(
            parked
                .header("x-overdue-detail")
                .is_some_and(|detail| !detail.is_empty())
        );
        assert_eq!(parked.routing_key, "30m.payment");
    }
    eventually("all are acked", async || {
        worker.counters().messages == cases.len() as u64
    })
    .await;
    assert_eq!(worker.counters().parked, cases.len() as u64);
    foreign.wait_for_message_count("overdue.v1.due.payment", 0).await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_entries_park_alone_while_the_rest_settles() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let (first, last) = (world.overdue_order("tea").await, world.overdue_order("tea").await);
    let foreign = world.amqp_client().await;
    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"{}"}},{{"id":"b\tb", "note": "kept"}},7.5,{{"id":"unknown-1"}},{{"id":"{}"}}]}}"#,
        first.id, last.id
    );
    foreign
        .publish(
            "overdue.due",
            "30m.payment",
            body.as_bytes(),
            BasicProperties::default(),
        )
        .await;
    let worker = world.start_worker_with(at_once());
    world.wait_for_status(&first.id, "closed").await;
    world.wait_for_status(&last.id, "closed").await;
    let mut parked: Vec<(String, String)> = foreign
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
async fn parked_messages_go_nowhere_else() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    // A CC header tells the broker to send the message to other keys as well. Were it kept when the message is
    // parked, a malformed one would even close the channel, each time anew.
    let mut elsewhere = FieldArray::default();
    elsewhere.push(AMQPValue::LongString(LongString::from("elsewhere")));
    let properties = headers(&[("CC", AMQPValue::FieldArray(elsewhere)), ("tenant", text("shop-7"))]);
    foreign
        .publish("overdue.due", "30m.payment", b"not an\tid", properties)
        .await;
    let worker = world.start_worker();
    let parked = foreign.take_parked(1).await.remove(0);
    assert_eq!(
        (parked.reason().as_str(), parked.header("tenant").as_deref()),
        ("illegal_order_id", Some("shop-7"))
    );
    assert!(!parked.headers.contains_key("CC") && parked.headers.contains_key("x-overdue-original-cc"));
    eventually("it is acked", async || worker.counters().messages == 1).await;
    assert_eq!(worker.counters().server_waits, 0);
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_no_lane_wants_is_rescued() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    foreign
        .publish("overdue.delay", "31m.payment", b"842317", BasicProperties::default())
        .await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert_eq!(
        (parked.body.as_slice(), parked.routing_key.as_str()),
        (&b"842317"[..], "31m.payment")
    );
    world.close().await;
}

/// At once, and not after the half hour for which its lane would have held it.
#[tokio::test(flavor = "multi_thread")]
async fn a_kind_that_is_not_known_is_parked_where_it_enters() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    for key in ["30m.receipt", "30m.PAYMENT", "30m", "30m.payments.1"] {
        foreign
            .publish("overdue.delay", key, b"842317", BasicProperties::default())
            .await;
        foreign.wait_for_message_count("overdue.v1.parked", 1).await;
        foreign.wait_for_message_count("overdue.v2.foreign.30m", 0).await;
        let listed = world.run_cli(&["parked", "list", "--json"]).await;
        let listed: serde_json::Value = serde_json::from_slice(&listed.stdout).unwrap();
        assert_eq!(listed.as_array().unwrap().len(), 1, "{listed}");
        assert_eq!(listed[0]["reason"], "unknown_kind", "{key}");
        assert_eq!(
            (&listed[0]["body"], &listed[0]["routing_key"]),
            (&"842317".into(), &key.into())
        );
        assert!(
            world
                .run_cli(&["parked", "drop", "--all", "--yes"])
                .await
                .status
                .success()
        );
    }
    // One that came past the lanes, into a queue of another kind, is not taken for that kind.
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let (queue, exchange) = ("overdue.v1.due.payment", "overdue.due");
    let (options, nothing) = (lapin::options::QueueBindOptions::default(), FieldTable::default());
    foreign
        .channel
        .queue_bind(queue.into(), exchange.into(), "*.receipt".into(), options, nothing)
        .await
        .unwrap();
    let worker = world.start_worker();
    foreign
        .publish(
            exchange,
            "30m.receipt",
            order.id.as_str().as_bytes(),
            BasicProperties::default(),
        )
        .await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert_eq!(
        (parked.reason().as_str(), parked.routing_key.as_str()),
        ("unknown_kind", "30m.receipt")
    );
    assert_eq!(world.status(&order.id).await, "pending");
    // One that was sent straight to the queue is of the queue's kind.
    foreign
        .publish("", queue, order.id.as_str().as_bytes(), BasicProperties::default())
        .await;
    world.wait_for_status(&order.id, "closed").await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_nothing_closes_is_parked_and_does_not_spin() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let order = world.overdue_order("tea").await;
    world
        .execute(
            "create function never() returns trigger language plpgsql as $$ begin return null; end $$;
             create trigger never before update on orders for each row execute function never()",
        )
        .await;
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    let worker = world.start_worker();
    assert_eq!(foreign.take_parked(1).await[0].reason(), "not_closed");
    assert_eq!(
        (world.status(&order.id).await.as_str(), world.stock_levels("tea").await),
        ("pending", Stock::available(49).reserved(1))
    );
    worker.stop().await;
    world.close().await;
}

/// RabbitMQ sends all headers of a message in one frame, and adds its own when it hands the message on.
#[tokio::test(flavor = "multi_thread")]
async fn a_message_with_large_headers_harms_itself_alone() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let foreign = world.amqp_client().await;
    let large = |bytes: usize| headers(&[("note", text(&"x".repeat(bytes))), ("tenant", text("shop-7"))]);
    let mut orders = Vec::new();
    for bytes in [40_000, 90_000, 130_900] {
        let order = world.overdue_order("tea").await;
        foreign
            .publish(
                "overdue.delay",
                "1s.payment",
                order.id.as_str().as_bytes(),
                large(bytes),
            )
            .await;
        foreign.publish("overdue.parked", "whatever", b"", large(bytes)).await;
        orders.push(order);
    }
    let behind = world.overdue_order("tea").await;
    foreign
        .publish(
            "overdue.delay",
            "1s.payment",
            behind.id.as_str().as_bytes(),
            BasicProperties::default(),
        )
        .await;
    foreign
        .publish("overdue.parked", "whatever", b"", BasicProperties::default())
        .await;
    let listed = world.run_cli(&["parked", "list"]).await;
    let said = String::from_utf8_lossy(&listed.stdout).into_owned();
    assert!(
        listed.status.success() && said.matches("unknown_kind").count() == 4,
        "{said}"
    );
    let kept = "select count(*) from parked where length(headers ->> 'note') in (40000, 90000) and headers ->> 'tenant' = 'shop-7'";
    assert_eq!(world.query_i64(kept).await, 2, "what fits into a frame is kept");
    let worker = world.start_worker();
    for order in orders.iter().chain([&behind]) {
        world.wait_for_status(&order.id, "closed").await;
    }
    worker.stop().await;
    world.close().await;
}
