//! An order's way can be followed from its creation to its close: one trace, handed on in the outbox and in messages.

use std::sync::{Arc, Mutex};

use serde_json::Value;
use tests::{Receiver, World, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// A collector of traces that keeps what it gets.
async fn collector() -> (String, Arc<Mutex<Vec<Value>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/v1/traces", listener.local_addr().unwrap());
    let spans = Arc::<Mutex<Vec<Value>>>::default();
    let kept = Arc::clone(&spans);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let kept = Arc::clone(&kept);
            tokio::spawn(async move {
                let mut bytes = Vec::new();
                let mut buffer = vec![0; 64 * 1024];
                while let Ok(read @ 1..) = stream.read(&mut buffer).await {
                    bytes.extend_from_slice(&buffer[..read]);
                    let Some(head) = bytes.windows(4).position(|window| window == b"\r\n\r\n") else {
                        continue;
                    };
                    let text = String::from_utf8_lossy(&bytes[..head]).to_lowercase();
                    let length = text
                        .lines()
                        .find_map(|line| line.strip_prefix("content-length: ")?.trim().parse().ok());
                    let length: usize = length.unwrap_or(0);
                    if bytes.len() < head + 4 + length {
                        continue;
                    }
                    let body: Value = serde_json::from_slice(&bytes[head + 4..head + 4 + length]).unwrap_or_default();
                    bytes.drain(..head + 4 + length);
                    for resource in body["resourceSpans"].as_array().into_iter().flatten() {
                        for scope in resource["scopeSpans"].as_array().into_iter().flatten() {
                            kept.lock()
                                .unwrap()
                                .extend(scope["spans"].as_array().into_iter().flatten().cloned());
                        }
                    }
                    let answer = b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}";
                    stream.write_all(answer).await.ok();
                }
            });
        }
    });
    (url, spans)
}

fn named(spans: &[Value], name: &str) -> Vec<Value> {
    spans.iter().filter(|span| span["name"] == name).cloned().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_trace_leads_from_the_request_to_the_close() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let (collector, spans) = collector().await;
    let mut command = world.command(&["run", "--listen", "127.0.0.1:0", "--otlp-endpoint", &collector]);
    command.env("OTEL_BSP_SCHEDULE_DELAY", "200");
    let process = world.start_command(command);
    process.wait_for_log("running").await;
    let log = process.log_text();
    assert!(!log.contains("--otlp-endpoint"), "{log}");
    let base = process.http_base().await;
    // The shop's own trace.
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let order = serde_json::json!({ "id": "T-1", "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY", "payment_timeout_s": 2 });
    let request = reqwest::Client::new().post(format!("{base}/orders")).json(&order);
    let response = request
        .header("traceparent", format!("00-{trace}-00f067aa0ba902b7-01"))
        .send()
        .await
        .unwrap();
    assert!(response.status().is_success());
    world
        .wait_for_status(&order::OrderId::new("T-1").unwrap(), "closed")
        .await;
    for name in ["request", "send timeout", "settle batch"] {
        eventually(&format!("the trace has the span {name:?}"), async || {
            named(&spans.lock().unwrap(), name)
                .iter()
                .any(|span| span["traceId"] == trace)
        })
        .await;
    }
    // Each is a child of the one before.
    let all = spans.lock().unwrap().clone();
    let of = |name: &str| {
        named(&all, name)
            .into_iter()
            .find(|span| span["traceId"] == trace)
            .unwrap()
    };
    assert_eq!(of("request")["parentSpanId"], "00f067aa0ba902b7");
    assert_eq!(of("send timeout")["parentSpanId"], of("request")["spanId"]);
    assert_eq!(of("settle batch")["parentSpanId"], of("send timeout")["spanId"]);
    process.kill().await;
    world.close().await;
}

/// Closes an order with these environment variables, and returns the service name of the exported spans.
async fn exported_service_name(variables: &[(&str, &str)]) -> Value {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let collector = Receiver::start().await;

    let mut command = world.command(&["run", "--otlp-endpoint", &collector.url_of("/v1/traces")]);
    command
        .env("OTEL_BSP_SCHEDULE_DELAY", "200")
        .envs(variables.iter().copied());
    let process = world.start_command(command);
    world.create_order("tea", std::time::Duration::from_secs(1)).await;
    eventually("spans are exported", async || !collector.received().is_empty()).await;

    process.kill().await;
    world.close().await;

    let export: Value = serde_json::from_slice(&collector.received()[0].body).unwrap();
    let attributes = export["resourceSpans"][0]["resource"]["attributes"].as_array().unwrap();
    let name = attributes.iter().find(|attribute| attribute["key"] == "service.name");
    name.unwrap()["value"]["stringValue"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn service_name_follows_the_standard_variables() {
    let name = ("OTEL_SERVICE_NAME", "timeouts");
    let attributes = ("OTEL_RESOURCE_ATTRIBUTES", "service.name=checkout");

    assert_eq!(exported_service_name(&[]).await, "overdue");
    assert_eq!(exported_service_name(&[attributes]).await, "checkout");
    assert_eq!(exported_service_name(&[name, attributes]).await, "timeouts");
}
