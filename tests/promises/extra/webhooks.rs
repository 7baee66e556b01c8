//! Webhook delivery to endpoints that fail: retries, parking, the circuit breaker, stops, and address checks.

mod signatures;

use std::time::Duration;

use lapin::BasicProperties;
use serde_json::Value;
use tests::{EndpointFile, Process, Receiver, Reply, World, endpoint, eventually, use_own_resolver};
use url::Url;

use crate::webhooks::{
    lane_message_counts, publish_closed_events, received_event_ids, single_id, start_webhook_process,
};

/// A part of every [`Receiver`]'s URL. Endpoint URLs can contain secrets, so it must not be logged or listed.
const URL_SECRET: &str = "of-the-shop";

#[tokio::test(flavor = "multi_thread")]
async fn failed_deliveries_are_retried_with_the_same_id_and_rejected_ones_are_parked() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let process = start_webhook_process(&world, &file, &[]).await;
    let amqp = world.amqp_client().await;
    let webhook_ids = |id: &str| -> Vec<String> {
        receiver
            .received()
            .into_iter()
            .filter(|received| received.event()["id"] == id)
            .map(|received| received.header("webhook-id").to_owned())
            .collect()
    };

    // Redirects and dropped connections are retried.
    let redirect_target = Receiver::start().await;
    let location = vec![("location", redirect_target.url())];
    for (id, reply) in [
        ("redirected", Reply::Status(302, location, Duration::ZERO)),
        ("dropped", Reply::Disconnect),
    ] {
        receiver.respond_with(move |_| reply.clone());
        publish_closed_events(&world, single_id(id)).await;
        // The first retry is due after about five seconds.
        eventually("the event is in a lane", async || messages_in_lanes(&world).await == 1).await;

        receiver.respond_with(|_| Reply::status(204));
        eventually("the event is retried", async || webhook_ids(id).len() == 2).await;
        assert_eq!(webhook_ids(id)[0], webhook_ids(id)[1], "the same ID each time");
        amqp.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
    }
    assert_eq!(redirect_target.connection_count(), 0, "no redirect is followed");

    // A rejected event is retried at first.
    receiver.respond_with(|received| match received.event()["id"].as_str() {
        Some("refused") => Reply::status(422),
        Some("asks-for-time") => Reply::Status(429, vec![("retry-after", "3600".to_owned())], Duration::ZERO),
        _ => Reply::status(204),
    });
    publish_closed_events(&world, single_id("refused")).await;
    eventually("the event is in a lane", async || messages_in_lanes(&world).await == 1).await;

    // Once the endpoint accepts another event, the rejected one must be the problem, and is parked.
    publish_closed_events(&world, single_id("fine")).await;
    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.reason(), "webhook_refused");
    assert_eq!(parked.header("x-overdue-endpoint").as_deref(), Some("shop"));
    assert_eq!(parked.header("x-overdue-event").as_deref(), Some("order.closed"));
    assert_eq!(parked.routing_key, "1s.webhook.shop");

    // `Retry-After` selects the lane.
    publish_closed_events(&world, single_id("asks-for-time")).await;
    eventually("the event waits in a lane of at least an hour", async || {
        let longest_used_lane = lane_message_counts(&world)
            .await
            .into_iter()
            .filter(|(_, messages)| *messages > 0)
            .max_by_key(|(ttl_ms, _)| *ttl_ms);
        longest_used_lane.is_some_and(|(ttl_ms, messages)| ttl_ms >= 3_600_000 && messages == 1)
    })
    .await;

    process.stop().await;
    world.close().await;
}

async fn messages_in_lanes(world: &World) -> u64 {
    lane_message_counts(world)
        .await
        .iter()
        .map(|(_, messages)| messages)
        .sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn circuit_opens_for_an_unavailable_endpoint_and_probes_use_no_attempts() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 1")]);
    receiver.respond_with(|_| Reply::status(503));
    let process = start_webhook_process(&world, &file, &["--listen", "127.0.0.1:0"]).await;

    publish_closed_events(&world, (0..200).map(|number| format!("e-{number}"))).await;
    process.wait_for_log("deliveries to an endpoint are paused").await;
    let base = process.http_base().await;
    let metrics = scrape_metrics(&base).await;
    assert!(metrics.contains("overdue_webhook_circuit_open{endpoint=\"shop\"} 1"));

    // Only the ten failures that opened the circuit count as attempts.
    eventually("the endpoint is probed three times", async || {
        delivery_count(&base, "probed").await >= 3
    })
    .await;
    assert_eq!(delivery_count(&base, "retried").await, 10);

    receiver.respond_with(|_| Reply::status(204));
    process.wait_for_log("responds again").await;
    eventually("all events have arrived", async || {
        received_event_ids(&receiver).len() == 200
    })
    .await;
    let metrics = scrape_metrics(&base).await;
    assert!(metrics.contains("overdue_webhook_circuit_open{endpoint=\"shop\"} 0"));
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);

    process.stop().await;
    world.close().await;
}

async fn scrape_metrics(base: &str) -> String {
    let response = tests::http::get(format!("{base}/metrics")).await.unwrap();
    response.text().await.unwrap()
}

/// Returns the number of deliveries with this outcome, for all endpoints together.
async fn delivery_count(base: &str, outcome: &str) -> u64 {
    let last_label = format!("outcome=\"{outcome}\"}} ");
    scrape_metrics(base)
        .await
        .lines()
        .filter(|line| line.starts_with("overdue_webhook_deliveries_total"))
        .filter_map(|line| line.split_once(&last_label))
        .filter_map(|(_, value)| value.parse::<u64>().ok())
        .sum()
}

fn peak_memory_kb(process: &Process) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    peak.trim().trim_end_matches(" kB").parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_and_slow_responses_neither_block_deliveries_nor_exhaust_memory() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "timeout_s = 2")]);
    receiver.respond_with(|received| match received.event()["id"].as_str() {
        Some("flood") => Reply::EndlessBody,
        Some("sleep") => Reply::Status(204, Vec::new(), Duration::from_secs(60)),
        _ => Reply::status(204),
    });
    let process = start_webhook_process(&world, &file, &["--listen", "127.0.0.1:0"]).await;
    let base = process.http_base().await;

    publish_closed_events(&world, ["flood", "sleep", "fine"].into_iter().map(str::to_owned)).await;
    // The endless response counts as a success, because its body is not read to the end.
    eventually("two events are delivered", async || {
        delivery_count(&base, "delivered").await == 2
    })
    .await;
    eventually("the slow delivery is retried", async || {
        delivery_count(&base, "retried").await == 1
    })
    .await;

    let log = process.log_text();
    assert!(!log.contains(URL_SECRET), "{log}");
    let peak_kb = peak_memory_kb(&process);
    assert!(peak_kb < 300_000, "{peak_kb} kB of memory");

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn endpoint_that_returns_410_is_stopped_until_an_operator_resumes_it() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 1")]);
    receiver.respond_with(|_| Reply::status(410));
    let process = start_webhook_process(&world, &file, &[]).await;

    publish_closed_events(&world, (0..20).map(|number| format!("e-{number}"))).await;
    process.wait_for_log("it is stopped").await;
    process.wait_for_log("its events wait in its queue").await;
    let stopped = "select count(*) from webhook_endpoints where name = 'shop' and reason like '%410%'";
    assert_eq!(world.query_i64(stopped).await, 1);
    let stop_events = "select count(*) from outbox where event = 'endpoint.stopped'";
    assert_eq!(world.query_i64(stop_events).await, 1);
    assert_eq!(receiver.received().len(), 1, "nothing more is sent");

    // The stop survives a restart.
    process.kill().await;
    let process = start_webhook_process(&world, &file, &[]).await;
    process.wait_for_log("its events wait in its queue").await;

    let output = world
        .run_cli(&["webhook", "list", "--webhooks", file.path(), "--json"])
        .await;
    let list: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(list[0]["stopped"]["reason"].as_str().unwrap().contains("410"), "{list}");
    assert!(!list.to_string().contains(URL_SECRET), "{list}");
    assert_eq!(receiver.received().len(), 1);

    receiver.respond_with(|_| Reply::status(204));
    let output = world.run_cli(&["webhook", "resume", "shop"]).await;
    assert!(output.status.success(), "{output:?}");
    eventually("all have arrived", async || received_event_ids(&receiver).len() == 20).await;

    let output = world.run_cli(&["webhook", "resume", "shop"]).await;
    assert_eq!(output.status.code(), Some(1), "the endpoint is not stopped");

    // An operator can stop the endpoint too.
    let output = world
        .run_cli(&["webhook", "stop", "shop", "--reason", "maintenance"])
        .await;
    assert!(output.status.success());
    process.wait_for_log("an endpoint is stopped").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_events_are_requeued_by_filter_and_exhausted_ones_are_parked() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(
        &world,
        &[
            endpoint("shop", &receiver.url(), ""),
            endpoint("crm", &receiver.url(), ""),
        ],
    );

    // A rejected event is parked only if its endpoint accepts other events.
    receiver.respond_with(|received| {
        let is_fine = received.event()["id"].as_str().is_some_and(|id| id.starts_with("fine"));
        Reply::status(if is_fine { 204 } else { 422 })
    });
    let process = start_webhook_process(&world, &file, &[]).await;

    publish_closed_events(&world, (0..5).map(|number| format!("e-{number}"))).await;
    eventually("both endpoints reject all events", async || {
        receiver.received().len() >= 10
    })
    .await;
    let roles = [world.start_relay(), world.start_worker()];
    let worker_process = world.start(&["run", "--only", "worker"]);
    let parked = "select count(*) from parked where state = 'held' and reason = 'webhook_refused'";
    // An event must be accepted after the rejections are recorded. That moment is not observable, so keep sending.
    eventually("the events are parked for both endpoints", async || {
        publish_closed_events(&world, single_id("fine")).await;
        world.query_i64(parked).await == 10
    })
    .await;

    receiver.respond_with(|_| Reply::status(204));
    let attempts = || {
        receiver
            .received()
            .iter()
            .filter(|received| received.event()["id"] != "fine")
            .count()
    };
    let before = attempts();

    let requeue = async |filter: &[&str]| world.run_cli(&[&["parked", "requeue"], filter].concat()).await;
    let filters_without_match: [&[&str]; 3] = [
        &["--endpoint", "shop", "--event", "order.paid"],
        &["--endpoint", "nobody"],
        &["--endpoint", "shop", "--older-than", "1h"],
    ];
    for filter in filters_without_match {
        let output = requeue(filter).await;
        assert_eq!(output.status.code(), Some(1), "{filter:?}: {output:?}");
    }

    let output = requeue(&["--endpoint", "shop", "--event", "order.closed", "--newer-than", "1h"]).await;
    assert!(output.status.success(), "{output:?}");
    eventually("the requeued events arrive", async || attempts() == before + 5).await;
    assert_eq!(world.query_i64(parked).await, 5, "those of the other endpoint stay");

    // An event that fails its tenth and last attempt is parked.
    let mut headers = lapin::types::FieldTable::default();
    headers.insert("x-overdue-attempt".into(), lapin::types::AMQPValue::LongUInt(9));
    receiver.respond_with(|_| Reply::status(500));
    let properties = BasicProperties::default().with_headers(headers);
    world
        .amqp_client()
        .await
        .publish("overdue.lanes", "now.webhook.shop", br#"{"id":"last"}"#, properties)
        .await;
    let exhausted = "select count(*) from parked
                     where reason = 'webhook_exhausted' and attempts = 10 and headers->>'x-overdue-endpoint' = 'shop'";
    eventually("the message is parked", async || world.query_i64(exhausted).await == 1).await;

    for role in roles {
        role.stop().await;
    }

    worker_process.kill().await;
    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_addresses_are_rejected_before_connecting() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let public_only_endpoint = |name: &str, url: &str| endpoint(name, url, "").replace("allow_private = true\n", "");

    // A URL that is obviously private is rejected at startup.
    for url in [&receiver.url(), "http://localhost:1/"] {
        let file = EndpointFile::create(&world, &[public_only_endpoint("shop", url)]);
        let output = world
            .run_cli(&["run", "--only", "webhooks", "--webhooks", file.path()])
            .await;
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{url}: {stderr}");
        assert!(stderr.contains("not a public address"), "{url}: {stderr}");
        assert!(!stderr.contains("whsec_"), "{url}: {stderr}");
    }

    // Other host names are checked when they are resolved. The test's resolver returns a loopback address.
    let port = Url::parse(&receiver.url()).unwrap().port().unwrap();
    let file = EndpointFile::create(
        &world,
        &[public_only_endpoint("shop", &format!("https://shop.test:{port}/"))],
    );
    let output = world.run_cli(&["topology", "declare", "--webhooks", file.path()]).await;
    assert!(output.status.success(), "{output:?}");
    let mut command = world.command(&["run", "--only", "webhooks", "--webhooks", file.path()]);
    use_own_resolver(&mut command);
    let process = world.start_command(command);

    publish_closed_events(&world, single_id("e-1")).await;
    process.wait_for_log("not a public address").await;
    assert_eq!(receiver.connection_count(), 0);

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn untrusted_certificate_is_rejected() {
    let world = World::new().await;

    // The test broker's TLS port serves as an endpoint with a certificate that the process does not trust.
    let amqp_url = tests::env("OVERDUE_TEST_TLS_AMQP_URL");
    let (_, address) = amqp_url.rsplit_once('@').unwrap();
    let file = EndpointFile::create(&world, &[endpoint("shop", &format!("https://{address}/"), "")]);
    let process = start_webhook_process(&world, &file, &[]).await;

    publish_closed_events(&world, single_id("e-1")).await;
    process.wait_for_log("certificate").await;

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_process_loses_no_events() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 8")]);
    receiver.respond_with(|_| Reply::Status(204, Vec::new(), Duration::from_millis(20)));
    let mut process = start_webhook_process(&world, &file, &[]).await;

    publish_closed_events(&world, (0..400).map(|number| format!("e-{number}"))).await;
    for kill_after in [50, 150] {
        eventually("some have arrived", async || {
            received_event_ids(&receiver).len() >= kill_after
        })
        .await;
        process.kill().await;
        process = start_webhook_process(&world, &file, &[]).await;
    }
    eventually("all have arrived", async || received_event_ids(&receiver).len() == 400).await;
    process.stop().await;

    // Events that were in flight at a kill are redelivered, perhaps after all others. A stop returns those that the
    // process has fetched but not sent, so another process may have to finish them.
    let amqp = world.amqp_client().await;
    eventually("all events are acknowledged", async || {
        let process = start_webhook_process(&world, &file, &[]).await;
        amqp.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
        process.stop().await;
        amqp.message_count("overdue.v1.webhook.shop").await == 0
    })
    .await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rate_limited_events_stay_queued_after_a_410() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with(|_| Reply::status(410));
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "per_second = 2")]);
    let output = world.run_cli(&["topology", "declare", "--webhooks", file.path()]).await;
    assert!(output.status.success(), "{output:?}");
    publish_closed_events(&world, (0..5).map(|number| format!("evt_{number}"))).await;

    let process = start_webhook_process(&world, &file, &[]).await;
    process.wait_for_log("an endpoint accepts no more events (410)").await;
    process.stop().await;

    assert_eq!(receiver.received().len(), 1);
    let amqp = world.amqp_client().await;
    amqp.wait_for_message_count("overdue.v1.webhook.shop", 5).await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn event_without_an_id_is_retried_with_the_same_generated_id() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with(|_| Reply::status(500));
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let process = start_webhook_process(&world, &file, &[]).await;

    let amqp = world.amqp_client().await;
    amqp.publish("overdue.events", "order.closed", b"{}", BasicProperties::default())
        .await;

    eventually("the event is retried", async || receiver.received().len() == 2).await;
    let sent = receiver.received();
    assert_eq!(sent[0].header("webhook-id"), sent[1].header("webhook-id"));

    process.stop().await;
    world.close().await;
}
