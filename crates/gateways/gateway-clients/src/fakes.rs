//! Gateway in memory, keys and sample data, for unit tests.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use gateway_statements::{BEIJING, Period, Row, Summary};
use http::{Request, Response};
use order::Money;
use parking_lot::Mutex;
use serde_json::Value;
use signed_http::{Clock, Environment, Nonce, RandomNonce, Transport, TransportError, hmac_signature};
use time::OffsetDateTime;
use time::macros::{date, datetime};

use crate::{
    Certificate, GatewayError, KeyFile, Language, Pacer, PaymentGateway, PrivateKey, PublicKey, RefundRequest,
    SignedHttpSettings, StatementError, V2Credentials, V3Credentials, WeChatPay, WeChatSettings,
};

/// Time at which the clock of a `FakeGateway` starts.
pub(crate) const NOW: OffsetDateTime = datetime!(2026-11-22 08:30 UTC);

/// Private key of the gateway simulator. Gateway and merchant both sign with it here.
const PRIVATE_KEY: &[u8] = include_bytes!(concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../simulation/gateway-sim/keys/platform-1.der"
));

/// Certificate of that key in DER form, valid from 2020 to 2119.
const CERTIFICATE: &[u8] = include_bytes!(concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../simulation/gateway-sim/keys/platform-1.crt.der"
));

const SECRET: &str = "0123456789abcdef0123456789abcdef";

type Respond = dyn Fn(&Request<Vec<u8>>) -> Response<Vec<u8>> + Send + Sync;

/// Transport and clock of a client. A function makes the responses.
pub(crate) struct FakeGateway {
    respond: Box<Respond>,
    /// Paths of the requests so far.
    pub(crate) paths: Mutex<Vec<String>>,
    pub(crate) now: Mutex<OffsetDateTime>,
}

impl FakeGateway {
    pub(crate) fn new(respond: impl Fn(&Request<Vec<u8>>) -> Response<Vec<u8>> + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            respond: Box::new(respond),
            paths: Mutex::default(),
            now: Mutex::new(NOW),
        })
    }

    pub(crate) fn returning(response: Response<Vec<u8>>) -> Arc<Self> {
        Self::new(move |_| response.clone())
    }

    /// Returns a payment service that sends these signed responses in order, and then repeats the last one.
    pub(crate) fn service(responses: Vec<(u16, Value)>) -> Arc<Self> {
        let calls = AtomicUsize::new(0);
        Self::new(move |request| {
            let index = calls.fetch_add(1, Ordering::Relaxed).min(responses.len() - 1);
            let (status, body) = &responses[index];
            service_response(request, *status, &nonce(), body)
        })
    }

    pub(crate) fn environment(self: &Arc<Self>) -> Environment {
        Environment {
            transport: self.clone(),
            clock: self.clone(),
            nonce: Arc::new(RandomNonce::default()),
        }
    }
}

#[async_trait]
impl Transport for FakeGateway {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportError> {
        self.paths.lock().push(request.uri().path().to_owned());
        Ok((self.respond)(&request))
    }
}

impl Clock for FakeGateway {
    fn now(&self) -> OffsetDateTime {
        *self.now.lock()
    }
}

pub(crate) fn wechat_client(
    gateway: &Arc<FakeGateway>,
    appid: &str,
    v2: Option<V2Credentials>,
    v3: Option<V3Credentials>,
) -> WeChatPay {
    let settings = WeChatSettings {
        base_url: "http://localhost".parse().unwrap(),
        mchid: "merchant".to_owned(),
        appid: appid.to_owned(),
        v2,
        v3,
        min_close_age: Duration::ZERO,
        refund_language: Language::English,
    };

    WeChatPay::new(settings, gateway.environment()).unwrap()
}

pub(crate) fn service_settings() -> SignedHttpSettings {
    SignedHttpSettings {
        base_url: "http://localhost".parse().unwrap(),
        key_id: "1".to_owned(),
        secret: SECRET.into(),
        old_secret: None,
        min_close_age: Duration::ZERO,
    }
}

pub(crate) fn service_response(
    request: &Request<Vec<u8>>,
    status: u16,
    nonce: &str,
    body: &Value,
) -> Response<Vec<u8>> {
    let first_line = format!("{status} {}", request.headers()["overdue-nonce"].to_str().unwrap());
    service_message(&first_line, status, nonce, body)
}

/// Returns a message that a payment service has signed.
pub(crate) fn service_message(first_line: &str, status: u16, nonce: &str, body: &Value) -> Response<Vec<u8>> {
    let timestamp = NOW.unix_timestamp().to_string();
    let body = body.to_string().into_bytes();
    let signature = hmac_signature(SECRET.as_bytes(), first_line, &timestamp, nonce, &body);

    Response::builder()
        .status(status)
        .header("overdue-timestamp", timestamp)
        .header("overdue-nonce", nonce)
        .header("overdue-signature", signature)
        .body(body)
        .unwrap()
}

pub(crate) fn nonce() -> String {
    RandomNonce::default().next()
}

pub(crate) fn private_key() -> PrivateKey {
    KeyFile::parse(PRIVATE_KEY, "").unwrap().private_key().unwrap().clone()
}

pub(crate) fn public_key() -> PublicKey {
    certificate().public_key
}

pub(crate) fn certificate() -> Certificate {
    KeyFile::parse(CERTIFICATE, "").unwrap().certificates().unwrap()[0].clone()
}

pub(crate) fn rsa_signature(message: &str) -> String {
    private_key().sign_blocking(message.as_bytes()).unwrap()
}

pub(crate) fn refund_request() -> RefundRequest {
    RefundRequest {
        trade_no: "842317".to_owned(),
        transaction_id: "4200".to_owned(),
        refund_no: "overdue-842317".to_owned(),
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        reason: "the order was closed".to_owned(),
    }
}

/// Replaces the error of a result by its kind.
pub(crate) fn map_err_kind<T>(result: Result<T, GatewayError>) -> Result<T, &'static str> {
    result.map_err(|error| error.kind())
}

/// Pacer that records its calls, and never waits.
#[derive(Default)]
pub(crate) struct FakePacer {
    pub(crate) waits: Mutex<usize>,
    pub(crate) errors: Mutex<Vec<GatewayError>>,
}

#[async_trait]
impl Pacer for FakePacer {
    async fn wait(&self) {
        *self.waits.lock() += 1;
    }

    fn record(&self, error: Option<&GatewayError>) {
        self.errors.lock().extend(error.cloned());
    }
}

/// Returns the day before [`NOW`], whose bills are ready.
pub(crate) fn yesterday() -> Period {
    Period::day(date!(2026 - 11 - 21), BEIJING)
}

/// Returns yesterday's statement, or the kind of the error.
pub(crate) async fn read_statement(
    client: &dyn PaymentGateway,
    pacer: &FakePacer,
) -> Result<(Summary, Vec<Row>), &'static str> {
    let (sender, mut receiver) = tokio::sync::mpsc::channel(100);
    let summary = client
        .statement(yesterday(), pacer, sender)
        .await
        .map_err(statement_error_kind)?;

    let rows = std::iter::from_fn(|| receiver.try_recv().ok()).flatten();
    Ok((summary, rows.collect()))
}

/// Returns the number of rows in yesterday's statement, or the kind of the error.
pub(crate) async fn count_rows(client: &dyn PaymentGateway) -> Result<usize, &'static str> {
    let (_, rows) = read_statement(client, &FakePacer::default()).await?;
    Ok(rows.len())
}

pub(crate) fn statement_error_kind(error: StatementError) -> &'static str {
    match error {
        StatementError::NotReady => "not_ready",
        StatementError::Invalid(_) => "invalid",
        StatementError::Limited(_) => "limited",
        StatementError::Gateway(error) => error.kind(),
    }
}
