//! The client's requests and the simulator's responses conform to `docs/payment-service.openapi.json`, the contract
//! of a shop's payment service.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::TryStreamExt;
use gateway_clients::{
    GatewayError, Notification, PaymentGateway, RefundRequest, RefundState, SignedHttp, SignedHttpSettings,
};
use gateway_sim::{Call, InjectedFault, SERVICE_KEY, Simulator};
use http::{HeaderMap, Method, Request, Response};
use order::{CloseOutcome, Money, TradeState};
use parking_lot::Mutex;
use serde_json::{Value, json};
use signed_http::{Environment, HttpTransport, Transport, TransportError, TransportErrorKind, hmac_signature};
use tests::{World, read, service_settings, simulator};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::api::matches_template;

const KEY_ID: &str = SERVICE_KEY.0;
const SECRET: &str = SERVICE_KEY.1;

type Exchange = (Request<Vec<u8>>, Response<Vec<u8>>);

/// A transport that forwards requests and records them with their responses.
struct Recorder {
    transport: HttpTransport,
    calls: Mutex<Vec<Exchange>>,
}

#[async_trait]
impl Transport for Recorder {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportError> {
        let response = self.transport.send(request.clone()).await?;
        self.calls.lock().push((request, response.clone()));
        Ok(response)
    }
}

fn document() -> Value {
    serde_json::from_str(&read("docs/payment-service.openapi.json")).unwrap()
}

/// Asserts that the body matches `schema`, which may refer to the document's components.
fn assert_valid(document: &Value, schema: &Value, body: &[u8], context: &str) {
    let body: Value = serde_json::from_slice(body).unwrap_or_else(|error| panic!("{context}: {error}"));
    let mut schema = schema.clone();
    schema["components"] = document["components"].clone();
    let validator = jsonschema::options()
        .should_validate_formats(true)
        .build(&schema)
        .unwrap();

    let errors: Vec<String> = validator.iter_errors(&body).map(|error| error.to_string()).collect();
    assert!(errors.is_empty(), "{context}: {errors:?} in {body}");
}

/// Finds the documented operation for a request.
fn find_operation<'a>(document: &'a Value, method: &Method, path: &str) -> &'a Value {
    let path = path.trim_start_matches("/service/");
    let paths = document["paths"].as_object().unwrap();
    let (_, operations) = paths
        .iter()
        .find(|(template, _)| matches_template(template, path))
        .unwrap_or_else(|| panic!("no path {path}"));

    let operation = &operations[method.as_str().to_lowercase()];
    assert!(operation.is_object(), "{path} has no {method}");
    operation
}

/// Asserts that the request has the operation's headers, which are its `$ref` parameters.
fn assert_headers(document: &Value, operation: &Value, headers: &HeaderMap, context: &str) {
    for parameter in operation["parameters"].as_array().unwrap() {
        let Some(reference) = parameter["$ref"].as_str() else {
            continue;
        };
        let parameter = document.pointer(reference.trim_start_matches('#')).unwrap();
        assert!(
            headers.contains_key(parameter["name"].as_str().unwrap()),
            "{context}: {} is missing",
            parameter["name"]
        );
    }
}

#[tokio::test]
async fn the_client_and_the_simulator_conform_to_the_contract() {
    let simulator = simulator().await;
    let recorder = Arc::new(Recorder {
        transport: HttpTransport::new(Duration::from_secs(2)).unwrap(),
        calls: Mutex::default(),
    });
    let environment = Environment {
        transport: recorder.clone(),
        ..Environment::system(Duration::from_secs(2)).unwrap()
    };
    let client = SignedHttp::new(&service_settings(&simulator), environment).unwrap();

    call_every_operation(&client, &simulator).await;

    let document = document();
    let calls = std::mem::take(&mut *recorder.calls.lock());
    assert_eq!(calls.len(), 12);
    for exchange in &calls {
        assert_conforms(&document, exchange);
    }

    let (_, body) = simulator.service_notification("closed");
    let schema = &document["webhooks"]["notification"]["post"]["requestBody"]["content"]["application/json"]["schema"];
    assert_valid(&document, schema, &body, "a notification");
}

/// Closes, queries and refunds trades in each state, and checks the results.
async fn call_every_operation(client: &SignedHttp, simulator: &Simulator) {
    let ledger = simulator.ledger();
    for trade in ["unpaid", "paid", "closed"] {
        ledger.open(trade, 1999, "CNY");
    }
    ledger.pay("paid");

    assert_eq!(client.close("closed").await.unwrap(), CloseOutcome::Accepted);
    assert_eq!(client.close("closed").await.unwrap(), CloseOutcome::AlreadyClosed);
    assert_eq!(client.close("paid").await.unwrap(), CloseOutcome::AlreadyPaid);
    assert_eq!(client.close("unknown").await.unwrap(), CloseOutcome::NotFound);

    for (trade, state) in [
        ("unpaid", TradeState::NotPaid),
        ("paid", TradeState::Paid),
        ("closed", TradeState::Closed),
        ("unknown", TradeState::NotFound),
    ] {
        assert_eq!(client.query(trade).await.unwrap().state, state);
    }

    let request = RefundRequest {
        trade_no: "paid".to_owned(),
        transaction_id: ledger.trade("paid").unwrap().transaction_id.unwrap(),
        refund_no: "overdue-paid".to_owned(),
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        reason: "too late".to_owned(),
    };
    for _ in 0..2 {
        assert_eq!(client.refund(&request).await.unwrap().state, RefundState::Processing);
    }
    assert_eq!(
        client.query_refund(&request).await.unwrap().state,
        RefundState::Succeeded
    );

    let unknown = RefundRequest {
        refund_no: "unknown".to_owned(),
        ..request
    };
    assert_eq!(
        client.query_refund(&unknown).await.unwrap().state,
        RefundState::NotFound
    );
    assert_eq!(
        ledger.refunds()["overdue-paid"].requests,
        2,
        "one refund, requested twice"
    );
}

fn assert_conforms(document: &Value, (request, response): &Exchange) {
    let context = format!("{} {}", request.method(), request.uri().path());
    let operation = find_operation(document, request.method(), request.uri().path());

    assert_headers(document, operation, request.headers(), &context);
    if request.method() == Method::POST {
        let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
        assert_valid(document, schema, request.body(), &context);
    }

    let documented = &operation["responses"][response.status().as_str()];
    assert!(
        documented.is_object(),
        "{context}: {} is not in the contract",
        response.status()
    );
    let schema = &documented["content"]["application/json"]["schema"];
    assert_valid(document, schema, response.body(), &context);
    for header in documented["headers"].as_object().unwrap().keys() {
        assert!(
            response.headers().contains_key(header),
            "{context}: {header} is missing"
        );
    }
}

#[test]
fn the_example_signature_in_the_contract_is_correct() {
    let signature = hmac_signature(
        SECRET.as_bytes(),
        "GET /payments/trades/842317",
        "1700000000",
        "593bec0c930bf1afeb40b4a08c8fb242",
        b"",
    );

    assert!(
        document()["info"]["description"].as_str().unwrap().contains(&signature),
        "{signature}"
    );
}

/// Follows the contract's signing instructions with `openssl`, independently of the client's code.
#[tokio::test]
async fn a_request_signed_by_hand_is_accepted() {
    let simulator = simulator().await;
    simulator.ledger().open("1", 1999, "CNY");

    let timestamp = time::OffsetDateTime::now_utc().unix_timestamp().to_string();
    let nonce = "0123456789abcdef";
    let signature = openssl_hmac(&format!("GET /service/trades/1\n{timestamp}\n{nonce}\n\n"));
    assert_eq!(
        signature,
        hmac_signature(SECRET.as_bytes(), "GET /service/trades/1", &timestamp, nonce, b"")
    );

    let transport = HttpTransport::new(Duration::from_secs(2)).unwrap();
    let request = Request::get(format!("{}/trades/1", simulator.service_url()))
        .header("Overdue-Key-Id", KEY_ID)
        .header("Overdue-Timestamp", timestamp)
        .header("Overdue-Nonce", nonce)
        .header("Overdue-Signature", signature);
    let response = transport.send(request.body(Vec::new()).unwrap()).await.unwrap();

    assert_eq!(response.status(), 200);
    let body: Value = serde_json::from_slice(response.body()).unwrap();
    assert_eq!(body["state"], json!("not_paid"));

    let header = |name: &str| response.headers()[name].to_str().unwrap().to_owned();
    let text = String::from_utf8(response.body().clone()).unwrap();
    let message = format!(
        "200 {nonce}\n{}\n{}\n{text}\n",
        header("overdue-timestamp"),
        header("overdue-nonce")
    );
    assert_eq!(
        header("overdue-signature"),
        openssl_hmac(&message),
        "the response signature covers the request's nonce"
    );
}

/// `openssl dgst -hmac`, in base64.
fn openssl_hmac(message: &str) -> String {
    use std::io::Write as _;

    let mut child = std::process::Command::new("openssl")
        .args(["dgst", "-sha256", "-hmac", SECRET, "-binary"])
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();

    child.stdin.take().unwrap().write_all(message.as_bytes()).unwrap();
    data_encoding::BASE64.encode(&child.wait_with_output().unwrap().stdout)
}

/// The service still signs with the old secret, while Overdue signs with the new one.
#[tokio::test]
async fn the_old_secret_is_accepted_during_a_rotation() {
    let simulator = simulator().await;
    simulator.ledger().open("trade-1", 1999, "CNY");
    let client = |secret: &str, old_secret: Option<&str>| {
        let settings = SignedHttpSettings {
            key_id: "next".to_owned(),
            secret: secret.into(),
            old_secret: old_secret.map(Into::into),
            ..service_settings(&simulator)
        };
        SignedHttp::new(&settings, Environment::system(Duration::from_secs(5)).unwrap()).unwrap()
    };

    let new_secret = "another-secret-that-guards-nothing";
    let (headers, body) = simulator.service_notification("trade-1");
    let during_rotation = client(new_secret, Some(SECRET));
    let after_rotation = client(new_secret, None);

    assert!(during_rotation.parse_notification(&headers, &body).await.is_ok());
    assert!(matches!(
        after_rotation.parse_notification(&headers, &body).await,
        Err(GatewayError::Protocol(_))
    ));

    let mut forged = body.clone();
    forged.push(b' ');
    assert!(during_rotation.parse_notification(&headers, &forged).await.is_err());

    // Requests use the new secret, which the simulator does not have.
    assert!(matches!(
        during_rotation.query("trade-1").await,
        Err(GatewayError::Unauthenticated(_))
    ));
}

#[tokio::test]
async fn every_documented_trade_state_and_optional_field_is_parsed() {
    let simulator = simulator().await;
    let environment = Environment::system(Duration::from_secs(5)).unwrap();
    let client = SignedHttp::new(&service_settings(&simulator), environment).unwrap();
    let document = document();
    let states = &document["components"]["schemas"]["Trade"]["properties"]["state"]["enum"];

    for state in states.as_array().unwrap() {
        let data = json!({
            "trade_no": "t",
            "state": state,
            "transaction_id": "1",
            "amount_minor": 5,
            "currency": "CNY",
            "combined": true,
            "refunded_minor": 2,
        });
        let body = json!({ "event": "trade", "data": data }).to_string().into_bytes();

        let timestamp = time::OffsetDateTime::now_utc().unix_timestamp().to_string();
        let nonce = "n".repeat(32);
        let signature = hmac_signature(SECRET.as_bytes(), "NOTIFICATION", &timestamp, &nonce, &body);
        let mut headers = http::HeaderMap::new();
        headers.insert("overdue-timestamp", timestamp.parse().unwrap());
        headers.insert("overdue-nonce", nonce.parse().unwrap());
        headers.insert("overdue-signature", signature.parse().unwrap());

        let Notification::Trade { trade, .. } = client.parse_notification(&headers, &body).await.unwrap() else {
            panic!("expected a trade notification")
        };
        assert!(!matches!(trade.state, TradeState::Unrecognized(_)), "{state}");
        assert!(trade.combined);
        assert_eq!(trade.refunded_minor, 2);
    }
}

/// The result of `overdue gateway verify`.
#[derive(Debug, PartialEq)]
struct Verification {
    exit_code: Option<i32>,
    failed_checks: Vec<String>,
    check_count: usize,
}

async fn verify(world: &World, simulator: &Simulator, arguments: &[&str]) -> Verification {
    let output = world
        .command(&["gateway", "verify", "--json"])
        .args(arguments)
        .env("OVERDUE_HTTP_GATEWAY_URL", simulator.service_url())
        .env("OVERDUE_HTTP_GATEWAY_KEY_ID", KEY_ID)
        .env("OVERDUE_HTTP_GATEWAY_SECRET", SECRET)
        .output()
        .await
        .unwrap();

    let checks: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let failed_checks = checks
        .iter()
        .filter(|check| check["verdict"] == "failed")
        .map(|check| check["name"].as_str().unwrap().to_owned())
        .collect();

    Verification {
        exit_code: output.status.code(),
        failed_checks,
        check_count: checks.len(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn gateway_verify_passes_a_conforming_service_only_if_every_check_ran() {
    let world = World::without_broker().await;
    let simulator = simulator().await;
    for trade_no in ["open-1", "paid-1", "paid-2"] {
        simulator.ledger().open(trade_no, 1999, "CNY");
    }
    simulator.ledger().pay("paid-1");
    simulator.ledger().pay("paid-2");

    let trades = ["--unpaid", "open-1", "--paid", "paid-1", "--refund", "paid-2"];
    let passed = Verification {
        exit_code: Some(0),
        failed_checks: vec![],
        check_count: 23,
    };
    assert_eq!(verify(&world, &simulator, &trades).await, passed);
    assert_eq!(simulator.ledger().refunds().len(), 1);

    // Without trades to test with, some checks are skipped.
    let incomplete = Verification {
        exit_code: Some(1),
        ..passed
    };
    assert_eq!(verify(&world, &simulator, &[]).await, incomplete);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gateway_verify_reports_contract_violations() {
    let world = World::without_broker().await;
    let simulator = simulator().await;
    let ledger = simulator.ledger();
    for (trade_no, currency) in [("paid-1", "CNY"), ("no-refund", "CNY"), ("lowercase", "cny")] {
        ledger.open(trade_no, 1999, currency);
        ledger.pay(trade_no);
    }
    ledger.open("stays-open", 1999, "CNY");
    ledger.open("unsigned", 1999, "CNY");

    for number in 1..=6 {
        ledger.plan("no-refund", Call::Refund(number), InjectedFault::ForgetRefund);
    }
    for number in 1..=40 {
        ledger.plan("stays-open", Call::Close(number), InjectedFault::PretendToClose);
        ledger.plan("unsigned", Call::Query(number), InjectedFault::Unsigned);
    }

    let result = verify(&world, &simulator, &["--paid", "lowercase", "--refund", "no-refund"]).await;
    assert_eq!(result.failed_checks, ["paid", "close_paid", "refund", "refund_again"]);

    let result = verify(&world, &simulator, &["--unpaid", "stays-open", "--paid", "paid-1"]).await;
    assert_eq!(result.exit_code, Some(1));
    assert_eq!(result.failed_checks, ["close", "close_again"]);

    let result = verify(&world, &simulator, &["--unpaid", "unsigned", "--paid", "unsigned"]).await;
    assert!(result.failed_checks.contains(&"unpaid".to_owned()), "{result:?}");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gateway_verify_fails_if_the_service_is_unreachable() {
    let world = World::without_broker().await;
    let mut command = world.command(&["gateway", "verify"]);
    command
        .env("OVERDUE_HTTP_GATEWAY_URL", "http://127.0.0.1:9")
        .env("OVERDUE_HTTP_GATEWAY_SECRET", SECRET);

    let output = command.output().await.unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stdout).contains("FAILED"), "{output:?}");

    world.close().await;
}

#[tokio::test]
async fn a_response_of_more_than_one_mebibyte_must_be_streamed() {
    const MIB: usize = 1 << 20;

    let _ = network::tls::provider().install_default();
    let transport = HttpTransport::new(Duration::from_secs(60)).unwrap();

    for (bytes, expected) in [(MIB, Ok(MIB)), (MIB + 1, Err(TransportErrorKind::TooLarge))] {
        let received = transport.send(request_for_bytes(bytes).await).await;
        assert_eq!(
            received
                .map(|response| response.body().len())
                .map_err(|error| error.kind),
            expected
        );
    }

    let response = transport.open(request_for_bytes(MIB + 1).await).await.unwrap();
    assert_eq!(response.into_body().try_concat().await.unwrap().len(), MIB + 1);
}

/// Returns a request to a new server whose response has this size.
async fn request_for_bytes(bytes: usize) -> Request<Vec<u8>> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let request = Request::get(format!("http://{}/", listener.local_addr().unwrap()))
        .body(Vec::new())
        .unwrap();

    // A minimal server: it skips the request headers and responds with a body of this size.
    tokio::spawn(async move {
        let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
        while lines.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}
        let response = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{}", "x".repeat(bytes));
        let _ = lines.get_mut().write_all(response.as_bytes()).await;
    });

    request
}
