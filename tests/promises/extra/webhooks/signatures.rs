//! Webhook signatures, verified by independent implementations in Python and Node.js (the scripts in this folder).

use std::process::Stdio;

use serde_json::{Value, json};
use tests::{ENDPOINT_KEY, EndpointFile, Receiver, World, endpoint, eventually, free_port, repository};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::webhooks::{publish_closed_events, single_id, start_webhook_process};

/// The previous key, which also signs during a key rotation.
const OLD_KEY: &str = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD";

// The Ed25519 key pair of RFC 8032, test 1.
const PRIVATE_KEY: &str = "whsk_nWGxne/9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A=";
const PUBLIC_KEY: &str = "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";

#[tokio::test(flavor = "multi_thread")]
async fn standard_libraries_accept_signed_deliveries_and_reject_tampered_ones() {
    let delivery = capture_delivery().await;
    let with_old_key = with_field(&delivery, "/key", OLD_KEY);

    let timestamp = delivery["headers"]["webhook-timestamp"].as_str().unwrap();
    let an_hour_earlier = timestamp.parse::<i64>().unwrap() - 3600;
    let tampered_fields = [
        ("/key", "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"),
        ("/body", &tampered_body(&delivery)),
        ("/headers/webhook-id", "evt_0"),
        ("/headers/webhook-timestamp", &an_hour_earlier.to_string()),
        (
            "/headers/webhook-signature",
            "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
        ),
    ];

    for (interpreter, script) in [("python3", "verify.py"), ("node", "verify.cjs")] {
        assert_eq!(verify(interpreter, script, &delivery).await, "ok", "{script}");
        assert_eq!(verify(interpreter, script, &with_old_key).await, "ok", "{script}");

        for (field, value) in tampered_fields {
            let verdict = verify(interpreter, script, &with_field(&delivery, field, value)).await;
            assert!(verdict.starts_with("rejected"), "{script}, {field}: {verdict}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn asymmetric_signature_is_verified_with_the_public_key() {
    let delivery = with_field(&capture_delivery().await, "/key", PUBLIC_KEY);
    let tampered = with_field(&delivery, "/body", &tampered_body(&delivery));

    assert_eq!(verify("node", "verify_ed25519.cjs", &delivery).await, "ok");
    assert_eq!(verify("node", "verify_ed25519.cjs", &tampered).await, "rejected");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_receiver_prints_a_delivery() {
    let world = World::new().await;
    let port = free_port().to_string();
    let script = repository("examples/python/receive.py");
    let receiver =
        world.start_command(world.other_command("python3", &[script.to_str().unwrap(), &port, ENDPOINT_KEY]));
    eventually("the receiver listens", async || {
        TcpStream::connect(format!("127.0.0.1:{port}")).await.is_ok()
    })
    .await;

    let file = EndpointFile::create(&world, &[endpoint("shop", &format!("http://127.0.0.1:{port}/"), "")]);
    let process = start_webhook_process(&world, &file, &[]).await;
    publish_closed_events(&world, single_id("payment-timeout:A.1:2026")).await;
    receiver.wait_for_log("order.closed").await;

    process.stop().await;
    receiver.kill().await;
    world.close().await;
}

/// Has Overdue deliver an event signed with all three keys, and returns the request as input for the scripts.
async fn capture_delivery() -> Value {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let default_keys = format!(r#"["{ENDPOINT_KEY}"]"#);
    let all_keys = format!(r#"["{ENDPOINT_KEY}", "{OLD_KEY}", "{PRIVATE_KEY}"]"#);
    let config = endpoint("shop", &receiver.url(), "").replace(&default_keys, &all_keys);
    let file = EndpointFile::create(&world, &[config]);
    let process = start_webhook_process(&world, &file, &[]).await;

    publish_closed_events(&world, single_id("payment-timeout:A.1:2026")).await;
    eventually("the event has arrived", async || !receiver.received().is_empty()).await;

    process.stop().await;
    world.close().await;

    let request = receiver.received().remove(0);
    json!({
        "key": ENDPOINT_KEY,
        "body": std::str::from_utf8(&request.body).unwrap(),
        "headers": {
            "webhook-id": request.header("webhook-id"),
            "webhook-timestamp": request.header("webhook-timestamp"),
            "webhook-signature": request.header("webhook-signature"),
        },
    })
}

/// Returns a copy of the delivery with another value at this JSON pointer.
fn with_field(delivery: &Value, pointer: &str, value: &str) -> Value {
    let mut copy = delivery.clone();
    *copy.pointer_mut(pointer).unwrap() = json!(value);
    copy
}

fn tampered_body(delivery: &Value) -> String {
    delivery["body"].as_str().unwrap().replace("closed", "paid")
}

/// Passes the delivery to a script, and returns its verdict: `ok`, or `rejected` with an optional reason.
async fn verify(interpreter: &str, script: &str, delivery: &Value) -> String {
    let mut child = Command::new(interpreter)
        .arg(repository("tests/promises/extra/webhooks").join(script))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("{interpreter}: {error}"));

    let input = delivery.to_string();
    child.stdin.take().unwrap().write_all(input.as_bytes()).await.unwrap();

    let output = child.wait_with_output().await.unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
