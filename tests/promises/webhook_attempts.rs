//! The consequences of an endpoint's answers, for the event and for further deliveries. The tests answer each request
//! themselves, so that the order of the answers is fixed.

use std::time::{Duration, Instant};

use futures_util::StreamExt;
use lapin::options::{BasicConsumeOptions, BasicGetOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Consumer};
use tests::{AmqpClient, EndpointFile, Process, Receiver, World, endpoint, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::webhooks::{announce, one, start};

const QUEUE: &str = "overdue.v1.webhook.shop";
const WAIT_MAX: Duration = Duration::from_mins(1);

/// An endpoint and the process that delivers to it. The time between two probes is an hour.
struct Shop {
    world: World,
    process: Process,
    listener: TcpListener,
    foreign: AmqpClient,
    /// Copies of the messages that retry or park events.
    follow_ups: Consumer,
}

impl Shop {
    async fn start(concurrency: u16) -> Self {
        let (world, listener) = (World::new().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let settings = format!("timeout_s = 30\nconcurrency = {concurrency}");
        let file = EndpointFile::create(&world, &[endpoint("shop", &url, &settings)]);
        assert!(
            world
                .run_cli(&["topology", "declare", "--webhooks", file.path()])
                .await
                .status
                .success()
        );
        let role = ["run", "--only", "webhooks", "--webhooks", file.path()];
        let process = world.start(&[&role[..], &["--probe-every", "1h", "--listen", "127.0.0.1:0"]].concat());
        process.wait_for_log("running").await;
        let foreign = world.amqp_client().await;
        foreign.subscribe("copies", "no.event").await;
        let (channel, none) = (&foreign.channel, FieldTable::default);
        for exchange in ["overdue.lanes", "overdue.parked"] {
            let options = QueueBindOptions::default();
            channel
                .queue_bind("copies".into(), exchange.into(), "#".into(), options, none())
                .await
                .unwrap();
        }
        let options = BasicConsumeOptions {
            no_ack: true,
            ..Default::default()
        };
        let follow_ups = channel
            .basic_consume("copies".into(), "".into(), options, none())
            .await
            .unwrap();
        Self {
            world,
            process,
            listener,
            foreign,
            follow_ups,
        }
    }

    /// Queues an event that has failed so many times long ago.
    async fn publish(&self, attempts: u32) {
        let mut headers = FieldTable::default();
        headers.insert("x-overdue-attempt".into(), AMQPValue::LongUInt(attempts));
        self.foreign
            .publish("", QUEUE, b"{}", BasicProperties::default().with_headers(headers))
            .await;
    }

    /// Queues such an event, and returns the connection on which its request awaits an answer.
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
            assert_ne!(
                stream.read_buf(&mut request).await.unwrap(),
                0,
                "the request is incomplete"
            );
        }
        stream
    }

    /// Accepts the first event of a test, and waits until the process has counted it.
    async fn accept(&self, request: TcpStream) {
        answer(request, "204 X").await;
        self.has_counted_one("delivered").await;
    }

    async fn has_counted_one(&self, outcome: &str) {
        let url = format!("{}/metrics", self.process.http_base().await);
        let metrics = async || reqwest::get(&url).await.unwrap().text().await.unwrap();
        let line = format!("outcome=\"{outcome}\"}} 1");
        eventually(&format!("an event is {outcome}"), async || {
            metrics().await.contains(&line)
        })
        .await;
    }

    /// Answers with a failure, and describes the consequence for the event.
    async fn fail(&mut self, request: TcpStream, head: &str) -> String {
        answer(request, head).await;
        let message = timeout(WAIT_MAX, self.follow_ups.next())
            .await
            .expect("a follow-up")
            .unwrap()
            .unwrap();
        let headers = message.properties.headers().as_ref().unwrap().inner();
        if let Some(AMQPValue::LongString(reason)) = headers.get("x-overdue-reason") {
            return format!("parked as {reason}");
        }
        let wait = match message
            .properties
            .expiration()
            .as_ref()
            .map(|ms| ms.as_str().parse::<u64>().unwrap())
        {
            None => "at once",
            Some(..60_000) => "in seconds",
            Some(60_000..3_600_000) => "in minutes",
            Some(_) => "in hours",
        };
        format!(
            "attempt {} {wait}",
            headers["x-overdue-attempt"].as_long_uint().unwrap() + 1
        )
    }

    async fn close(self) {
        self.process.kill().await;
        self.world.close().await;
    }
}

/// Sends a response. `head` is the status and its text, and any further headers.
async fn answer(mut request: TcpStream, head: &str) {
    let response = format!("HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    request.write_all(response.as_bytes()).await.unwrap();
}

async fn is_not_consumed(foreign: &AmqpClient, queue: &str) {
    let options = QueueDeclareOptions {
        passive: true,
        ..Default::default()
    };
    eventually(&format!("{queue} has no consumer"), async || {
        foreign
            .channel
            .queue_declare(queue.into(), options, FieldTable::default())
            .await
            .unwrap()
            .consumer_count()
            == 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_is_parked_only_if_its_endpoint_has_accepted_another_since_an_earlier_attempt() {
    let mut shop = Shop::start(1).await;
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
    let (refused, failed) = (shop.request(1).await, shop.request(1).await);
    let mut failing = Vec::new();
    for _ in 0..10 {
        failing.push(shop.request(1).await);
    }
    for request in failing {
        assert_eq!(shop.fail(request, "500 X").await, "attempt 3 in minutes");
    }
    assert_eq!(
        shop.fail(refused, "422 X").await,
        "attempt 2 in hours",
        "other events serve as probes"
    );
    assert_eq!(shop.fail(failed, "500 X").await, "attempt 2 at once");
    is_not_consumed(&shop.foreign, QUEUE).await;
    shop.foreign.wait_for_message_count(QUEUE, 1).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endpoint_that_requests_a_pause_completes_its_deliveries_and_receives_no_further_event() {
    let mut shop = Shop::start(2).await;
    let (slow, busy) = (shop.request(1).await, shop.request(1).await);
    // The process receives the third event in advance, and could deliver it as soon as one of the others is done.
    shop.publish(1).await;
    shop.foreign.wait_for_message_count(QUEUE, 0).await;
    assert_eq!(
        shop.fail(busy, "429 X\r\nretry-after: 7200").await,
        "attempt 3 in hours"
    );
    shop.has_counted_one("retried").await;
    shop.accept(slow).await;
    tokio::select! {
        () = is_not_consumed(&shop.foreign, QUEUE) => {}
        _ = shop.listener.accept() => panic!("an event was sent during the pause"),
    }
    shop.foreign.wait_for_message_count(QUEUE, 1).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_410_deliveries_wait_for_resume_and_not_for_the_next_probe() {
    let shop = Shop::start(1).await;

    answer(shop.request(0).await, "410 X").await;
    tokio::select! {
        biased;
        _ = shop.listener.accept() => panic!("an event was sent after the 410"),
        () = shop.process.wait_for_log("an endpoint is stopped") => {}
    }

    assert!(
        shop.world
            .run_cli(&["webhook", "resume", "shop"])
            .await
            .status
            .success()
    );
    shop.accept(shop.next_request().await).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rate_limit_of_an_endpoint_is_kept() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "per_second = 1")]);
    let process = start(&world, &file, &[]).await;
    let begun = Instant::now();
    announce(&world, (0..5).map(|number| format!("e-{number}"))).await;
    eventually("all have arrived", async || receiver.received().len() == 5).await;
    // A slow machine can only take longer.
    assert!(begun.elapsed() >= Duration::from_secs(4), "{:?}", begun.elapsed());
    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_beginning_of_a_long_answer_is_read() {
    const MEBIBYTES: usize = 256;
    let shop = Shop::start(1).await;
    let mut request = shop.request(0).await;
    let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", MEBIBYTES << 20);
    request.write_all(head.as_bytes()).await.unwrap();
    let (mebibyte, mut written) = (vec![b'x'; 1 << 20], 0);
    while request.write_all(&mebibyte).await.is_ok() {
        written += 1;
        assert!(written < MEBIBYTES, "the whole answer was read");
    }
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_events_of_a_stopped_endpoint_stay_in_their_queue_and_the_stop_is_logged_once() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let file = EndpointFile::create(&world, &["shop", "crm"].map(|name| endpoint(name, &receiver.url(), "")));
    let stop = async |name: &str| {
        let insert = "insert into webhook_endpoints (name, reason, stopped_by)";
        world
            .execute(&format!("{insert} values ('{name}', 'maintenance', 'alice')"))
            .await;
    };
    stop("shop").await;
    let mut process = start(&world, &file, &[]).await;
    announce(&world, one("e-1")).await;
    eventually("it arrives at the other endpoint", async || {
        receiver.received().len() == 1
    })
    .await;
    // The second stop shows that the process has read the first one again.
    stop("crm").await;
    let foreign = world.amqp_client().await;
    is_not_consumed(&foreign, "overdue.v1.webhook.crm").await;
    process.terminate().await;
    process.wait_for_exit().await;
    assert_eq!(
        process.log_text().matches("an endpoint is stopped").count(),
        2,
        "{}",
        process.log_text()
    );
    foreign.wait_for_message_count(QUEUE, 1).await;
    let event = foreign
        .channel
        .basic_get(QUEUE.into(), BasicGetOptions { no_ack: true })
        .await
        .unwrap()
        .unwrap();
    assert!(!event.delivery.redelivered, "the event has left its queue and returned");
    world.close().await;
}
