//! Calls to WeChat Pay's API: signed requests, verified responses, and the keys of the gateway.

use std::time::Duration;

use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, Method, Request, Response, StatusCode};
use order::Trade;
use ring::signature::RsaKeyPair;
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use signed::{Environment, ReplayGuard, is_fresh};
use time::OffsetDateTime;
use tokio::sync::Mutex;
use url::Url;

use super::bodies::{ErrorBody, Transaction};
use super::codes::Refusal;
use super::keys::{Certificates, Encrypted, KeyRing, VerificationKey};
use super::signature::{self, SIGNATURE, Signed};
use crate::gateway::{invalid, listed, parse_json as parse, unsigned};
use crate::{BadKey, GatewayFault, Language, rsa};

/// Settings of a merchant at WeChat Pay.
#[derive(Clone)]
pub struct WeChatSettings {
    /// URL of the API: [`WeChatPay::BASE_URL`](crate::WeChatPay::BASE_URL), or a simulator.
    pub base_url: Url,
    /// Number of the merchant.
    pub mchid: String,
    /// Application that the trades belong to. Several are separated by commas.
    pub appid: String,
    /// Serial number of the merchant's certificate.
    pub serial_no: String,
    /// Private key of the merchant: PKCS#8 or PKCS#1, as PEM or plain base64.
    pub private_key_pem: SecretString,
    /// Key of 32 bytes that encrypts notifications and certificates.
    pub api_v3_key: SecretString,
    /// Public keys of WeChat Pay. If these are certificates, new ones are fetched when they appear.
    pub keys: Vec<VerificationKey>,
    /// Minimum age at which a trade is closed. WeChat Pay recommends five minutes.
    pub min_close_age: Duration,
    /// Language of the refund reason that customers see.
    pub refund_language: Language,
}

/// Client for the API that signs requests and verifies responses.
pub(super) struct Client {
    base_url: Url,
    pub(super) mchid: String,
    pub(super) appids: Vec<String>,
    serial_no: String,
    key: RsaKeyPair,
    api_v3_key: [u8; 32],
    keys: KeyRing,
    /// ID of the public key with which the gateway is asked to sign, if there is one.
    public_key_id: Option<String>,
    environment: Environment,
    replays: ReplayGuard,
    /// Time at which the certificates were last fetched.
    certificates_fetched_at: Mutex<Option<OffsetDateTime>>,
}

/// Prefix of the IDs of public keys.
const PUBLIC_KEY: &str = "PUB_KEY_ID_";

/// Advice for merchants who registered since late 2024: they have a public key of WeChat Pay instead of platform
/// certificates.
const PUBLIC_KEY_ADVICE: &str = "download the public key of WeChat Pay from the merchant platform (API security), \
    and set OVERDUE_WECHAT_PUBLIC_KEY_FILE and OVERDUE_WECHAT_PUBLIC_KEY_ID";

/// Minimum time between two fetches of certificates, so that forged serial numbers do not cause a fetch each.
const CERTIFICATES_FETCHED_EVERY: Duration = Duration::from_secs(10);

impl Client {
    /// Creates a client. It sends nothing yet.
    pub(super) fn new(settings: WeChatSettings, environment: Environment) -> Result<Self, BadKey> {
        let key = rsa::private_key(settings.private_key_pem.expose_secret().as_bytes())?;
        let api_v3_key = settings.api_v3_key.expose_secret().trim().as_bytes().try_into();
        let api_v3_key = api_v3_key.map_err(|_| BadKey("the APIv3 key must have 32 bytes".to_owned()))?;
        let public_key_id =
            settings.keys.iter().map(|key| &key.serial).find(|serial| serial.starts_with(PUBLIC_KEY)).cloned();
        Ok(Self {
            base_url: settings.base_url,
            mchid: settings.mchid,
            appids: listed(&settings.appid),
            serial_no: settings.serial_no,
            key,
            api_v3_key,
            keys: KeyRing::new(settings.keys),
            public_key_id,
            environment,
            replays: ReplayGuard::default(),
            certificates_fetched_at: Mutex::new(None),
        })
    }

    pub(super) async fn get(&self, path_and_query: &str) -> Result<Answer, GatewayFault> {
        self.call(Method::GET, path_and_query, Vec::new()).await
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Answer, GatewayFault> {
        self.call(Method::POST, path, body.to_string().into_bytes()).await
    }

    /// Makes a call. A response about a trade is accepted only if it is signed.
    async fn call(&self, method: Method, path_and_query: &str, body: Vec<u8>) -> Result<Answer, GatewayFault> {
        let response = self.send(method, path_and_query, body).await?;
        let status = response.status();
        if status == StatusCode::OK || status == StatusCode::NO_CONTENT {
            self.verify(response.headers(), response.body(), Replays::Refused).await?;
            return Ok(Ok(response.into_body()));
        }
        let refusal = ErrorBody::refusal(&response);
        // The gateway also signs errors. An error about the state of a trade is accepted only with a signature, because
        // it may come from a proxy. Other errors change no order.
        if !matches!(refusal, Refusal::Fault(_)) {
            if !response.headers().contains_key(SIGNATURE) {
                return Err(unsigned(&refusal));
            }
            self.verify(response.headers(), response.body(), Replays::Refused).await?;
        }
        Ok(Err(refusal.with_clock(response.headers(), self.environment.clock.now())))
    }

    /// Converts a trade, with a discrepancy if it belongs to somebody else.
    pub(super) fn trade(&self, transaction: Transaction, signed_body: &[u8]) -> Result<Trade, GatewayFault> {
        transaction.into_trade(&self.mchid, &self.appids, signed_body)
    }

    /// Decrypts a resource that the gateway has encrypted for the merchant.
    pub(super) fn open(&self, encrypted: &Encrypted) -> Result<Vec<u8>, GatewayFault> {
        encrypted.open(&self.api_v3_key)
    }

    async fn send(
        &self,
        method: Method,
        path_and_query: &str,
        body: Vec<u8>,
    ) -> Result<Response<Vec<u8>>, GatewayFault> {
        let timestamp = self.environment.clock.now().unix_timestamp();
        let nonce = self.environment.nonce.next();
        let message = signature::request_message(method.as_str(), path_and_query, timestamp, &nonce, &body);
        let signature = rsa::sign(&self.key, &message)?;
        let (mchid, serial_no) = (&self.mchid, &self.serial_no);
        let authorization = format!(
            "WECHATPAY2-SHA256-RSA2048 mchid=\"{mchid}\",nonce_str=\"{nonce}\",timestamp=\"{timestamp}\",\
             serial_no=\"{serial_no}\",signature=\"{signature}\""
        );
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path_and_query}", self.base_url.as_str().trim_end_matches('/')))
            .header(AUTHORIZATION, authorization)
            .header(ACCEPT, "application/json")
            .header(CONTENT_TYPE, "application/json");
        if let Some(id) = &self.public_key_id {
            request = request.header("Wechatpay-Serial", id);
        }
        let request = request
            .body(body)
            .map_err(|error| GatewayFault::Misconfigured(format!("the request is not valid: {error}")))?;
        Ok(self.environment.transport.send(request).await?)
    }

    /// Verifies that the gateway has signed the message recently and, for responses, that it was not received before.
    pub(super) async fn verify(&self, headers: &HeaderMap, body: &[u8], replays: Replays) -> Result<(), GatewayFault> {
        let signed = Signed::read(headers)?;
        let now = self.environment.clock.now();
        if !is_fresh(signed.timestamp, now) {
            return Err(GatewayFault::Protocol(format!(
                "the message was signed at {}, but the time is {}: it is stale, or a clock is wrong",
                signed.timestamp,
                now.unix_timestamp()
            )));
        }
        let key = match self.keys.find(signed.serial, now) {
            Some(key) => key,
            None => {
                self.fetch_certificates(signed.serial).await?;
                let advice = signed.serial.starts_with(PUBLIC_KEY).then(|| format!(": {PUBLIC_KEY_ADVICE}"));
                let unknown =
                    || invalid(&format!("the key {:?} is unknown{}", signed.serial, advice.unwrap_or_default()));
                self.keys.find(signed.serial, now).ok_or_else(unknown)?
            }
        };
        signed.verify(&key, body)?;
        // Only nonces of genuine messages are stored, because forgeries could fill the memory.
        if replays == Replays::Refused && !self.replays.is_new(signed.nonce, now) {
            return Err(invalid("the response was sent before"));
        }
        Ok(())
    }

    /// Fetches the platform certificates, because a message was signed with the unknown key `serial`. Does nothing if
    /// `serial` is not hexadecimal, as that of a certificate is, or if the last fetch was a moment ago.
    async fn fetch_certificates(&self, serial: &str) -> Result<(), GatewayFault> {
        if !serial.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(());
        }
        let mut fetched_at = self.certificates_fetched_at.lock().await;
        let now = self.environment.clock.now();
        if fetched_at.is_some_and(|at| now - at < CERTIFICATES_FETCHED_EVERY) {
            return Ok(());
        }
        *fetched_at = Some(now);
        let response = self.send(Method::GET, "/v3/certificates", Vec::new()).await?;
        if response.status() == StatusCode::NOT_FOUND {
            let detail = format!("WeChat Pay has no platform certificates for this merchant: {PUBLIC_KEY_ADVICE}");
            return Err(GatewayFault::Misconfigured(detail));
        }
        if response.status() != StatusCode::OK {
            let refusal = ErrorBody::refusal(&response).with_clock(response.headers(), now);
            return Err(refusal.into_fault());
        }
        let fetched: Certificates = parse(response.body())?;
        let fetched = fetched.open(&self.api_v3_key)?;
        // The list is signed with one of the keys that it contains, or with a known one.
        let signed = Signed::read(response.headers())?;
        let candidates = KeyRing::new(fetched.clone());
        let signer = candidates.find(signed.serial, now).or_else(|| self.keys.find(signed.serial, now));
        let signer = signer.ok_or_else(|| invalid("the list of certificates is not signed by any of them"))?;
        signed.verify(&signer, response.body())?;
        let serials: Vec<&str> = fetched.iter().map(|key| key.serial.as_str()).collect();
        tracing::info!(?serials, "the payment gateway has new certificates");
        self.keys.add(fetched);
        Ok(())
    }
}

/// Handling of messages that were received before.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Replays {
    /// A repeated message is an error. This applies to responses, each of which has a nonce of its own.
    Refused,
    /// A repeated message is accepted. This applies to notifications, which the gateway repeats until one is
    /// acknowledged.
    Harmless,
}

/// Verified response: the signed body, or the error.
type Answer = Result<Vec<u8>, Refusal>;
