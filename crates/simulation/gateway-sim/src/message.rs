//! Requests, replies and notifications of the simulator.

use std::time::Duration;

use http::{HeaderMap, Method, StatusCode, Uri};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

/// Request with its whole body.
pub(crate) struct SimRequest {
    pub(crate) method: Method,
    pub(crate) uri: Uri,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
    pub(crate) connection: Connection,
}

/// Properties of the connection on which a request has arrived.
#[derive(Clone, Copy, Default)]
pub(crate) struct Connection {
    pub(crate) is_tls: bool,
    /// True if the client has presented the merchant's certificate in the TLS handshake.
    pub(crate) has_client_certificate: bool,
}

/// Reply to a request. Handlers return `Option<Reply>`, where `None` closes the connection without a reply.
#[derive(Clone)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Vec<u8>,
    /// Pause before each byte of the body, for `InjectedFault::Drip`.
    pub(crate) drip: Option<Duration>,
}

/// Notification to be sent to a shop.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Notification {
    #[serde(flatten)]
    pub(crate) subject: Subject,
    #[serde(flatten)]
    pub(crate) recipient: Recipient,
}

/// Number of the trade or refund that a notification describes.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Subject {
    Trade(String),
    Refund(String),
}

/// Endpoint at which a shop receives notifications.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Recipient {
    pub(crate) url: String,
    pub(crate) format: Format,
}

/// Protocol of a notification.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Format {
    WechatV2,
    WechatV2Hmac,
    WechatV3,
    Alipay,
    Stripe,
    Http,
}

impl Recipient {
    /// Converts the `notify_url` of a request, which is empty if the merchant wants no notification.
    pub(crate) fn from_url(url: &str, format: Format) -> Option<Self> {
        (!url.is_empty()).then(|| Self {
            url: url.to_owned(),
            format,
        })
    }
}

impl SimRequest {
    /// Returns a header, or `None` if it is missing or not text.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Returns a parameter of the query string, or an empty string if it is missing.
    pub(crate) fn parameter(&self, name: &str) -> String {
        form_pairs(self.uri.query().unwrap_or_default())
            .find_map(|(key, value)| (key == name).then_some(value))
            .unwrap_or_default()
    }
}

impl Reply {
    pub(crate) fn json(status: u16, body: &serde_json::Value) -> Self {
        Self::new(status, body.to_string().into_bytes()).with("content-type", "application/json")
    }

    pub(crate) fn file(body: Vec<u8>) -> Self {
        Self::new(200, body).with("content-type", "application/octet-stream")
    }

    pub(crate) fn new(status: u16, body: Vec<u8>) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Self {
            status,
            headers: Vec::new(),
            body,
            drip: None,
        }
    }

    pub(crate) fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }
}

/// Returns the names and values of a URL-encoded form. Parts without `=` are skipped.
pub(crate) fn form_pairs(form: &str) -> impl Iterator<Item = (String, String)> {
    form.split('&')
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (url_decode(name), url_decode(value)))
}

fn url_decode(part: &str) -> String {
    percent_decode_str(&part.replace('+', " "))
        .decode_utf8_lossy()
        .into_owned()
}
