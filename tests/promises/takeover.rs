//! A shop hands its existing TTL queue over to Overdue by binding its dead-letter exchange to `overdue.timeouts`.

use std::time::Duration;

use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Connection};
use order::OrderId;
use reqwest::Method;
use serde_json::json;
use tests::{World, eventually, management};
use url::Url;

use crate::commands::assert_success;

/// Declares what a typical tutorial has: the queue `NAME.ttl`, whose expired messages go to the exchange `NAME` with
/// the given key, and from there to the queue `NAME.consumer`.
async fn declare_tutorial(world: &World, name: &str, kind: &str, key: &str) {
    let vhost = world.vhost.as_str();
    let (ttl_queue, consumer_queue) = (format!("{name}.ttl"), format!("{name}.consumer"));
    let arguments = json!({ "x-dead-letter-exchange": name, "x-dead-letter-routing-key": key });

    for (path, body) in [
        (["exchanges", vhost, name], json!({ "type": kind, "durable": true })),
        (
            ["queues", vhost, &ttl_queue],
            json!({ "durable": true, "arguments": arguments }),
        ),
        (["queues", vhost, &consumer_queue], json!({ "durable": true })),
    ] {
        management(Method::PUT, &path, Some(body)).await;
    }
    let binding = ["bindings", vhost, "e", name, "q", &consumer_queue];
    management(Method::POST, &binding, Some(json!({ "routing_key": key }))).await;
}

/// Binds the exchange as a user with only the permissions that the manual names.
async fn hand_over(world: &World, name: &str, key: &str) {
    let user = format!("{}-binder", world.vhost);
    let permissions = json!({ "configure": "^$", "read": format!("^{name}$"), "write": "^overdue[.]timeouts$" });
    management(
        Method::PUT,
        &["users", &user],
        Some(json!({ "password": "secret", "tags": "" })),
    )
    .await;
    management(Method::PUT, &["permissions", &world.vhost, &user], Some(permissions)).await;

    let mut url: Url = world.amqp_url.parse().unwrap();
    url.set_username(&user).unwrap();
    url.set_password(Some("secret")).unwrap();
    let connection = Connection::connect(url.as_str(), Default::default()).await.unwrap();
    let channel = connection.create_channel().await.unwrap();

    let (destination, options) = ("overdue.timeouts".into(), Default::default());
    let binding = channel.exchange_bind(destination, name.into(), key.into(), options, FieldTable::default());
    binding.await.unwrap();
    management(Method::DELETE, &["users", &user], None).await;
}

/// Lets the messages in a TTL queue expire, also those that were published before the call.
async fn expire_messages(world: &World, name: &str) {
    let policy = json!({ "pattern": format!("^{name}.ttl$"), "definition": { "max-length": 0 }, "apply-to": "queues" });
    management(Method::PUT, &["policies", &world.vhost, name], Some(policy)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_in_flight_close_after_their_exchange_is_bound() {
    // The second key looks like one of Overdue's own for another kind of timeout.
    const SHOPS: [(&str, &str); 3] = [
        ("fanout", ""),
        ("direct", "order.timer"),
        ("topic", "order.close.unpaid"),
    ];
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    world.add_stock("tea", 100).await;
    // Without a relay and a sweep, only the shop's messages can close an order.
    let worker = world.start_worker();

    for (kind, key) in SHOPS {
        declare_tutorial(&world, kind, kind, key).await;
        let publish = async |id: &OrderId, properties| {
            let body = id.as_str().as_bytes();
            amqp.publish("", &format!("{kind}.ttl"), body, properties).await;
        };
        let with_ttl = BasicProperties::default().with_expiration("1".into());

        // The first message keeps the others in the queue until the exchange is bound.
        let first = world.overdue_order("tea").await.id;
        publish(&first, BasicProperties::default()).await;
        publish(&first, with_ttl.clone()).await;
        for _ in 0..10 {
            publish(&world.overdue_order("tea").await.id, with_ttl.clone()).await;
        }
        let paid = world.create_order("tea", Duration::from_hours(1)).await.id;
        world.pay(&paid, None).await.unwrap();
        publish(&paid, with_ttl.clone()).await;
        publish(&world.create_order("tea", Duration::from_hours(1)).await.id, with_ttl).await;

        hand_over(&world, kind, key).await;
        expire_messages(&world, kind).await;
        amqp.wait_for_message_count(&format!("{kind}.consumer"), 14).await;
    }

    eventually("all messages are handled", async || {
        let counters = worker.counters();
        counters.closed == 33 && counters.waiting == 3
    })
    .await;
    worker.stop().await;

    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'pending'")
            .await,
        3
    );
    assert_eq!(world.stock_levels("tea").await.available, 94);
    assert_eq!(amqp.message_count("overdue.v1.parked").await, 0);
    assert_success(&world.run_cli(&["topology", "verify"]).await);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deployment_without_the_exchange_runs_until_it_is_declared() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    management(Method::DELETE, &["exchanges", &world.vhost, "overdue.timeouts"], None).await;
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.timeouts"], None).await;

    let process = world.start(&["run", "--only", "worker"]);
    process.wait_for_log("running").await;
    let create = [
        "order",
        "create",
        "A-1",
        "--item=tea=1",
        "--payment-timeout=1ms",
        "--unscheduled",
    ];
    assert_success(&world.run_cli(&create).await);
    assert_eq!(world.query_i64("select count(*) from outbox").await, 0);
    assert_success(&world.run_cli(&["publish", "--after=1s", "A-1"]).await);
    world.wait_for_status(&OrderId::new("A-1").unwrap(), "closed").await;

    let topology = broker::Topology::new(&world.lanes);
    assert!(broker::queue_depths(&topology, &world.broker()).await.is_ok());
    let verified = world.run_cli(&["topology", "verify"]).await;
    assert!(String::from_utf8_lossy(&verified.stdout).contains("exchange overdue.timeouts"));

    // A publisher that used the delayed-message plugin changes only its exchange.
    assert_success(&world.run_cli(&["topology", "declare"]).await);
    let order = world.overdue_order("tea").await;
    let mut headers = FieldTable::default();
    headers.insert("x-delay".into(), AMQPValue::LongInt(1_800_000));
    let (body, properties) = (
        order.id.as_str().as_bytes(),
        BasicProperties::default().with_headers(headers),
    );
    let amqp = world.amqp_client().await;
    amqp.publish("overdue.timeouts", "order.delay", body, properties).await;

    world.wait_for_status(&order.id, "closed").await;
    process.wait_for_log("sets the header x-delay").await;
    process
        .wait_for_log("messages arrive through the exchange overdue.timeouts")
        .await;

    process.stop().await;
    world.close().await;
}
