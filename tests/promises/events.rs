//! Each event is stored once and published at least once, always with the same ID. All messages in RabbitMQ conform
//! to `docs/asyncapi.json`.

use std::time::Duration;

use lapin::options::ExchangeDeleteOptions;
use lapin::types::{AMQPValue, FieldTable};
use order::OrderId;
use serde_json::{Value, json};
use store::orders::Actor;
use tests::{AmqpClient, World, eventually, fast_gateway_settings, gateways, read, simulator};
use worker::{PipelineSettings, UnknownOrders};

use crate::closing::close_request;

/// A queue that gets every event.
const LISTENER: &str = "listener";

pub(crate) async fn subscribe_to_events(amqp: &AmqpClient) {
    amqp.subscribe(LISTENER, "#").await;
}

pub(crate) async fn wait_for_empty_outbox(world: &World) {
    let rows = "select count(*) from outbox";
    eventually("the outbox is empty", async || world.query_i64(rows).await == 0).await;
}

/// Waits for `count` events, and returns the routing key and body of each.
pub(crate) async fn take_events(amqp: &AmqpClient, count: u32) -> Vec<(String, Value)> {
    amqp.wait_for_message_count(LISTENER, count).await;
    let messages = amqp.take(LISTENER, count as usize).await;

    messages
        .into_iter()
        .map(|message| (message.routing_key, serde_json::from_slice(&message.body).unwrap()))
        .collect()
}

pub(crate) fn asyncapi_document() -> Value {
    serde_json::from_str(&read("docs/asyncapi.json")).unwrap()
}

/// Asserts that the value matches the documented schema of a message's `part`: `payload` or `headers`.
pub(crate) fn assert_message(document: &Value, message: &str, part: &str, value: &Value) {
    let mut schema = document["components"]["messages"][message][part].clone();
    assert!(schema.is_object(), "the document has no {part} for {message}");
    schema["components"] = document["components"].clone();

    let validator = jsonschema::options()
        .should_validate_formats(true)
        .build(&schema)
        .unwrap();
    let errors: Vec<String> = validator.iter_errors(value).map(|error| error.to_string()).collect();
    assert!(errors.is_empty(), "{message} {part}: {errors:?} in {value}");
}

fn amqp_value_json(value: &AMQPValue) -> Value {
    match value {
        AMQPValue::LongString(text) => json!(text.to_string()),
        AMQPValue::LongUInt(number) => json!(number),
        AMQPValue::FieldArray(values) => values.as_slice().iter().map(amqp_value_json).collect(),
        other => json!(format!("{other:?}")),
    }
}

fn headers_json(headers: &FieldTable) -> Value {
    headers
        .inner()
        .iter()
        .map(|(name, header)| (name.to_string(), amqp_value_json(header)))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn events_are_stored_256_per_row_and_published_individually() {
    const ORDERS: u32 = 600;
    let world = World::new().await;
    world.add_stock("tea", 1_000).await;
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;

    let mut requests = Vec::new();
    for _ in 0..ORDERS {
        let order = world.overdue_order("tea").await;
        requests.push(close_request(&order));
    }
    world
        .store()
        .close(&requests, &Actor::on_timeout("test"), None)
        .await
        .unwrap();

    let rows: Vec<i32> = sqlx::query_scalar("select events from outbox order by events")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    assert_eq!(rows, [88, 256, 256]);

    let relay = world.start_relay();
    let mut event_ids = Vec::new();
    for (_, event) in take_events(&amqp, ORDERS).await {
        assert_eq!(event["data"]["order_id"], event["subject"]);
        event_ids.push(event["id"].as_str().unwrap().to_owned());
    }
    event_ids.sort_unstable();

    let mut expected: Vec<String> = requests
        .iter()
        .map(|request| format!("payment-timeout:{}:{}", request.id, request.deadline))
        .collect();
    expected.sort_unstable();
    assert_eq!(event_ids, expected);
    wait_for_empty_outbox(&world).await;

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn order_and_payment_events_match_their_documented_schemas() {
    let world = World::new().await;
    let simulator = simulator().await;
    let document = asyncapi_document();
    world.add_stock("tea", 10).await;
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    let closed = world.overdue_order("tea").await;
    let paid = world.create_order("tea", Duration::from_hours(1)).await;
    let paid_at_gateway = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(paid_at_gateway.id.as_str()));

    // The shop cancels this order with plain SQL, and the customer pays afterwards.
    let late = world.order_at_gateway(&simulator, &[]).await;
    world.execute("delete from outbox").await;
    let cancel = format!("update orders set status = 'cancelled' where id = '{}'", late.id);
    world.execute(&cancel).await;
    world
        .execute("update inventory set reserved = reserved - 1, available = available + 1")
        .await;
    assert!(simulator.ledger().pay(late.id.as_str()));

    world.pay(&paid.id, Some("by-hand")).await.unwrap();
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    for order in [&closed, &paid_at_gateway, &late] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }
    let relay = world.start_relay();

    let events = take_events(&amqp, 5).await;
    for (routing_key, event) in &events {
        assert_eq!(event["type"], *routing_key);
    }

    let find_event = |kind: &str, id: &OrderId| {
        events
            .iter()
            .map(|(_, event)| event)
            .find(|event| event["type"] == kind && event["subject"] == id.as_str())
            .unwrap_or_else(|| panic!("no {kind} for {id} in {events:?}"))
    };
    for (message, kind, order) in [
        ("OrderClosed", "order.closed", &closed),
        ("OrderPaid", "order.paid", &paid),
        ("OrderPaid", "order.paid", &paid_at_gateway),
        ("PaymentLate", "payment.late", &late),
        ("PaymentRefunded", "payment.refunded", &late),
    ] {
        let event = find_event(kind, &order.id);
        assert_message(&document, message, "payload", event);
        assert_eq!(event["data"]["order_id"], order.id.as_str());
        assert_eq!(event["data"]["amount_minor"], 1999);
    }

    assert_eq!(
        find_event("order.closed", &closed.id)["id"],
        format!("payment-timeout:{}:{}", closed.id, closed.deadline)
    );
    assert_eq!(find_event("order.paid", &paid.id)["data"]["gateway"], Value::Null);
    assert_eq!(
        find_event("order.paid", &paid_at_gateway.id)["data"]["gateway"],
        "wechat"
    );
    wait_for_empty_outbox(&world).await;

    worker.stop().await;
    relay.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The relay yields to the settling of orders only between passes, so each pass must be short.
#[tokio::test(flavor = "multi_thread")]
async fn a_relay_pass_is_limited_by_events_rather_than_rows() {
    let world = World::new().await;
    world
        .execute(
            "insert into outbox (order_id, due_at, event, event_id, data, events)
             select 'x-' || n, clock_timestamp(), 'order.closed', 'e-' || n, '{}', case n when 1 then 1 else 256 end
             from generate_series(1, 20) n",
        )
        .await;

    let gate = world.block_at("delete on outbox").await;
    let relay = world.start_relay();
    eventually("the first pass has published", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    let claimed = "select sum(events)::bigint from outbox where claimed_until is not null";
    assert_eq!(world.query_i64(claimed).await, 1 + 256 + 256, "the first three rows");

    gate.open().await;
    wait_for_empty_outbox(&world).await;

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_is_sent_again_has_the_same_id() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;
    let order = world.overdue_order("tea").await;
    let request = close_request(&order);
    world
        .store()
        .close(&[request], &Actor::on_timeout("test"), None)
        .await
        .unwrap();

    // Kill the relay after it has published the event, but before it deletes the row.
    let gate = world.block_at("delete on outbox").await;
    let relay = world.start(&["run", "--only", "relay"]);
    eventually("the relay is about to delete", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    relay.kill().await;
    world.terminate_database_sessions().await;
    gate.open().await;
    world.expire_leases().await;

    let relay = world.start(&["run", "--only", "relay"]);
    let events = take_events(&amqp, 2).await;
    assert_eq!(events[0].1, events[1].1, "both copies are identical");
    wait_for_empty_outbox(&world).await;

    relay.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timeout_gateway_and_parked_messages_match_their_documented_schemas() {
    let world = World::new().await;
    let simulator = simulator().await;
    let document = asyncapi_document();
    world.add_stock("tea", 10).await;
    let amqp = world.amqp_client().await;

    let relay = world.start_relay();
    world.create_order("tea", Duration::from_mins(30)).await;
    amqp.wait_for_message_count("overdue.v1.delay.30m", 1).await;
    let timeout = amqp.take("overdue.v1.delay.30m", 1).await.remove(0);
    assert_message(
        &document,
        "Timeout",
        "payload",
        &serde_json::from_slice(&timeout.body).unwrap(),
    );
    relay.stop().await;

    // Without gateway pipelines, the message for the gateway check stays in its queue.
    let at_gateway = world.order_at_gateway(&simulator, &[]).await;
    let unknown = UnknownOrders {
        attempts_max: 2,
        ..UnknownOrders::default()
    };
    let settings = PipelineSettings {
        gateway_pipelines: 0,
        unknown,
        ..PipelineSettings::default()
    };
    let worker = world.start_worker_with_gateways(gateways(&simulator, fast_gateway_settings()), settings);

    amqp.publish_due(at_gateway.id.as_str().as_bytes()).await;
    amqp.wait_for_message_count("overdue.v1.due.gateway", 1).await;
    let check = amqp.take("overdue.v1.due.gateway", 1).await.remove(0);
    assert_message(
        &document,
        "GatewayCheck",
        "payload",
        &serde_json::from_slice(&check.body).unwrap(),
    );

    // An unknown order is retried once and then parked.
    amqp.publish_due(b"unknown-order").await;
    let parked = amqp.take_parked(1).await.remove(0);
    let headers = headers_json(&parked.headers);
    assert_message(&document, "Parked", "headers", &headers);
    assert_eq!(
        headers["x-overdue-attempts-made"], 1,
        "one attempt came before the last"
    );
    assert_eq!(headers["x-overdue-history"].as_array().unwrap().len(), 1);

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_rejected_by_the_broker_does_not_block_timeouts() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    let amqp = world.amqp_client().await;
    amqp.channel
        .exchange_delete("overdue.events".into(), ExchangeDeleteOptions::default())
        .await
        .unwrap();

    let insert = "insert into outbox (order_id, due_at, event, event_id, data)
                  values ('x', now(), 'order.closed', 'e', '{}')";
    world.execute(insert).await;
    let relay = world.start_relay();
    eventually("the event is rejected", async || relay.failures() >= 1).await;

    for _ in 0..50 {
        world.create_order("tea", Duration::from_mins(30)).await;
    }
    let timeouts = "select count(*) from outbox where event is null";
    eventually("all timeouts are sent", async || world.query_i64(timeouts).await == 0).await;
    eventually("each order is counted once", async || relay.published_orders() == 50).await;
    assert_eq!(
        world.query_i64("select count(*) from outbox").await,
        1,
        "the event stays"
    );

    // The event is published once the exchange exists again.
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    wait_for_empty_outbox(&world).await;

    relay.stop().await;
    world.close().await;
}
