//! Webhooks: events that are signed, delivered, tried again, given up; one endpoint's trouble is no other's.

use std::collections::HashSet;
use std::time::Duration;

use lapin::BasicProperties;
use reqwest::Method;
use serde_json::json;
use tests::{EndpointFile, Process, Receiver, Reply, World, endpoint, eventually};

/// Declares the queues of these endpoints, and starts the role.
pub(crate) async fn start(world: &World, file: &EndpointFile, more: &[&str]) -> Process {
    let declared = world.run_cli(&["topology", "declare", "--webhooks", file.path()]).await;
    assert!(declared.status.success(), "{declared:?}");
    let arguments = [
        "run",
        "--only",
        "webhooks",
        "--webhooks",
        file.path(),
        "--probe-every",
        "300ms",
    ];
    let process = world.start(&[&arguments[..], more].concat());
    process.wait_for_log("running").await;
    process
}

/// Announces events as the relay does.
pub(crate) async fn announce(world: &World, ids: impl Iterator<Item = String>) {
    let foreign = world.amqp_client().await;
    for id in ids {
        let event = json!({ "specversion": "1.0", "id": id, "type": "order.closed", "source": "/overdue", "data": {} });
        let properties = BasicProperties::default().with_content_type("application/cloudevents+json".into());
        foreign
            .publish(
                "overdue.events",
                "order.closed",
                event.to_string().as_bytes(),
                properties,
            )
            .await;
    }
}

pub(crate) fn one(id: &str) -> impl Iterator<Item = String> {
    std::iter::once(id.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_arrives_at_its_endpoint_signed_and_once() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let process = start(&world, &file, &[]).await;
    let roles = [world.start_relay(), world.start_worker()];
    world
        .execute("select overdue_arm('sms', '842317', now(), '{\"to\":\"+31 6\"}')")
        .await;
    eventually("it has arrived", async || !receiver.received().is_empty()).await;
    let received = receiver.received().remove(0);
    assert_eq!(
        (&received.event()["type"], &received.event()["data"]["data"]),
        (&json!("timer.sms"), &json!({ "to": "+31 6" }))
    );
    let id = received.header("webhook-id");
    assert!(id.starts_with("evt_") && !id.contains('.'), "{id}");
    assert_eq!(received.header("content-type"), "application/cloudevents+json");
    let foreign = world.amqp_client().await;
    foreign.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
    for roles in roles {
        roles.stop().await;
    }
    process.stop().await;
    assert_eq!(receiver.received().len(), 1);
    world.close().await;
}

pub(crate) async fn queues(world: &World) -> Vec<(u64, u64)> {
    let foreign = world.amqp_client().await;
    let mut found = Vec::new();
    for lane in world.lanes.ours() {
        let options = lapin::options::QueueDeclareOptions {
            passive: true,
            ..Default::default()
        };
        let name = format!("overdue.v1.delay.{lane}");
        let queue = foreign
            .channel
            .queue_declare(name.as_str().into(), options, lapin::types::FieldTable::default())
            .await
            .unwrap();
        found.push((lane.ttl_ms(), u64::from(queue.message_count())));
    }
    found
}

/// The events that were sent so far, each once.
pub(crate) fn arrived(receiver: &Receiver) -> HashSet<String> {
    receiver
        .received()
        .iter()
        .map(|it| it.event()["id"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_endpoint_that_is_dead_or_slow_delays_no_other() {
    let (world, good, slow) = (World::new().await, Receiver::start().await, Receiver::start().await);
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
    let process = start(&world, &file, &[]).await;
    announce(&world, (0..300).map(|number| format!("e-{number}"))).await;
    eventually("all have arrived", async || arrived(&good).len() == 300).await;
    assert_eq!(good.received().len(), 300, "each once");
    eventually("the slow one has as many as it may", async || {
        slow.concurrent_requests_max() == 4
    })
    .await;
    assert_eq!(slow.received().len(), 4);
    process.kill().await;
    world.close().await;
}

/// Two deployments have a timer of the same name, and post to one service.
#[tokio::test(flavor = "multi_thread")]
async fn events_of_two_deployments_have_ids_of_their_own_where_the_endpoint_asks_for_it() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let endpoints = [
        endpoint("shop", &receiver.url(), ""),
        endpoint("crm", &receiver.url(), "ids_by_source = true"),
    ];
    let file = EndpointFile::create(&world, &endpoints);
    let process = start(&world, &file, &[]).await;
    let foreign = world.amqp_client().await;
    for source in ["/shop/one", "/shop/two"] {
        let event = json!({ "specversion": "1.0", "id": "e-1", "type": "order.closed", "source": source, "data": {} });
        foreign
            .publish(
                "overdue.events",
                "order.closed",
                event.to_string().as_bytes(),
                BasicProperties::default(),
            )
            .await;
    }
    eventually("both have arrived at both", async || receiver.received().len() == 4).await;
    let ids: HashSet<String> = receiver
        .received()
        .iter()
        .map(|it| it.header("webhook-id").to_owned())
        .collect();
    assert_eq!(
        ids.len(),
        3,
        "one at the first endpoint, and one for each source at the second: {ids:?}"
    );
    process.stop().await;
    world.close().await;
}

/// Express reads `application/json` alone.
#[tokio::test(flavor = "multi_thread")]
async fn while_every_event_is_refused_none_is_parked_and_an_endpoint_may_name_its_media_type() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let endpoints = [
        endpoint("shop", &receiver.url(), ""),
        endpoint("crm", &receiver.url(), "content_type = \"application/json\""),
    ];
    let file = EndpointFile::create(&world, &endpoints);
    let process = start(&world, &file, &[]).await;
    receiver.respond_with(|_| Reply::status(204));
    announce(&world, std::iter::once("before".to_owned())).await;
    eventually("both have taken it", async || receiver.received().len() == 2).await;
    receiver.respond_with(|received| {
        Reply::status(if received.header("content-type") == "application/json" {
            204
        } else {
            415
        })
    });
    announce(&world, (0..12).map(|number| format!("e-{number}"))).await;
    process.wait_for_log("deliveries to an endpoint are paused").await;
    let again = async || receiver.received().len() > 2 + 2 * 12 + 3;
    eventually("some have come again", again).await;
    let foreign = world.amqp_client().await;
    foreign.wait_for_message_count("overdue.v1.webhook.crm", 0).await;
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;
    let refused = receiver.received().len();
    receiver.respond_with(|_| Reply::status(204));
    eventually("all arrive", async || {
        let later = receiver.received().into_iter().skip(refused);
        let ids: HashSet<String> = later.map(|it| it.event()["id"].as_str().unwrap().to_owned()).collect();
        ids.len() == 12
    })
    .await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_that_are_refused_hold_up_no_others() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 1")]);
    receiver.respond_with(|received| Reply::status(if received.event()["id"] == "fine" { 204 } else { 422 }));
    assert!(
        world
            .run_cli(&["topology", "declare", "--webhooks", file.path()])
            .await
            .status
            .success()
    );
    let process = world.start(&["run", "--only", "webhooks", "--webhooks", file.path()]);
    process.wait_for_log("running").await;
    announce(
        &world,
        (0..15)
            .map(|number| format!("e-{number}"))
            .chain(std::iter::once("fine".to_owned())),
    )
    .await;
    eventually("it arrives", async || {
        receiver.received().iter().any(|it| it.event()["id"] == "fine")
    })
    .await;
    process.stop().await;
    world.close().await;
}

/// The broker refuses the message of the next attempt while its lane is full.
#[tokio::test(flavor = "multi_thread")]
async fn an_event_whose_retry_is_refused_stays_in_its_queue() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    receiver.respond_with(|_| Reply::status(500));
    let process = start(&world, &file, &[]).await;
    let policy = ["policies", &world.vhost, "full"];
    let full = json!({ "pattern": "delay", "apply-to": "queues", "definition": { "max-length": 0 } });
    tests::management(Method::PUT, &policy, Some(full)).await;
    let foreign = world.amqp_client().await;
    for lane in world.lanes.ours() {
        foreign.wait_until_lane_rejects(lane).await;
    }
    announce(&world, one("e-1")).await;
    eventually("it comes again from its queue", async || receiver.received().len() > 1).await;
    tests::management(Method::DELETE, &policy, None).await;
    receiver.respond_with(|_| Reply::status(204));
    foreign.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
    process.stop().await;
    world.close().await;
}
