//! Calls to WeChat Pay's API: signed requests, verified responses, and the keys of the gateway.

use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, Method, Request, Response, StatusCode};
use order::Trade;
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use signed_http::{Environment, ReplayGuard, is_fresh};
use time::OffsetDateTime;

use super::bodies::{ErrorBody, Transaction};
use super::keys::{Certificates, Encrypted, KeyRing, VerificationKey};
use super::signature::{self, SIGNATURE, SignatureHeaders};
use crate::gateway::parse::{invalid, parse_json, unsigned};
use crate::throttle::Throttle;
use crate::wechat::codes::Rejection;
use crate::wechat::merchant::Merchant;
use crate::{GatewayError, PrivateKey, PublicKey};

/// Credentials for WeChat Pay's API v3.
#[derive(Clone)]
pub struct V3Credentials {
    /// Serial number of the merchant's certificate.
    pub serial_no: String,
    /// Private key of that certificate.
    pub private_key: PrivateKey,
    /// Key of 32 bytes that decrypts notifications and new certificates. Other calls work without it.
    pub api_v3_key: Option<SecretString>,
    /// Public keys of WeChat Pay. If these are certificates, new ones are fetched when they appear.
    pub keys: Vec<VerificationKey>,
}

/// Client for the API that signs requests and verifies responses.
pub(crate) struct Client {
    pub(super) merchant: Merchant,
    serial_no: String,
    private_key: PrivateKey,
    api_v3_key: Option<SecretString>,
    keys: KeyRing,
    /// ID of the public key with which the gateway is asked to sign, if there is one.
    pub(super) public_key_id: Option<String>,
    pub(super) environment: Environment,
    replays: ReplayGuard,
    downloads: Throttle,
}

/// Prefix of the IDs of public keys.
const PUBLIC_KEY_ID_PREFIX: &str = "PUB_KEY_ID_";

/// Number of times that a request is repeated because its response is a test of the merchant's verification.
const PROBE_REPEATS_MAX: u32 = 2;

/// Advice for merchants who registered since late 2024: they have a public key of WeChat Pay instead of platform
/// certificates.
const PUBLIC_KEY_ADVICE: &str = "download the public key of WeChat Pay from the merchant platform (API security), \
    and set OVERDUE_WECHAT_PUBLIC_KEY_FILE and OVERDUE_WECHAT_PUBLIC_KEY_ID";

impl Client {
    /// Creates a client. It sends nothing yet.
    pub(crate) fn new(merchant: Merchant, credentials: V3Credentials, environment: Environment) -> Self {
        let V3Credentials {
            serial_no,
            private_key,
            api_v3_key,
            keys,
        } = credentials;
        let public_key_id = keys
            .iter()
            .map(|key| &key.serial)
            .find(|serial| serial.starts_with(PUBLIC_KEY_ID_PREFIX))
            .cloned();

        Self {
            merchant,
            serial_no,
            private_key,
            api_v3_key,
            keys: KeyRing::new(keys),
            public_key_id,
            environment,
            replays: ReplayGuard::default(),
            downloads: Throttle::default(),
        }
    }

    pub(super) async fn get(&self, path_and_query: &str) -> Result<Reply, GatewayError> {
        self.call(Method::GET, path_and_query, Vec::new()).await
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Reply, GatewayError> {
        self.call(Method::POST, path, body.to_string().into_bytes()).await
    }

    /// Makes a call. A response about a trade is accepted only if it is signed.
    async fn call(&self, method: Method, path_and_query: &str, body: Vec<u8>) -> Result<Reply, GatewayError> {
        let response = self.send(method, path_and_query, body).await?;
        let status = response.status();
        if status == StatusCode::OK || status == StatusCode::NO_CONTENT {
            self.verify(response.headers(), response.body(), Replays::Reject)
                .await?;
            return Ok(Ok(response.into_body()));
        }

        let rejection = ErrorBody::rejection(&response);
        // The gateway also signs errors. An error about the state of a trade is accepted only with a signature, because
        // it may come from a proxy. Other errors change no order.
        if !matches!(rejection, Rejection::Error(_)) {
            if !response.headers().contains_key(SIGNATURE) {
                return Err(unsigned(rejection.into_error()));
            }
            self.verify(response.headers(), response.body(), Replays::Reject)
                .await?;
        }

        Ok(Err(
            rejection.with_clock_hint(response.headers(), self.environment.clock.now())
        ))
    }

    /// Returns the ID of the key with which the gateway signs its response to this request.
    pub(super) async fn signer_of(&self, path_and_query: &str) -> Result<String, GatewayError> {
        let response = self.send(Method::GET, path_and_query, Vec::new()).await?;
        self.verify(response.headers(), response.body(), Replays::Reject)
            .await?;

        Ok(SignatureHeaders::parse(response.headers())?.serial.to_owned())
    }

    /// Converts a trade, with a discrepancy if it belongs to another merchant or application.
    pub(super) fn trade(&self, transaction: Transaction, signed_body: &[u8]) -> Result<Trade, GatewayError> {
        transaction.into_trade(&self.merchant, signed_body)
    }

    /// Decrypts a resource that the gateway has encrypted for the merchant.
    pub(super) fn decrypt(&self, encrypted: &Encrypted) -> Result<Vec<u8>, GatewayError> {
        encrypted.decrypt(self.api_v3_key()?)
    }

    /// Sends a request, and repeats it if the response is signed wrongly on purpose. All calls are idempotent.
    async fn send(
        &self,
        method: Method,
        path_and_query: &str,
        body: Vec<u8>,
    ) -> Result<Response<Vec<u8>>, GatewayError> {
        let url = self.merchant.url(path_and_query);
        let mut repeats = 0;

        loop {
            let request = self.request(method.clone(), &url, path_and_query, body.clone()).await?;
            let response = self.environment.transport.send(request).await?;
            if !signature::is_probe(response.headers()) {
                return Ok(response);
            }
            if repeats == PROBE_REPEATS_MAX {
                return Err(signature::probe_error());
            }
            repeats += 1;
        }
    }

    /// Returns a request to `url` whose signature covers `path_and_query`.
    pub(super) async fn request(
        &self,
        method: Method,
        url: &str,
        path_and_query: &str,
        body: Vec<u8>,
    ) -> Result<Request<Vec<u8>>, GatewayError> {
        let timestamp = self.environment.clock.now().unix_timestamp();
        let nonce = self.environment.nonce.next();
        let message = signature::request_message(method.as_str(), path_and_query, timestamp, &nonce, &body);
        let signature = self.private_key.sign(message).await?;

        let mchid = &self.merchant.mchid;
        let serial_no = &self.serial_no;
        let authorization = format!(
            "WECHATPAY2-SHA256-RSA2048 mchid=\"{mchid}\",nonce_str=\"{nonce}\",timestamp=\"{timestamp}\",\
             serial_no=\"{serial_no}\",signature=\"{signature}\""
        );

        let mut request = Request::builder()
            .method(method)
            .uri(url)
            .header(AUTHORIZATION, authorization)
            .header(ACCEPT, "application/json")
            .header(CONTENT_TYPE, "application/json");
        if let Some(id) = &self.public_key_id {
            request = request.header("Wechatpay-Serial", id);
        }

        Ok(request.body(body)?)
    }

    /// Verifies that the gateway has signed the message recently and, for responses, that it was not received before.
    pub(super) async fn verify(&self, headers: &HeaderMap, body: &[u8], replays: Replays) -> Result<(), GatewayError> {
        let signed = SignatureHeaders::parse(headers)?;
        let now = self.environment.clock.now();
        if !is_fresh(signed.timestamp, now) {
            return Err(GatewayError::Protocol(format!(
                "the message was signed at {}, but the time is {}: it is stale, or a clock is wrong",
                signed.timestamp,
                now.unix_timestamp()
            )));
        }

        let key = self.find_key(signed.serial, now).await?;
        signed.verify(&key, body)?;

        // Only nonces of genuine messages are stored, because forgeries could fill the memory.
        if replays == Replays::Reject && !self.replays.is_new(signed.nonce, now) {
            return Err(invalid("the response was sent before"));
        }
        Ok(())
    }

    /// Returns the gateway's key with this serial number. If it is unknown, the certificates are refreshed first.
    async fn find_key(&self, serial: &str, now: OffsetDateTime) -> Result<PublicKey, GatewayError> {
        if let Some(key) = self.keys.find(serial, now) {
            return Ok(key);
        }

        self.refresh_certificates(serial).await?;

        match self.keys.find(serial, now) {
            Some(key) => Ok(key),
            None if serial.starts_with(PUBLIC_KEY_ID_PREFIX) => {
                Err(invalid(&format!("the key {serial:?} is unknown: {PUBLIC_KEY_ADVICE}")))
            }
            None => Err(invalid(&format!("the key {serial:?} is unknown"))),
        }
    }

    /// Fetches the platform certificates, because a message was signed with the unknown key `serial`. Does nothing if
    /// `serial` is not a certificate's hexadecimal serial number, or if downloads are throttled.
    async fn refresh_certificates(&self, serial: &str) -> Result<(), GatewayError> {
        if !serial.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(());
        }

        // A missing APIv3 key counts as `Misconfigured`, so that orders wait and changed certificate files are read.
        self.api_v3_key()
            .map_err(|error| GatewayError::Misconfigured(format!("the key {serial} is unknown; {error}")))?;

        let Some(_download) = self.downloads.admit(self.environment.clock.now()).await else {
            return Ok(());
        };

        let Some(fetched) = self.download_certificates().await? else {
            let detail = format!("WeChat Pay has no platform certificates for this merchant: {PUBLIC_KEY_ADVICE}");
            return Err(GatewayError::Misconfigured(detail));
        };

        let serials: Vec<&str> = fetched.iter().map(|key| key.serial.as_str()).collect();
        tracing::info!(?serials, "the payment gateway has new certificates");
        self.keys.add(fetched);
        Ok(())
    }

    /// Returns the keys of the current platform certificates, or `None` if the merchant has a public key instead.
    pub(super) async fn download_certificates(&self) -> Result<Option<Vec<VerificationKey>>, GatewayError> {
        let api_v3_key = self.api_v3_key()?;
        let now = self.environment.clock.now();

        let response = self.send(Method::GET, "/v3/certificates", Vec::new()).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        if response.status() != StatusCode::OK {
            let rejection = ErrorBody::rejection(&response).with_clock_hint(response.headers(), now);
            return Err(rejection.into_error());
        }

        let certificates: Certificates = parse_json(response.body())?;
        let fetched = certificates.decrypt(api_v3_key)?;

        // The list is signed with one of the keys that it contains, or with a known one.
        let signed = SignatureHeaders::parse(response.headers())?;
        let candidates = KeyRing::new(fetched.clone());
        let signer = candidates
            .find(signed.serial, now)
            .or_else(|| self.keys.find(signed.serial, now))
            .ok_or_else(|| invalid("the list of certificates is not signed by any of them"))?;
        signed.verify(&signer, response.body())?;
        Ok(Some(fetched))
    }

    fn api_v3_key(&self) -> Result<&[u8], GatewayError> {
        let missing = "OVERDUE_WECHAT_API_V3_KEY is not set, so notifications and new platform certificates cannot be \
                       decrypted";
        let key = self
            .api_v3_key
            .as_ref()
            .ok_or_else(|| GatewayError::MissingCredential(missing.to_owned()))?;
        Ok(key.expose_secret().as_bytes())
    }
}

/// Handling of messages that were received before.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Replays {
    /// A repeated message is an error. This applies to responses, each of which has a unique nonce.
    Reject,
    /// A repeated message is accepted. This applies to notifications, which the gateway repeats until one is
    /// acknowledged.
    Allow,
}

/// Verified response: the signed body, or the error.
type Reply = Result<Vec<u8>, Rejection>;
