//! Error responses of Stripe.

use serde_json::{Value, json};

use crate::message::Reply;

/// Status and `error` object of a failed call.
pub(super) struct ApiError {
    status: u16,
    fields: Value,
}

impl ApiError {
    /// Returns an error without a code, whose type follows from the status.
    pub(super) fn new(status: u16, message: impl Into<String>) -> Self {
        let kind = match status {
            402 => "card_error",
            500.. => "api_error",
            _ => "invalid_request_error",
        };

        Self {
            status,
            fields: json!({ "type": kind, "message": message.into() }),
        }
    }

    /// Returns an error with status 400 and a code.
    pub(super) fn invalid(code: &str, message: impl Into<String>) -> Self {
        Self::new(400, message).with("code", code)
    }

    pub(super) fn missing_parameter(name: &str) -> Self {
        Self::invalid("parameter_missing", format!("Missing required param: {name}.")).with("param", name)
    }

    pub(super) fn with(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.fields[field] = value.into();
        self
    }

    pub(super) fn reply(&self) -> Reply {
        let reply = Reply::json(self.status, &json!({ "error": self.fields }));

        if self.status == 429 && self.fields["code"] != "lock_timeout" {
            return reply.with("stripe-rate-limited-reason", "global-rate");
        }
        reply
    }
}
