//! Gateway in memory, keys and sample data, for unit tests.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use data_encoding::BASE64;
use http::{Request, Response};
use order::Money;
use serde_json::Value;
use signed::{Clock, Environment, Nonce, RandomNonce, Transport, TransportFault, hmac_signature};
use time::OffsetDateTime;
use time::macros::datetime;
use x509_cert::der::{Decode, Encode};

use crate::{GatewayFault, RefundRequest, SignedHttpSettings, rsa};

/// Time at which the clock of a `FakeGateway` starts.
pub(crate) const NOW: OffsetDateTime = datetime!(2026-11-22 08:30 UTC);

/// Private key of the gateway simulator. Gateway and merchant both sign with it here.
const PRIVATE_KEY: &[u8] = include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/../gateway-sim/keys/platform-1.der"));

/// Certificate of that key in DER form, valid from 2020 to 2119.
const CERTIFICATE: &[u8] =
    include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/../gateway-sim/keys/platform-1.crt.der"));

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
        Arc::new(Self { respond: Box::new(respond), paths: Mutex::default(), now: Mutex::new(NOW) })
    }

    pub(crate) fn returning(response: Response<Vec<u8>>) -> Arc<Self> {
        Self::new(move |_| response.clone())
    }

    /// Returns a payment service that signs these statuses and bodies in their order, and then repeats the last one.
    pub(crate) fn service(responses: Vec<(u16, Value)>) -> Arc<Self> {
        let calls = AtomicUsize::new(0);
        Self::new(move |request| {
            let (status, body) = &responses[calls.fetch_add(1, Ordering::Relaxed).min(responses.len() - 1)];
            service_response(request, *status, &nonce(), body)
        })
    }

    pub(crate) fn environment(self: &Arc<Self>) -> Environment {
        Environment { transport: self.clone(), clock: self.clone(), nonce: Arc::new(RandomNonce::default()) }
    }
}

#[async_trait]
impl Transport for FakeGateway {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportFault> {
        self.paths.lock().unwrap().push(request.uri().path().to_owned());
        Ok((self.respond)(&request))
    }
}

impl Clock for FakeGateway {
    fn now(&self) -> OffsetDateTime {
        *self.now.lock().unwrap()
    }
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
    let (timestamp, body) = (NOW.unix_timestamp().to_string(), body.to_string().into_bytes());
    let signature = hmac_signature(SECRET.as_bytes(), first_line, &timestamp, nonce, &body);
    let response = Response::builder().status(status).header("overdue-timestamp", timestamp);
    response.header("overdue-nonce", nonce).header("overdue-signature", signature).body(body).unwrap()
}

pub(crate) fn nonce() -> String {
    RandomNonce::default().next()
}

/// Returns the private key as plain base64.
pub(crate) fn private_key() -> String {
    BASE64.encode(PRIVATE_KEY)
}

/// Returns the public key as plain base64.
pub(crate) fn public_key() -> Vec<u8> {
    let info = x509_cert::Certificate::from_der(CERTIFICATE).unwrap().tbs_certificate.subject_public_key_info;
    BASE64.encode(&info.to_der().unwrap()).into_bytes()
}

/// Returns the certificate as PEM.
pub(crate) fn certificate() -> Vec<u8> {
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64.encode(CERTIFICATE)).into_bytes()
}

pub(crate) fn rsa_signature(message: &str) -> String {
    rsa::sign(&rsa::private_key(private_key().as_bytes()).unwrap(), message.as_bytes()).unwrap()
}

pub(crate) fn refund_request() -> RefundRequest {
    RefundRequest {
        trade_no: "842317".to_owned(),
        transaction_id: "4200".to_owned(),
        refund_no: "overdue-842317".to_owned(),
        amount: Money { minor: 1999, currency: "CNY".to_owned() },
        reason: "the order was closed".to_owned(),
    }
}

/// Replaces the fault of a result by its kind.
pub(crate) fn or_kind<T>(result: Result<T, GatewayFault>) -> Result<T, &'static str> {
    result.map_err(|fault| fault.kind())
}
