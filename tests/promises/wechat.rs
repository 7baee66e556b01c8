//! The WeChat Pay client's signatures, checked against `openssl` as an independent implementation.

use std::path::Path;
use std::process::Command;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use async_trait::async_trait;
use data_encoding::BASE64;
use gateway_clients::{GatewayError, Notification, PaymentGateway, VerificationKey, WeChatPay};
use gateway_sim::{InjectedFault, PUBLIC_KEY_ID, Signer};
use http::{Request, Response, StatusCode};
use order::{CloseOutcome, TradeState};
use parking_lot::Mutex;
use signed_http::{Clock, Environment, Nonce, Transport, TransportError, TransportErrorKind};
use tests::{key_file, keys, simulator, wechat, wechat_settings, wechat_v2};
use time::OffsetDateTime;

use crate::alipay::refund_request;

/// A transport that records requests and returns a prepared response once.
#[derive(Default)]
pub(crate) struct ScriptedTransport {
    pub(crate) requests: Mutex<Vec<Request<Vec<u8>>>>,
    pub(crate) response: Mutex<Option<Response<Vec<u8>>>>,
}

impl ScriptedTransport {
    fn set_response(&self, response: Response<Vec<u8>>) {
        *self.response.lock() = Some(response);
    }
}

#[async_trait]
impl Transport for ScriptedTransport {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportError> {
        self.requests.lock().push(request);
        self.response.lock().take().ok_or_else(|| TransportError {
            message: "no answer".to_owned(),
            kind: TransportErrorKind::Lost,
        })
    }
}

/// The time of [`FixedClock`]. It is the real time, so that the simulator's certificates are valid.
pub(crate) static NOW: LazyLock<OffsetDateTime> = LazyLock::new(OffsetDateTime::now_utc);

const NONCE: &str = "593bec0c930bf1afeb40b4a08c8fb242";

pub(crate) struct FixedClock;

impl Clock for FixedClock {
    fn now(&self) -> OffsetDateTime {
        *NOW
    }
}

pub(crate) struct FixedNonce;

impl Nonce for FixedNonce {
    fn next(&self) -> String {
        NONCE.to_owned()
    }
}

async fn scripted_client() -> (Arc<ScriptedTransport>, WeChatPay) {
    let transport = Arc::<ScriptedTransport>::default();
    let environment = Environment {
        transport: transport.clone(),
        clock: Arc::new(FixedClock),
        nonce: Arc::new(FixedNonce),
    };

    let settings = wechat_settings(&simulator().await);
    (transport, WeChatPay::new(settings, environment).unwrap())
}

/// Returns whether `openssl` accepts a base64 SHA-256 signature of `message`.
pub(crate) fn openssl_verifies(public_key: &Path, message: &[u8], signature: &str) -> bool {
    let directory = tempfile::tempdir().unwrap();
    let message_file = directory.path().join("message");
    let signature_file = directory.path().join("signature");
    std::fs::write(&message_file, message).unwrap();
    std::fs::write(&signature_file, BASE64.decode(signature.as_bytes()).unwrap()).unwrap();

    let output = Command::new("openssl")
        .args(["dgst", "-sha256", "-verify"])
        .arg(public_key)
        .arg("-signature")
        .args([&signature_file, &message_file])
        .output()
        .unwrap();
    output.status.success()
}

/// Signs `message` with `openssl` and SHA-256, and returns the signature in base64.
pub(crate) fn openssl_sign(private_key: &Path, message: &[u8]) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, message).unwrap();

    let output = Command::new("openssl")
        .args(["dgst", "-sha256", "-sign"])
        .arg(private_key)
        .arg(file.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    BASE64.encode(&output.stdout)
}

fn authorization_field<'a>(authorization: &'a str, name: &str) -> &'a str {
    let (_, rest) = authorization.split_once(&format!("{name}=\"")).unwrap();
    rest.split_once('"').unwrap().0
}

#[tokio::test]
async fn openssl_verifies_the_clients_request_signatures() {
    let (transport, client) = scripted_client().await;
    let public_key = keys().await.merchant_public_key_file();

    // Both calls fail for lack of a response. Only the requests matter.
    let _ = client.query("trade-842317").await;
    let _ = client.close("trade|842317").await;
    let requests = std::mem::take(&mut *transport.requests.lock());

    let timestamp = NOW.unix_timestamp();
    let expected = [
        format!("GET\n/v3/pay/transactions/out-trade-no/trade-842317?mchid=1900009191\n{timestamp}\n{NONCE}\n\n"),
        format!(
            "POST\n/v3/pay/transactions/out-trade-no/trade%7C842317/close\n{timestamp}\n{NONCE}\n\
             {{\"mchid\":\"1900009191\"}}\n"
        ),
    ];
    assert_eq!(requests.len(), 2);

    for (request, message) in requests.iter().zip(&expected) {
        let authorization = request.headers()["authorization"].to_str().unwrap();
        assert!(
            authorization.starts_with("WECHATPAY2-SHA256-RSA2048 "),
            "{authorization}"
        );
        assert_eq!(authorization_field(authorization, "mchid"), "1900009191");
        assert_eq!(
            authorization_field(authorization, "serial_no"),
            gateway_sim::MERCHANT_SERIAL
        );
        assert_eq!(authorization_field(authorization, "nonce_str"), NONCE);
        assert_eq!(
            authorization_field(authorization, "timestamp"),
            timestamp.to_string().as_str()
        );

        let signature = authorization_field(authorization, "signature");
        assert!(
            openssl_verifies(&public_key, message.as_bytes(), signature),
            "{message}"
        );
        assert!(!openssl_verifies(&public_key, &message.as_bytes()[1..], signature));
        assert_eq!(request.headers()["accept"], "application/json");
    }
}

const CLOSED_TRADE: &str =
    r#"{"mchid":"1900009191","out_trade_no":"trade-1","trade_state":"CLOSED","trade_state_desc":"x"}"#;

/// Returns a 200 response that `openssl` has signed, with a timestamp `age_s` seconds in the past.
async fn signed_response(body: &str, age_s: i64) -> Response<Vec<u8>> {
    let keys = keys().await;
    let private_key = keys.certificate_file(Signer::Certificate1).with_extension("key");
    let timestamp = NOW.unix_timestamp() - age_s;
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let signature = openssl_sign(&private_key, format!("{timestamp}\n{nonce}\n{body}\n").as_bytes());

    Response::builder()
        .header("Wechatpay-Timestamp", timestamp.to_string())
        .header("Wechatpay-Nonce", nonce)
        .header("Wechatpay-Serial", keys.serial(Signer::Certificate1).unwrap())
        .header("Wechatpay-Signature", signature)
        .body(body.as_bytes().to_vec())
        .unwrap()
}

#[tokio::test]
async fn a_signed_response_is_accepted_only_within_five_minutes_of_its_timestamp() {
    let (transport, client) = scripted_client().await;

    for age_s in [0, 299, -299] {
        transport.set_response(signed_response(CLOSED_TRADE, age_s).await);
        assert_eq!(client.query("trade-1").await.unwrap().state, TradeState::Closed);
    }

    for age_s in [300, 301, -300] {
        transport.set_response(signed_response(CLOSED_TRADE, age_s).await);
        let result = client.query("trade-1").await;
        assert!(matches!(result, Err(GatewayError::Protocol(_))), "{age_s}");
    }
}

#[tokio::test]
async fn a_response_with_a_modified_body_is_rejected() {
    let (transport, client) = scripted_client().await;
    let mut response = signed_response(&CLOSED_TRADE.replace("CLOSED", "NOTPAY"), 0).await;
    *response.body_mut() = CLOSED_TRADE.into();
    transport.set_response(response);

    assert!(matches!(client.query("trade-1").await, Err(GatewayError::Protocol(_))));
}

#[tokio::test]
async fn a_response_about_another_trade_or_refund_is_rejected() {
    let (transport, client) = scripted_client().await;

    transport.set_response(signed_response(CLOSED_TRADE, 0).await);
    assert!(matches!(client.query("trade-2").await, Err(GatewayError::Protocol(_))));

    for (refund_no, is_valid) in [("overdue-842317", true), ("overdue-842318", false)] {
        let refund = format!(r#"{{"out_refund_no":"{refund_no}","status":"SUCCESS"}}"#);
        transport.set_response(signed_response(&refund, 0).await);

        let result = client.query_refund(&refund_request()).await;
        assert_eq!(result.is_ok(), is_valid, "about {refund_no}: {result:?}");
    }
}

#[tokio::test]
async fn a_204_response_needs_the_signature_of_an_empty_body() {
    let (transport, client) = scripted_client().await;
    let no_content = async |signed_body: &str| {
        let mut response = signed_response(signed_body, 0).await;
        *response.status_mut() = StatusCode::NO_CONTENT;
        response.body_mut().clear();
        response
    };

    transport.set_response(no_content("").await);
    assert_eq!(client.close("trade-1").await.unwrap(), CloseOutcome::Accepted);

    transport.set_response(no_content("x").await);
    assert!(matches!(client.close("trade-1").await, Err(GatewayError::Protocol(_))));
}

#[tokio::test]
async fn a_success_code_does_not_mean_that_the_trade_is_paid() {
    let (transport, client) = scripted_client().await;
    let unpaid = r#"{"mchid":"1900009191","out_trade_no":"trade-1","trade_state":"NOTPAY","code":"SUCCESS"}"#;
    transport.set_response(signed_response(unpaid, 0).await);

    assert_eq!(client.query("trade-1").await.unwrap().state, TradeState::NotPaid);
}

/// Without this check, the client and the simulator could share a mistake.
#[tokio::test]
async fn openssl_verifies_the_simulators_signatures() {
    let simulator = simulator().await;
    simulator.ledger().open("trade-1", 1999, "CNY");

    for signer in [Signer::Certificate1, Signer::Certificate2, Signer::PublicKey] {
        simulator.sign_with(signer);
        let (headers, body) = simulator.notification("trade-1");
        let header = |name: &str| headers[name].to_str().unwrap().to_owned();
        assert_eq!(header("wechatpay-serial"), simulator.keys().serial(signer).unwrap());

        let message = [
            format!("{}\n{}\n", header("wechatpay-timestamp"), header("wechatpay-nonce")).as_bytes(),
            &body,
            b"\n",
        ]
        .concat();
        let public_key = simulator.keys().public_key_file(signer);
        assert!(
            openssl_verifies(&public_key, &message, &header("wechatpay-signature")),
            "{signer:?}"
        );
    }
}

#[tokio::test]
async fn a_public_key_can_replace_platform_certificates() {
    let simulator = simulator().await;
    simulator.ledger().open("trade-1", 1999, "CNY");
    simulator.sign_with(Signer::PublicKey);
    let file = key_file(&simulator.keys().public_key_file(Signer::PublicKey));
    let mut settings = wechat_settings(&simulator);

    // Without the key, verification fails, because no certificate has the key's ID.
    let environment = Environment::system(std::time::Duration::from_secs(2)).unwrap();
    let without_key = WeChatPay::new(settings.clone(), environment.clone()).unwrap();
    assert!(matches!(
        without_key.query("trade-1").await,
        Err(GatewayError::Protocol(_))
    ));

    let key = VerificationKey::from_public_key(PUBLIC_KEY_ID, &file.public_keys().unwrap()[0]).unwrap();
    settings.v3.as_mut().unwrap().keys.push(key);
    let with_key = WeChatPay::new(settings, environment).unwrap();
    assert_eq!(with_key.query("trade-1").await.unwrap().state, TradeState::NotPaid);

    // Certificates are still accepted while a merchant migrates.
    simulator.sign_with(Signer::Certificate1);
    assert_eq!(with_key.query("trade-1").await.unwrap().state, TradeState::NotPaid);
}

#[tokio::test]
async fn new_certificates_are_fetched_and_forged_ones_are_not() {
    let simulator = simulator().await;
    simulator.ledger().open("trade-1", 1999, "CNY");
    let client = wechat(&simulator);

    simulator.sign_with(Signer::Certificate2);
    assert_eq!(client.query("trade-1").await.unwrap().state, TradeState::NotPaid);

    let calls = simulator.statistics().calls;
    for _ in 0..5 {
        simulator
            .ledger()
            .plan("trade-1", gateway_sim::Call::Query(2), InjectedFault::UnknownKey);
        let _ = client.query("trade-1").await;
    }
    assert_eq!(
        simulator.statistics().calls - calls,
        5,
        "an unknown serial number must not cause a download each time"
    );

    // With a wrong APIv3 key, the client cannot decrypt the certificates, so it rejects the response.
    let mut settings = wechat_settings(&simulator);
    settings.v3.as_mut().unwrap().api_v3_key = Some("f".repeat(32).into());
    let environment = Environment::system(std::time::Duration::from_secs(2)).unwrap();
    let other = WeChatPay::new(settings, environment).unwrap();
    assert!(matches!(other.query("trade-1").await, Err(GatewayError::Protocol(_))));
}

#[tokio::test]
async fn each_kind_of_query_and_notification_names_the_payer() {
    let simulator = simulator().await;
    let (v3, v2) = (wechat(&simulator), wechat_v2(&simulator, Duration::from_secs(30)));
    let (single, part) = ("trade-1", "combined:cart-01:trade-2");
    for trade_no in [single, part] {
        simulator.ledger().open(trade_no, 1999, "CNY");
        assert!(simulator.ledger().pay(trade_no));
    }

    for (client, trade_no, (headers, body)) in [
        (&v3, single, simulator.notification(single)),
        (&v3, part, simulator.notification(part)),
        (&v2, single, simulator.v2_notification(single)),
    ] {
        let notified = match client.parse_notification(&headers, &body).await.unwrap() {
            Notification::Trade { trade, .. } => trade,
            Notification::Trades(mut parts) => parts.remove(0).trade,
            other => panic!("{other:?}"),
        };

        for trade in [notified, client.query(trade_no).await.unwrap()] {
            assert_eq!(
                client.payer(&trade).as_deref(),
                Some("oSimulatedCustomer"),
                "{trade_no}"
            );
        }
    }
}
