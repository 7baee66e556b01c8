//! How an endpoint's responses affect the event and later deliveries. Most tests respond to each request by hand, so
//! that the order of the responses is deterministic.

use std::time::{Duration, Instant};

use futures_util::StreamExt;
use lapin::options::{BasicConsumeOptions, BasicGetOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Consumer};
use tests::{AmqpClient, EndpointFile, Process, Receiver, World, endpoint, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::helpers::run_ok;
use crate::webhooks::{publish_closed_events, single_id, start_webhook_process};

const QUEUE: &str = "overdue.v1.webhook.shop";
const WAIT_MAX: Duration = Duration::from_mins(1);

/// An endpoint and the process that delivers to it. The time between two probes is an hour.
struct Shop {
    world: World,
    process: Process,
    listener: TcpListener,
    amqp: AmqpClient,
    /// Copies of the messages that retry or park events.
    follow_ups: Consumer,
}

impl Shop {
    async fn start(concurrency: u16) -> Self {
        let world = World::new().await;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let settings = format!("timeout_s = 30\nconcurrency = {concurrency}");
        let file = EndpointFile::create(&world, &[endpoint("shop", &url, &settings)]);
        run_ok(&world, &["topology", "declare", "--webhooks", file.path()]).await;

        let role = ["run", "--only", "webhooks", "--webhooks", file.path()];
        let process = world.start(&[&role[..], &["--probe-every", "1h", "--listen", "127.0.0.1:0"]].concat());
        process.wait_for_log("running").await;

        let amqp = world.amqp_client().await;
        let follow_ups = consume_follow_ups(&amqp).await;
        Self {
            world,
            process,
            listener,
            amqp,
            follow_ups,
        }
    }

    /// Queues an event that already has this many failed attempts, all long ago.
    async fn publish(&self, attempts: u32) {
        let mut headers = FieldTable::default();
        headers.insert("x-overdue-attempt".into(), AMQPValue::LongUInt(attempts));
        self.amqp
            .publish("", QUEUE, b"{}", BasicProperties::default().with_headers(headers))
            .await;
    }

    /// Queues such an event, and returns the connection on which its request awaits a response.
    async fn request(&self, attempts: u32) -> TcpStream {
        self.publish(attempts).await;
        self.next_request().await
    }

    async fn next_request(&self) -> TcpStream {
        let (mut stream, _) = timeout(WAIT_MAX, self.listener.accept())
            .await
            .expect("a request")
            .unwrap();

        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n{}") {
            let bytes_read = stream.read_buf(&mut request).await.unwrap();
            assert_ne!(bytes_read, 0, "the request is incomplete");
        }
        stream
    }

    /// Accepts the first event of a test, and waits until the process has counted it.
    async fn accept(&self, request: TcpStream) {
        respond(request, "204 X").await;
        self.wait_for_one_outcome("delivered").await;
    }

    async fn wait_for_one_outcome(&self, outcome: &str) {
        let url = format!("{}/metrics", self.process.http_base().await);
        let metrics = async || tests::http::get(&url).await.unwrap().text().await.unwrap();
        let line = format!("outcome=\"{outcome}\"}} 1");
        eventually(&format!("an event is {outcome}"), async || {
            metrics().await.contains(&line)
        })
        .await;
    }

    /// Responds with a failure, and returns what happens to the event next: `parked as REASON`, or for example
    /// `attempt 3 in minutes`.
    async fn fail(&mut self, request: TcpStream, head: &str) -> String {
        respond(request, head).await;
        let message = timeout(WAIT_MAX, self.follow_ups.next())
            .await
            .expect("a follow-up")
            .unwrap()
            .unwrap();

        let headers = message.properties.headers().as_ref().unwrap().inner();
        if let Some(AMQPValue::LongString(reason)) = headers.get("x-overdue-reason") {
            return format!("parked as {reason}");
        }

        let expiration = message.properties.expiration().as_ref();
        let delay_ms = expiration.map(|ms| ms.as_str().parse::<u64>().unwrap());
        let when = match delay_ms {
            None => "immediately",
            Some(..60_000) => "in seconds",
            Some(60_000..3_600_000) => "in minutes",
            Some(_) => "in hours",
        };
        let next_attempt = headers["x-overdue-attempt"].as_long_uint().unwrap() + 1;
        format!("attempt {next_attempt} {when}")
    }

    async fn close(self) {
        self.process.kill().await;
        self.world.close().await;
    }
}

/// Consumes a copy of every message that is published to a lane or parked.
async fn consume_follow_ups(amqp: &AmqpClient) -> Consumer {
    // This only declares the queue: no event has this type.
    amqp.subscribe("copies", "no.event").await;
    for exchange in ["overdue.lanes", "overdue.parked"] {
        let options = QueueBindOptions::default();
        let arguments = FieldTable::default();
        amqp.channel
            .queue_bind("copies".into(), exchange.into(), "#".into(), options, arguments)
            .await
            .unwrap();
    }

    let options = BasicConsumeOptions {
        no_ack: true,
        ..Default::default()
    };
    amqp.channel
        .basic_consume("copies".into(), "".into(), options, FieldTable::default())
        .await
        .unwrap()
}

/// Sends a response. `head` is the status and its text, and any further headers.
async fn respond(mut request: TcpStream, head: &str) {
    let response = format!("HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    request.write_all(response.as_bytes()).await.unwrap();
}

async fn wait_for_no_consumer(amqp: &AmqpClient, queue: &str) {
    let options = QueueDeclareOptions {
        passive: true,
        ..Default::default()
    };

    eventually(&format!("{queue} has no consumer"), async || {
        let declared = amqp
            .channel
            .queue_declare(queue.into(), options, FieldTable::default())
            .await;
        declared.unwrap().consumer_count() == 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_is_parked_only_if_its_endpoint_has_accepted_another_since_an_earlier_attempt() {
    let mut shop = Shop::start(1).await;

    // Without any success, the endpoint itself may be broken, so every event is retried.
    for (attempts, head, expected) in [
        (1, "500 X", "attempt 3 in minutes"),
        (1, "422 X", "attempt 3 in minutes"),
        (9, "500 X", "attempt 10 in hours"),
        (9, "503 X\r\nretry-after: 1", "attempt 10 in hours"),
    ] {
        let request = shop.request(attempts).await;
        assert_eq!(
            shop.fail(request, head).await,
            expected,
            "{head} after {attempts} attempts and no success"
        );
    }

    // After a success, a repeated failure is attributed to the event.
    shop.accept(shop.request(0).await).await;
    for (attempts, head, expected) in [
        (1, "500 X", "attempt 3 in minutes"),
        (1, "422 X", "parked as webhook_refused"),
        (9, "500 X", "parked as webhook_exhausted"),
        (0, "422 X", "attempt 2 in seconds"),
    ] {
        let request = shop.request(attempts).await;
        assert_eq!(
            shop.fail(request, head).await,
            expected,
            "{head} after {attempts} attempts and a success"
        );
    }
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_ten_failures_in_a_row_events_wait_and_use_no_attempts() {
    let mut shop = Shop::start(16).await;
    shop.accept(shop.request(0).await).await;
    let rejected = shop.request(1).await;
    let failed = shop.request(1).await;
    let mut failing = Vec::new();
    for _ in 0..10 {
        failing.push(shop.request(1).await);
    }

    for request in failing {
        assert_eq!(shop.fail(request, "500 X").await, "attempt 3 in minutes");
    }

    // These two requests were in flight when deliveries paused. Both events keep their second attempt.
    assert_eq!(
        shop.fail(rejected, "422 X").await,
        "attempt 2 in hours",
        "other events serve as probes"
    );
    assert_eq!(shop.fail(failed, "500 X").await, "attempt 2 immediately");

    wait_for_no_consumer(&shop.amqp, QUEUE).await;
    shop.amqp.wait_for_message_count(QUEUE, 1).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endpoint_that_requests_a_pause_completes_its_deliveries_and_receives_no_further_event() {
    let mut shop = Shop::start(2).await;
    let slow = shop.request(1).await;
    let busy = shop.request(1).await;

    // The process prefetches the third event, and could deliver it as soon as one of the others is done.
    shop.publish(1).await;
    shop.amqp.wait_for_message_count(QUEUE, 0).await;

    assert_eq!(
        shop.fail(busy, "429 X\r\nretry-after: 7200").await,
        "attempt 3 in hours"
    );
    shop.wait_for_one_outcome("retried").await;
    shop.accept(slow).await;

    tokio::select! {
        () = wait_for_no_consumer(&shop.amqp, QUEUE) => {}
        _ = shop.listener.accept() => panic!("an event was sent during the pause"),
    }
    shop.amqp.wait_for_message_count(QUEUE, 1).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_410_deliveries_wait_for_resume_and_not_for_the_next_probe() {
    let shop = Shop::start(1).await;

    respond(shop.request(0).await, "410 X").await;
    tokio::select! {
        biased;
        _ = shop.listener.accept() => panic!("an event was sent after the 410"),
        () = shop.process.wait_for_log("an endpoint is stopped") => {}
    }

    run_ok(&shop.world, &["webhook", "resume", "shop"]).await;
    shop.accept(shop.next_request().await).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deliveries_respect_the_endpoints_rate_limit() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "per_second = 1")]);
    let process = start_webhook_process(&world, &file, &[]).await;

    let started_at = Instant::now();
    publish_closed_events(&world, (0..5).map(|number| format!("e-{number}"))).await;
    eventually("all events have arrived", async || receiver.received().len() == 5).await;

    // A slow machine can only take longer.
    assert!(
        started_at.elapsed() >= Duration::from_secs(4),
        "{:?}",
        started_at.elapsed()
    );

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_start_of_a_long_response_is_read() {
    const MEBIBYTES: usize = 256;
    let shop = Shop::start(1).await;
    let mut request = shop.request(0).await;
    let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", MEBIBYTES << 20);
    request.write_all(head.as_bytes()).await.unwrap();

    // Writing fails once the process has closed the connection.
    let mebibyte = vec![b'x'; 1 << 20];
    let mut written = 0;
    while request.write_all(&mebibyte).await.is_ok() {
        written += 1;
        assert!(written < MEBIBYTES, "the whole response was read");
    }
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_events_of_a_stopped_endpoint_stay_in_their_queue_and_the_stop_is_logged_once() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let file = EndpointFile::create(&world, &["shop", "crm"].map(|name| endpoint(name, &receiver.url(), "")));
    let stop = async |name: &str| {
        let insert = "insert into webhook_endpoints (name, reason, stopped_by)";
        world
            .execute(&format!("{insert} values ('{name}', 'maintenance', 'alice')"))
            .await;
    };

    stop("shop").await;
    let mut process = start_webhook_process(&world, &file, &[]).await;
    publish_closed_events(&world, single_id("e-1")).await;
    eventually("the event arrives at the other endpoint", async || {
        receiver.received().len() == 1
    })
    .await;

    // The second stop shows that the process has read the first one again.
    stop("crm").await;
    let amqp = world.amqp_client().await;
    wait_for_no_consumer(&amqp, "overdue.v1.webhook.crm").await;

    process.terminate().await;
    process.wait_for_exit().await;
    let log = process.log_text();
    assert_eq!(log.matches("an endpoint is stopped").count(), 2, "{log}");

    amqp.wait_for_message_count(QUEUE, 1).await;
    let event = amqp
        .channel
        .basic_get(QUEUE.into(), BasicGetOptions { no_ack: true })
        .await
        .unwrap()
        .unwrap();
    assert!(!event.delivery.redelivered, "the event has left its queue and returned");
    world.close().await;
}
