//! Receiver for webhooks, like a shop's own service. It verifies them independently of Overdue's code, by the
//! specification (<https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md>).

use std::collections::HashSet;

use data_encoding::BASE64;
use parking_lot::Mutex;
use ring::hmac;
use serde_json::{Value, json};
use time::OffsetDateTime;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::HOOKS_KEY;
use crate::message::{Reply, SimRequest};

/// Maximum age of a delivery in seconds.
const AGE_MAX_S: i64 = 300;

/// `Hooks` is the receiver at `/hooks`. It verifies and counts deliveries, and passes each event on once.
#[derive(Default)]
pub(crate) struct Hooks {
    received: Mutex<Received>,
}

#[derive(Default)]
struct Received {
    counts: HookCounts,
    /// Values of `webhook-id` that were accepted, by which repeated deliveries are recognised.
    ids: HashSet<String>,
    /// Channel to the last caller of `events`, which receives each new event.
    handler: Option<UnboundedSender<Value>>,
}

/// Number of webhooks that the receiver was sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize)]
pub struct HookCounts {
    /// Deliveries with a valid signature.
    pub received: u64,
    /// Different events among these deliveries.
    pub events: u64,
    /// Deliveries with a wrong or old signature.
    pub refused: u64,
}

impl Hooks {
    pub(crate) fn handle(&self, request: &SimRequest) -> Reply {
        let id = verified_id(request, OffsetDateTime::now_utc().unix_timestamp());
        let mut received = self.received.lock();
        let Some(id) = id else {
            received.counts.refused += 1;
            return Reply::json(401, &json!({ "error": "the signature is wrong, or old" }));
        };

        received.counts.received += 1;
        if received.ids.insert(id) {
            received.counts.events += 1;
            if let Some(handler) = &received.handler
                && let Ok(event) = serde_json::from_slice(&request.body)
            {
                // A handler that has ended needs no more events.
                let _ = handler.send(event);
            }
        }

        Reply::json(200, &json!({}))
    }

    pub(crate) fn counts(&self) -> HookCounts {
        self.received.lock().counts
    }

    pub(crate) fn events(&self) -> UnboundedReceiver<Value> {
        let (sender, receiver) = unbounded_channel();
        self.received.lock().handler = Some(sender);
        receiver
    }
}

/// Returns the ID of a correctly signed delivery.
fn verified_id(request: &SimRequest, now: i64) -> Option<String> {
    let id = request.header("webhook-id")?;
    let timestamp = request.header("webhook-timestamp")?;

    let age = now - timestamp.parse::<i64>().ok()?;
    if age.abs() > AGE_MAX_S {
        return None;
    }

    let secret = HOOKS_KEY.strip_prefix("whsec_")?;
    let key = hmac::Key::new(hmac::HMAC_SHA256, &BASE64.decode(secret.as_bytes()).ok()?);
    let mut content = format!("{id}.{timestamp}.").into_bytes();
    content.extend_from_slice(&request.body);

    let is_valid = |signature: &str| {
        let tag = signature
            .strip_prefix("v1,")
            .and_then(|base64| BASE64.decode(base64.as_bytes()).ok());
        tag.is_some_and(|tag| hmac::verify(&key, &content, &tag).is_ok())
    };
    let mut signatures = request.header("webhook-signature")?.split(' ');
    signatures.any(is_valid).then(|| id.to_owned())
}
