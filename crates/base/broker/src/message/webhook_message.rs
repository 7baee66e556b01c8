//! Events as the role `webhooks` receives them from an endpoint's queue, and the messages that retry or park them.

use std::fmt::Display;

use data_encoding::HEXLOWER;
use lapin::BasicProperties;
use lapin::message::Delivery;
use lapin::types::FieldTable;
use order::{Attempts, Hop, ParkReason};
use serde::Deserialize;
use sha2::{Digest, Sha256};
use time::OffsetDateTime;
use trace::TraceParent;

use super::headers::{
    ATTEMPT_HEADER, ATTEMPTS_MADE_HEADER, ENDPOINT_HEADER, EVENT_HEADER, ORIGINAL_ID_HEADER, UNTIL_HEADER, attempts,
    insert_attempts, insert_text, insert_time, text, traceparent,
};
use super::parked_message::REQUEUE_LANE;
use super::republish::{parked_headers, republished, retry_headers};
use crate::OutgoingMessage;
use crate::topology::routing::webhook_key;
use crate::topology::{LANES_EXCHANGE, PARKED_EXCHANGE};

/// An event to be delivered to an endpoint.
pub struct WebhookMessage {
    endpoint: String,
    event: EventHead,
    body: Vec<u8>,
    properties: BasicProperties,
    attempts: Attempts,
    pub(crate) tag: u64,
}

/// The attributes of a CloudEvent that are needed here. Each may be missing, because programs other than Overdue can
/// also publish to the events exchange.
#[derive(Debug, Default, Deserialize)]
struct EventHead {
    id: Option<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    subject: Option<String>,
    source: Option<String>,
}

impl WebhookMessage {
    pub(crate) fn read(delivery: Delivery, endpoint: &str) -> Self {
        let Delivery {
            data: body,
            properties,
            delivery_tag: tag,
            ..
        } = delivery;
        let attempts = properties
            .headers()
            .as_ref()
            .map_or_else(Attempts::default, |headers| attempts(headers, ATTEMPT_HEADER));
        // A body that is not a CloudEvent is delivered anyway, and has no attributes.
        let event = serde_json::from_slice(&body).unwrap_or_default();

        Self {
            endpoint: endpoint.to_owned(),
            event,
            body,
            properties,
            attempts,
            tag,
        }
    }

    /// Returns the ID of the event, which is the same at each delivery. If the event has none, this is the ID of the
    /// message in which it first arrived, or a hash of its bytes.
    #[must_use]
    pub fn event_id(&self) -> String {
        if let Some(id) = &self.event.id {
            return id.clone();
        }

        if let Some(headers) = self.properties.headers()
            && let Some(original_id) = text(headers, ORIGINAL_ID_HEADER)
        {
            return original_id;
        }

        match self.properties.message_id() {
            Some(id) => id.as_str().to_owned(),
            None => HEXLOWER.encode(&Sha256::digest(&self.body)),
        }
    }

    /// Returns the event's order, or the subject of its timer.
    #[must_use]
    pub fn subject(&self) -> Option<&str> {
        self.event.subject.as_deref()
    }

    /// Returns the event's type.
    #[must_use]
    pub fn event_type(&self) -> Option<&str> {
        self.event.kind.as_deref()
    }

    /// Returns the deployment that has published the event.
    #[must_use]
    pub fn source(&self) -> Option<&str> {
        self.event.source.as_deref()
    }

    /// Returns the body.
    #[must_use]
    pub fn body(&self) -> &[u8] {
        &self.body
    }

    /// Returns the media type of the body.
    #[must_use]
    pub fn content_type(&self) -> &str {
        let is_printable = |text: &&str| !text.is_empty() && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        let content_type = self.properties.content_type().as_ref().map(|kind| kind.as_str());
        content_type.filter(is_printable).unwrap_or("application/json")
    }

    /// Returns the failed attempts to deliver the event.
    #[must_use]
    pub fn attempts(&self) -> &Attempts {
        &self.attempts
    }

    /// Returns the trace context, if the headers have one.
    #[must_use]
    pub fn traceparent(&self) -> Option<TraceParent> {
        traceparent(&self.properties)
    }

    /// Returns a message that brings the event back to its endpoint after `hop`, with these attempts.
    #[must_use]
    pub fn delayed(&self, hop: Hop, attempts: &Attempts, leaves_lane_at: OffsetDateTime) -> OutgoingMessage {
        let mut headers = self.retry_headers();
        insert_attempts(&mut headers, ATTEMPT_HEADER, attempts);
        insert_time(&mut headers, UNTIL_HEADER, leaves_lane_at);

        self.republished(LANES_EXCHANGE, hop, headers).expiring(hop)
    }

    /// Returns a message that puts the event at the end of its endpoint's queue.
    #[must_use]
    pub fn requeued(&self) -> OutgoingMessage {
        let mut headers = self.retry_headers();
        insert_attempts(&mut headers, ATTEMPT_HEADER, &self.attempts);
        self.republished(LANES_EXCHANGE, Hop::Now, headers)
    }

    /// Returns the event as a message to be parked.
    #[must_use]
    pub fn parked(&self, reason: ParkReason, detail: &str, attempts: &Attempts) -> OutgoingMessage {
        let mut headers = self.with_event(parked_headers(self.properties.headers().as_ref(), reason, detail));
        insert_attempts(&mut headers, ATTEMPTS_MADE_HEADER, attempts);

        // The parked message gets a routing key with the endpoint's name, so that the event returns to that endpoint
        // when an operator requeues it.
        self.republished(PARKED_EXCHANGE, REQUEUE_LANE, headers)
    }

    fn retry_headers(&self) -> FieldTable {
        self.with_event(retry_headers(self.properties.headers().as_ref()))
    }

    /// Adds headers with the endpoint and the event's type, by which operators find a parked event. Retries carry them
    /// too, because the broker may park a retry. An event without an ID also gets its substitute ID as a header, so
    /// that `event_id` stays the same.
    fn with_event(&self, mut headers: FieldTable) -> FieldTable {
        insert_text(&mut headers, ENDPOINT_HEADER, &self.endpoint);
        insert_text(
            &mut headers,
            EVENT_HEADER,
            self.event.kind.as_deref().unwrap_or_default(),
        );

        if self.event.id.is_none() {
            insert_text(&mut headers, ORIGINAL_ID_HEADER, &self.event_id());
        }
        headers
    }

    fn republished(&self, exchange: &'static str, lane: impl Display, headers: FieldTable) -> OutgoingMessage {
        republished(
            exchange,
            webhook_key(lane, &self.endpoint),
            (&self.properties, &self.body),
            headers,
            None,
        )
    }
}
