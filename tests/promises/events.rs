//! Facts are announced: each once written down, sent at least once, under the same ID each time. And all that crosses
//! RabbitMQ is what `docs/asyncapi.json` says.

use std::collections::BTreeMap;
use std::time::Duration;

use lapin::options::ExchangeDeleteOptions;
use lapin::types::{AMQPValue, FieldTable};
use order::OrderId;
use serde_json::{Value, json};
use store::{Actor, CloseRequest};
use tests::{AmqpClient, World, eventually, fast_gateway_settings, gateways, read, simulator};
use worker::{PipelineSettings, UnknownOrders};

/// A queue that gets every event.
const LISTENER: &str = "listener";

pub(crate) async fn listen(foreign: &AmqpClient) {
    foreign.subscribe(LISTENER, "#").await;
}

/// Waits until there are so many events, and takes them.
pub(crate) async fn heard(foreign: &AmqpClient, count: u32) -> Vec<(String, Value)> {
    foreign.wait_for_message_count(LISTENER, count).await;
    let messages = foreign.take(LISTENER, count as usize).await;
    let event = |message: tests::QueueMessage| (message.routing_key, serde_json::from_slice(&message.body).unwrap());
    messages.into_iter().map(event).collect()
}

pub(crate) fn document() -> Value {
    serde_json::from_str(&read("docs/asyncapi.json")).unwrap()
}

/// Fails unless the value is of the schema that the document has for the payload (or the headers) of this message.
pub(crate) fn assert_message(document: &Value, message: &str, part: &str, value: &Value) {
    let mut schema = document["components"]["messages"][message][part].clone();
    assert!(schema.is_object(), "the document knows no {part} of {message}");
    schema["components"] = document["components"].clone();
    let validator = jsonschema::options()
        .should_validate_formats(true)
        .build(&schema)
        .unwrap();
    let errors: Vec<String> = validator.iter_errors(value).map(|error| error.to_string()).collect();
    assert!(errors.is_empty(), "{message} {part}: {errors:?} in {value}");
}

fn headers_json(headers: &FieldTable) -> Value {
    let value = |value: &AMQPValue| match value {
        AMQPValue::LongString(text) => json!(text.to_string()),
        AMQPValue::LongUInt(number) => json!(number),
        AMQPValue::FieldArray(values) => {
            json!(
                values
                    .as_slice()
                    .iter()
                    .map(|value| match value {
                        AMQPValue::LongString(text) => json!(text.to_string()),
                        other => json!(format!("{other:?}")),
                    })
                    .collect::<Vec<_>>()
            )
        }
        other => json!(format!("{other:?}")),
    };
    headers
        .inner()
        .iter()
        .map(|(name, header)| (name.to_string(), value(header)))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_leaves_a_row_for_256_events_and_a_message_for_each() {
    const ORDERS: u32 = 600;
    let world = World::new().await;
    world.add_stock("tea", 1_000).await;
    let foreign = world.amqp_client().await;
    listen(&foreign).await;
    let mut closings = Vec::new();
    for _ in 0..ORDERS {
        let order = world.overdue_order("tea").await;
        let (id, deadline) = (order.id, order.deadline);
        closings.push(CloseRequest {
            id,
            deadline,
            revision: None,
            payments: Vec::new(),
            recheck: None,
        });
    }
    world
        .store()
        .settle(&closings, &Actor::on_timeout("test"), None)
        .await
        .unwrap();
    let rows: Vec<i32> = sqlx::query_scalar("select events from outbox order by events")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    assert_eq!(rows, [88, 256, 256]);
    let relay = world.start_relay();
    let mut subjects: Vec<String> = heard(&foreign, ORDERS)
        .await
        .into_iter()
        .map(|(_, event)| {
            assert_eq!(event["data"]["order_id"], event["subject"]);
            event["id"].as_str().unwrap().to_owned()
        })
        .collect();
    subjects.sort_unstable();
    let mut expected: Vec<String> = closings
        .iter()
        .map(|closing| format!("payment-timeout:{}:{}", closing.id, closing.deadline))
        .collect();
    expected.sort_unstable();
    assert_eq!(subjects, expected);
    eventually("the outbox is empty", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_fact_is_announced_as_the_document_says() {
    let (world, simulator, document) = (World::new().await, simulator().await, document());
    world.add_stock("tea", 10).await;
    let foreign = world.amqp_client().await;
    listen(&foreign).await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    let (closed, paid) = (
        world.overdue_order("tea").await,
        world.create_order("tea", Duration::from_secs(3600)).await,
    );
    let paid_there = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(paid_there.id.as_str()));
    let late = world.order_at_gateway(&simulator, &[]).await;
    world.execute("delete from outbox").await;
    let cancelled = "update orders set status = 'cancelled' where id = ";
    world.execute(&format!("{cancelled} '{}'", late.id)).await;
    world
        .execute("update inventory set reserved = reserved - 1, available = available + 1")
        .await;
    assert!(simulator.ledger().pay(late.id.as_str()));

    world.pay(&paid.id, Some("by-hand")).await.unwrap();
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    for order in [&closed, &paid_there, &late] {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    let relay = world.start_relay();
    let events = heard(&foreign, 5).await;
    let found: BTreeMap<(String, String), Value> = events
        .into_iter()
        .map(|(key, event)| {
            assert_eq!(event["type"], key);
            ((key, event["subject"].as_str().unwrap().to_owned()), event)
        })
        .collect();
    let of = |kind: &str, id: &OrderId| {
        found
            .get(&(kind.to_owned(), id.to_string()))
            .unwrap_or_else(|| panic!("{kind} of {id} in {found:?}"))
    };
    for (message, kind, order) in [
        ("OrderClosed", "order.closed", &closed),
        ("OrderPaid", "order.paid", &paid),
        ("OrderPaid", "order.paid", &paid_there),
        ("PaymentLate", "payment.late", &late),
        ("PaymentRefunded", "payment.refunded", &late),
    ] {
        let event = of(kind, &order.id);
        assert_message(&document, message, "payload", event);
        assert_eq!(event["data"]["order_id"], order.id.as_str());
        assert_eq!(event["data"]["amount_minor"], 1999);
    }
    assert_eq!(
        of("order.closed", &closed.id)["id"],
        format!("payment-timeout:{}:{}", closed.id, closed.deadline)
    );
    assert_eq!(of("order.paid", &paid.id)["data"]["gateway"], Value::Null);
    assert_eq!(of("order.paid", &paid_there.id)["data"]["gateway"], "wechat");
    eventually("the outbox is empty", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    worker.stop().await;
    relay.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Between two passes events give way to orders that are being settled, so no pass may be long.
#[tokio::test(flavor = "multi_thread")]
async fn a_pass_takes_some_hundred_events_however_many_a_row_has() {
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
    eventually("the first are sent", async || world.lock_waiter_count().await == 1).await;
    assert_eq!(
        world
            .query_i64("select sum(events)::bigint from outbox where claimed_until is not null")
            .await,
        513
    );
    gate.open().await;
    eventually("all are sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_is_sent_again_has_the_same_id() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let foreign = world.amqp_client().await;
    listen(&foreign).await;
    let order = world.overdue_order("tea").await;
    let (id, deadline) = (order.id.clone(), order.deadline);
    let closing = CloseRequest {
        id,
        deadline,
        revision: None,
        payments: Vec::new(),
        recheck: None,
    };
    world
        .store()
        .settle(&[closing], &Actor::on_timeout("test"), None)
        .await
        .unwrap();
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
    let events = heard(&foreign, 2).await;
    assert_eq!(events[0].1, events[1].1, "the same, to the byte");
    eventually("the outbox is empty", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    relay.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_ours_are_as_the_document_says() {
    let (world, simulator, document) = (World::new().await, simulator().await, document());
    world.add_stock("tea", 10).await;
    let foreign = world.amqp_client().await;
    let relay = world.start_relay();
    world.create_order("tea", Duration::from_secs(1800)).await;
    foreign.wait_for_message_count("overdue.v1.delay.30m", 1).await;
    let timeout = foreign.take("overdue.v1.delay.30m", 1).await.remove(0);
    assert_message(
        &document,
        "Timeout",
        "payload",
        &serde_json::from_slice(&timeout.body).unwrap(),
    );
    relay.stop().await;

    // An order that is handed over, one that nobody knows and goes round once more, and one that is parked for it.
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
    foreign.publish_due(at_gateway.id.as_str().as_bytes()).await;
    foreign.wait_for_message_count("overdue.v1.due.gateway", 1).await;
    let check = foreign.take("overdue.v1.due.gateway", 1).await.remove(0);
    assert_message(
        &document,
        "GatewayCheck",
        "payload",
        &serde_json::from_slice(&check.body).unwrap(),
    );
    foreign.publish_due(b"nobody-knows-me").await;
    let parked = foreign.take_parked(1).await.remove(0);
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
async fn an_event_that_the_broker_does_not_take_holds_up_no_timeout() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    let foreign = world.amqp_client().await;
    foreign
        .channel
        .exchange_delete("overdue.events".into(), ExchangeDeleteOptions::default())
        .await
        .unwrap();
    world
        .execute("insert into outbox (order_id, due_at, event, event_id, data) values ('x', now(), 'order.closed', 'e', '{}')")
        .await;
    let relay = world.start_relay();
    eventually("the event was refused", async || relay.failures() >= 1).await;
    for _ in 0..50 {
        world.create_order("tea", Duration::from_secs(1800)).await;
    }
    let timeouts = "select count(*) from outbox where event is null";
    eventually("all timeouts are sent", async || world.query_i64(timeouts).await == 0).await;
    eventually("each is counted, once", async || relay.published_orders() == 50).await;
    assert_eq!(
        world.query_i64("select count(*) from outbox").await,
        1,
        "the event stays"
    );
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    eventually("it is sent, too", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    relay.stop().await;
    world.close().await;
}
