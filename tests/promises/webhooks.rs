//! Events are delivered as signed webhooks and retried on failure. A failing endpoint does not affect the others.

use std::collections::HashSet;
use std::time::Duration;

use lapin::BasicProperties;
use reqwest::Method;
use serde_json::json;
use tests::{EndpointFile, Process, Receiver, Reply, World, endpoint, eventually};

use crate::helpers::{publish_plain, run_ok};

/// Declares the endpoints' queues and starts a process that delivers to them.
pub(crate) async fn start_webhook_process(world: &World, file: &EndpointFile, flags: &[&str]) -> Process {
    run_ok(world, &["topology", "declare", "--webhooks", file.path()]).await;

    let arguments = [
        "run",
        "--only",
        "webhooks",
        "--webhooks",
        file.path(),
        "--probe-every",
        "300ms",
    ];
    let process = world.start(&[&arguments[..], flags].concat());
    process.wait_for_log("running").await;
    process
}

/// Publishes an `order.closed` event per ID, as the relay does.
pub(crate) async fn publish_closed_events(world: &World, ids: impl Iterator<Item = String>) {
    let amqp = world.amqp_client().await;
    for id in ids {
        let event = json!({
            "specversion": "1.0", "id": id, "type": "order.closed", "source": "/overdue", "subject": "1", "data": {}
        });
        let properties = BasicProperties::default().with_content_type("application/cloudevents+json".into());
        amqp.publish(
            "overdue.events",
            "order.closed",
            event.to_string().as_bytes(),
            properties,
        )
        .await;
    }
}

pub(crate) fn single_id(id: &str) -> impl Iterator<Item = String> {
    std::iter::once(id.to_owned())
}

/// Returns each lane's TTL in milliseconds and its number of messages.
pub(crate) async fn lane_message_counts(world: &World) -> Vec<(u64, u64)> {
    let amqp = world.amqp_client().await;
    let mut counts = Vec::new();
    for lane in world.lanes.ours() {
        let count = amqp.message_count(&format!("overdue.v1.delay.{lane}")).await;
        counts.push((lane.ttl_ms(), u64::from(count)));
    }
    counts
}

/// Returns the distinct IDs of the events received so far.
pub(crate) fn received_event_ids(receiver: &Receiver) -> HashSet<String> {
    receiver
        .received()
        .iter()
        .map(|request| request.event()["id"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_arrives_at_its_endpoint_signed_and_once() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let process = start_webhook_process(&world, &file, &[]).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    world
        .execute("select overdue_arm('sms', '842317', now(), '{\"to\":\"+31 6\"}')")
        .await;
    eventually("the event has arrived", async || !receiver.received().is_empty()).await;

    let received = receiver.received().remove(0);
    assert_eq!(received.event()["type"], json!("timer.sms"));
    assert_eq!(received.event()["data"]["data"], json!({ "to": "+31 6" }));
    let id = received.header("webhook-id");
    assert!(id.starts_with("evt_") && !id.contains('.'), "{id}");
    assert_eq!(received.header("content-type"), "application/cloudevents+json");

    let amqp = world.amqp_client().await;
    amqp.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
    relay.stop().await;
    worker.stop().await;
    process.stop().await;
    assert_eq!(receiver.received().len(), 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_or_slow_endpoint_does_not_delay_others() {
    let world = World::new().await;
    let good = Receiver::start().await;
    let slow = Receiver::start().await;
    slow.respond_with(|_| Reply::Status(204, Vec::new(), Duration::from_secs(29)));
    let dead = "http://127.0.0.1:9/";
    let file = EndpointFile::create(
        &world,
        &[
            endpoint("good", &good.url(), ""),
            endpoint("dead", dead, ""),
            endpoint("slow", &slow.url(), "timeout_s = 30\nconcurrency = 4"),
        ],
    );
    let process = start_webhook_process(&world, &file, &[]).await;

    publish_closed_events(&world, (0..300).map(|number| format!("e-{number}"))).await;
    eventually("all events have arrived", async || {
        received_event_ids(&good).len() == 300
    })
    .await;
    assert_eq!(good.received().len(), 300, "each once");

    eventually("the slow endpoint is at its concurrency limit", async || {
        slow.concurrent_requests_max() == 4
    })
    .await;
    assert_eq!(slow.received().len(), 4);

    process.kill().await;
    world.close().await;
}

/// Two deployments have a timer of the same name, and post to one service.
#[tokio::test(flavor = "multi_thread")]
async fn ids_by_source_gives_events_of_two_deployments_distinct_webhook_ids() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let endpoints = [
        endpoint("shop", &receiver.url(), ""),
        endpoint("crm", &receiver.url(), "ids_by_source = true"),
    ];
    let file = EndpointFile::create(&world, &endpoints);
    let process = start_webhook_process(&world, &file, &[]).await;

    let amqp = world.amqp_client().await;
    for source in ["/shop/one", "/shop/two"] {
        let event = json!({ "specversion": "1.0", "id": "e-1", "type": "order.closed", "source": source, "data": {} });
        publish_plain(&amqp, "overdue.events", "order.closed", &event.to_string()).await;
    }
    eventually("both endpoints have both events", async || {
        receiver.received().len() == 4
    })
    .await;

    let ids: HashSet<String> = receiver
        .received()
        .iter()
        .map(|request| request.header("webhook-id").to_owned())
        .collect();
    assert_eq!(
        ids.len(),
        3,
        "one at the first endpoint, and one for each source at the second: {ids:?}"
    );

    process.stop().await;
    world.close().await;
}

/// The receiver accepts only `application/json`, as Express does. Only the endpoint `crm` is configured to send that.
#[tokio::test(flavor = "multi_thread")]
async fn events_rejected_for_their_content_type_are_retried_and_not_parked() {
    const EVENTS: usize = 12;

    let world = World::new().await;
    let receiver = Receiver::start().await;
    let endpoints = [
        endpoint("shop", &receiver.url(), ""),
        endpoint("crm", &receiver.url(), "content_type = \"application/json\""),
    ];
    let file = EndpointFile::create(&world, &endpoints);
    let process = start_webhook_process(&world, &file, &[]).await;

    receiver.respond_with(|_| Reply::status(204));
    publish_closed_events(&world, single_id("before")).await;
    eventually("both endpoints have accepted an event", async || {
        receiver.received().len() == 2
    })
    .await;

    receiver.respond_with(|request| match request.header("content-type") {
        "application/json" => Reply::status(204),
        _ => Reply::status(415),
    });
    publish_closed_events(&world, (0..EVENTS).map(|number| format!("e-{number}"))).await;
    process.wait_for_log("deliveries to an endpoint are paused").await;

    // Both endpoints get the earlier event and each of these once. Any further request is a retry.
    let first_attempts = 2 * (1 + EVENTS);
    eventually("several events were retried", async || {
        receiver.received().len() > first_attempts + 3
    })
    .await;
    let amqp = world.amqp_client().await;
    amqp.wait_for_message_count("overdue.v1.webhook.crm", 0).await;
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    // After the receiver is fixed, it gets every rejected event.
    let requests_before = receiver.received().len();
    receiver.respond_with(|_| Reply::status(204));
    eventually("all events arrive", async || {
        let later = receiver.received().into_iter().skip(requests_before);
        let ids: HashSet<String> = later
            .map(|request| request.event()["id"].as_str().unwrap().to_owned())
            .collect();
        ids.len() == EVENTS
    })
    .await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_events_do_not_block_others() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 1")]);
    receiver.respond_with(|received| Reply::status(if received.event()["id"] == "fine" { 204 } else { 422 }));
    run_ok(&world, &["topology", "declare", "--webhooks", file.path()]).await;
    let process = world.start(&["run", "--only", "webhooks", "--webhooks", file.path()]);
    process.wait_for_log("running").await;

    let rejected = (0..15).map(|number| format!("e-{number}"));
    publish_closed_events(&world, rejected.chain(single_id("fine"))).await;

    eventually("the last event arrives", async || {
        received_event_ids(&receiver).contains("fine")
    })
    .await;

    process.stop().await;
    world.close().await;
}

/// The broker rejects the message for the next attempt while its lane is full.
#[tokio::test(flavor = "multi_thread")]
async fn an_event_whose_retry_cannot_be_published_stays_in_its_queue() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    receiver.respond_with(|_| Reply::status(500));
    let process = start_webhook_process(&world, &file, &[]).await;

    let policy = ["policies", &world.vhost, "full"];
    let full = json!({ "pattern": "delay", "apply-to": "queues", "definition": { "max-length": 0 } });
    tests::management(Method::PUT, &policy, Some(full)).await;
    let amqp = world.amqp_client().await;
    for lane in world.lanes.ours() {
        amqp.wait_until_lane_rejects(lane).await;
    }

    publish_closed_events(&world, single_id("e-1")).await;
    eventually("the event is redelivered", async || receiver.received().len() > 1).await;

    tests::management(Method::DELETE, &policy, None).await;
    receiver.respond_with(|_| Reply::status(204));
    amqp.wait_for_message_count("overdue.v1.webhook.shop", 0).await;

    process.stop().await;
    world.close().await;
}
