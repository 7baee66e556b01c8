//! Fault injection. A fault either fails a request before it has any effect, or corrupts the response afterwards.

use http::{HeaderValue, Response};
use serde_json::{Value, json};
use signed_http::{TransportError, TransportErrorKind};

use super::signing::{MULTI_STATUS, signed_response, unsigned_response};

pub(super) type HttpResult = Result<Response<Vec<u8>>, TransportError>;

/// A fault to inject into the shop's service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The connection is refused.
    ConnectionRefused,
    /// The request times out.
    Timeout,
    /// The request fails with this status.
    Status(u16),
    /// The request fails with this status if it has more than this many items.
    TooManyItems(u16, usize),
    /// The request fails with 429 and `Retry-After: 60`.
    RateLimited,
    /// The request fails with this status if it contains this order.
    Poisoned(u16, String),

    /// The request is applied, but the connection is reset before the response.
    ResponseLost,
    /// The response has no deadline for this order.
    MissingDeadline(String),
    /// The response is not signed.
    Unsigned,
    /// The response has status 200 instead of 207.
    Plain200,
    /// The response omits this order.
    OmitOrder(String),
    /// The response contains this order twice.
    DuplicateOrder(String),
    /// The response reports this outcome (or status, for a load) for every order.
    OverrideOutcome(String),
    /// The response is correctly signed, but is invalid JSON if it contains this order.
    InvalidJson(String),
}

impl Fault {
    /// Returns the failure of a request with this body, or `None` if the shop should handle it.
    pub(super) fn fail_request(&self, body: &Value) -> Option<HttpResult> {
        let empty_response = |status| unsigned_response(status, Vec::new());

        let failure = match self {
            Self::ConnectionRefused => transport_error("connection refused", TransportErrorKind::Lost),
            Self::Timeout => transport_error("timed out", TransportErrorKind::TimedOut),
            Self::Status(status) => Ok(empty_response(*status)),
            Self::TooManyItems(status, max) if item_count(body) > *max => Ok(empty_response(*status)),
            Self::Poisoned(status, id) if body.to_string().contains(&quoted(id)) => Ok(empty_response(*status)),
            Self::RateLimited => {
                let mut response = empty_response(429);
                response
                    .headers_mut()
                    .insert("retry-after", HeaderValue::from_static("60"));
                Ok(response)
            }
            _ => return None,
        };
        Some(failure)
    }

    /// Builds the faulty response from the correct body.
    pub(super) fn corrupt_response(&self, path: &str, request_nonce: &str, mut body: Value) -> HttpResult {
        if let Some(items) = body["items"].as_array_mut() {
            if *self == Self::ResponseLost {
                return transport_error("connection reset", TransportErrorKind::Lost);
            }
            self.corrupt_items(path, items);
        }

        let mut json = body.to_string();
        if let Self::InvalidJson(id) = self {
            // A lone surrogate, as written by services that truncate a string in the middle of a character.
            json = json.replace(&quoted(id), &format!("\"{id}\\ud83d\""));
        }

        let bytes = json.into_bytes();
        Ok(match self {
            Self::Unsigned => unsigned_response(MULTI_STATUS, bytes),
            Self::Plain200 => signed_response(200, request_nonce, bytes),
            _ => signed_response(MULTI_STATUS, request_nonce, bytes),
        })
    }

    fn corrupt_items(&self, path: &str, items: &mut Vec<Value>) {
        match self {
            Self::MissingDeadline(id) => {
                for item in items.iter_mut().filter(|item| item["id"] == id.as_str()) {
                    item["payment_deadline"] = Value::Null;
                }
            }
            Self::OmitOrder(id) => items.retain(|item| item["id"] != id.as_str()),
            Self::DuplicateOrder(id) => {
                let duplicate = items.iter().find(|item| item["id"] == id.as_str()).cloned();
                items.extend(duplicate);
            }
            Self::OverrideOutcome(outcome) => {
                let field = if path == "/orders/load" { "status" } else { "outcome" };
                for item in items {
                    item[field] = json!(outcome);
                }
            }
            _ => {}
        }
    }
}

fn transport_error(message: &str, kind: TransportErrorKind) -> HttpResult {
    Err(TransportError {
        message: message.to_owned(),
        kind,
    })
}

fn item_count(body: &Value) -> usize {
    let items = body["ids"].as_array().or(body["items"].as_array());
    items.map_or(0, Vec::len)
}

fn quoted(id: &str) -> String {
    format!("\"{id}\"")
}
