//! OpenTelemetry export: one trace follows an order from its creation to its close, through the outbox and RabbitMQ.

use serde_json::{Value, json};
use tests::{Receiver, World, eventually};

// The trace context that the shop sends with its request.
const TRACE_ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const SHOP_SPAN_ID: &str = "00f067aa0ba902b7";

/// Returns the spans of all OTLP/JSON exports that the collector has received.
fn exported_spans(collector: &Receiver) -> Vec<Value> {
    let mut spans = Vec::new();

    for request in collector.received() {
        let export: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        for resource in elements(&export["resourceSpans"]) {
            for scope in elements(&resource["scopeSpans"]) {
                spans.extend(elements(&scope["spans"]).cloned());
            }
        }
    }

    spans
}

fn elements(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Waits until the shop's trace has a span with this name, and returns the span.
async fn wait_for_span(collector: &Receiver, name: &str) -> Value {
    let find = || {
        exported_spans(collector)
            .into_iter()
            .find(|span| span["name"] == name && span["traceId"] == TRACE_ID)
    };

    eventually(&format!("the trace has the span {name:?}"), async || find().is_some()).await;
    find().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_trace_leads_from_the_request_to_the_close() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let collector = Receiver::start().await;
    let collector_url = collector.url_of("/v1/traces");

    let mut command = world.command(&["run", "--listen", "127.0.0.1:0", "--otlp-endpoint", &collector_url]);
    command.env("OTEL_BSP_SCHEDULE_DELAY", "200");
    let process = world.start_command(command);
    process.wait_for_log("running").await;
    let log = process.log_text();
    assert!(!log.contains("--otlp-endpoint"), "{log}");
    let base = process.http_base().await;

    let order = json!({
        "id": "T-1",
        "items": [{ "sku": "tea", "quantity": 1 }],
        "amount_minor": 1,
        "currency": "CNY",
        "payment_timeout_s": 2,
    });
    let response = tests::http::client()
        .post(format!("{base}/orders"))
        .json(&order)
        .header("traceparent", format!("00-{TRACE_ID}-{SHOP_SPAN_ID}-01"))
        .send()
        .await
        .unwrap();
    assert!(response.status().is_success());
    world
        .wait_for_status(&order::OrderId::new("T-1").unwrap(), "closed")
        .await;

    let request = wait_for_span(&collector, "request").await;
    let send = wait_for_span(&collector, "send timeout").await;
    let settle = wait_for_span(&collector, "settle batch").await;
    assert_eq!(request["parentSpanId"], SHOP_SPAN_ID);
    assert_eq!(send["parentSpanId"], request["spanId"]);
    assert_eq!(settle["parentSpanId"], send["spanId"]);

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
