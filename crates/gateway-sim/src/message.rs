//! Requests and replies of the simulator.

use std::time::Duration;

use http::{HeaderMap, Method, StatusCode, Uri};

/// Request with its whole body.
pub(crate) struct SimRequest {
    pub(crate) method: Method,
    pub(crate) uri: Uri,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
}

/// Reply to a request. Handlers return `Option<Reply>`, where `None` closes the connection without a reply.
#[derive(Clone)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Vec<u8>,
    /// Pause before each byte of the body, for `Mishap::Drip`.
    pub(crate) drip: Option<Duration>,
}

impl SimRequest {
    /// Returns a header, or `None` if it is missing or not text.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

impl Reply {
    pub(crate) fn json(status: u16, body: &serde_json::Value) -> Self {
        Self::new(status, body.to_string().into_bytes()).with("content-type", "application/json")
    }

    pub(crate) fn new(status: u16, body: Vec<u8>) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Self { status, headers: Vec::new(), body, drip: None }
    }

    pub(crate) fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }
}
