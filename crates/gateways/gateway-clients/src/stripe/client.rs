//! HTTP requests to Stripe, and their errors. Responses have no signature, so only TLS authenticates them.

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use signed_http::Environment;
use url::{Url, form_urlencoded};

use crate::download::transfer;
use crate::gateway::parse::{parse_json, truncate};
use crate::gateway::{GatewayError, StatementError};

pub(super) const API_VERSION: &str = "2026-12-16.endive";

/// Size limit of a page. 100 charges with their intents have under 1 MB, or 7 MB with the most metadata possible.
const PAGE_BYTES_MAX: u64 = 16 << 20;

pub(super) struct Client {
    pub(super) base_url: Url,
    pub(super) key: SecretString,
    pub(super) environment: Environment,
}

/// Response of Stripe: the object, or its error. The outer error means that there was no readable response.
pub(super) type Reply<T> = Result<Result<T, ApiError>, GatewayError>;

/// Error in Stripe's own format. The object that it may contain is not read, because it has personal data.
#[derive(Debug)]
pub(super) struct ApiError {
    pub(super) status: StatusCode,
    pub(super) code: String,
    pub(super) message: String,
    /// True if this is the stored response to an earlier request with the same idempotency key.
    pub(super) is_replayed: bool,
}

/// Page of a list.
#[derive(Deserialize)]
pub(super) struct Page<T> {
    pub(super) data: Vec<T>,
    pub(super) has_more: bool,
}

impl Client {
    /// Returns true for a live key (`sk_live_…`, `rk_live_…`), and false for a test key.
    pub(super) fn is_live(&self) -> bool {
        self.key.expose_secret().split('_').nth(1) == Some("live")
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &[&str], query: &[(&str, &str)]) -> Reply<T> {
        let mut url = self.url(path);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }

        self.send(Request::builder().method(Method::GET).uri(url.as_str()), Vec::new())
            .await
    }

    /// Returns a page that may exceed the size and time of an ordinary call.
    pub(super) async fn large_page<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, String)],
    ) -> Result<Page<T>, StatementError> {
        let mut url = self.url(path);
        url.query_pairs_mut().extend_pairs(query);

        let request = self.authorize(Request::get(url.as_str()), Vec::new())?;
        let response = transfer::to_memory(&*self.environment.transport, request, PAGE_BYTES_MAX).await?;

        Ok(parse_reply(&response)?.map_err(GatewayError::from)?)
    }

    pub(super) async fn post<T: DeserializeOwned>(
        &self,
        path: &[&str],
        form: &[(&str, &str)],
        idempotency_key: Option<&str>,
    ) -> Reply<T> {
        let body = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(form)
            .finish();
        let mut request =
            Request::post(self.url(path).as_str()).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        if let Some(key) = idempotency_key {
            request = request.header("Idempotency-Key", key);
        }

        self.send(request, body.into_bytes()).await
    }

    fn url(&self, path: &[&str]) -> Url {
        let mut url = self.base_url.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().push("v1").extend(path);
        }
        url
    }

    async fn send<T: DeserializeOwned>(&self, request: http::request::Builder, body: Vec<u8>) -> Reply<T> {
        let request = self.authorize(request, body)?;
        parse_reply(&self.environment.transport.send(request).await?)
    }

    fn authorize(&self, request: http::request::Builder, body: Vec<u8>) -> Result<Request<Vec<u8>>, GatewayError> {
        let mut bearer =
            HeaderValue::try_from(format!("Bearer {}", self.key.expose_secret())).map_err(http::Error::from)?;
        bearer.set_sensitive(true);

        let request = request
            .header(AUTHORIZATION, bearer)
            .header("Stripe-Version", API_VERSION)
            .body(body)?;
        Ok(request)
    }
}

fn parse_reply<T: DeserializeOwned>(response: &Response<Vec<u8>>) -> Reply<T> {
    if response.status().is_success() {
        return parse_json(response.body()).map(Ok);
    }

    match ApiError::parse(response) {
        Some(error) => Ok(Err(error)),
        None => Err(GatewayError::from_status(response.status())),
    }
}

impl ApiError {
    fn parse(response: &Response<Vec<u8>>) -> Option<Self> {
        #[derive(Deserialize)]
        struct Body {
            error: Fields,
        }

        #[derive(Deserialize)]
        struct Fields {
            r#type: String,
            code: Option<String>,
            message: Option<String>,
        }

        let Body { error } = serde_json::from_slice(response.body()).ok()?;
        Some(Self {
            status: response.status(),
            code: truncate(&error.code.unwrap_or(error.r#type)),
            message: redacted(&error.message.unwrap_or_default()),
            is_replayed: response
                .headers()
                .get("idempotent-replayed")
                .is_some_and(|value| value == "true"),
        })
    }
}

impl From<ApiError> for GatewayError {
    fn from(error: ApiError) -> Self {
        let ApiError {
            status, code, message, ..
        } = error;
        let detail = format!("HTTP {}: {message}", status.as_u16());

        match status.as_u16() {
            401 | 403 => Self::Unauthenticated(detail),
            // `lock_timeout` concerns one object, so other calls need no pause.
            429 if code != "lock_timeout" => Self::RateLimited(detail),
            408 | 409 | 424 | 429 | 500..=599 => Self::Transient(detail),
            _ => Self::Rejected { code, detail: message },
        }
    }
}

/// Removes keys, client secrets and mail addresses from a message, which may quote them.
fn redacted(message: &str) -> String {
    // Stripe names a missing permission at the end of a long message.
    const CHARACTERS_MAX: usize = 400;

    let is_private = |word: &str| {
        ["k_test_", "k_live_", "_secret_", "@"]
            .iter()
            .any(|mark| word.contains(mark))
    };
    let words: Vec<&str> = message
        .split_whitespace()
        .map(|word| if is_private(word) { "…" } else { word })
        .collect();

    words.join(" ").chars().take(CHARACTERS_MAX).collect()
}
