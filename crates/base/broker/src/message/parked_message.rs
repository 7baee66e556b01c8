//! Messages of the parked queue, which workers store in the table `parked`, and their way back when an operator
//! requeues them. A death is RabbitMQ's record of dead-lettering a message (`x-death`).

use lapin::BasicProperties;
use lapin::message::Delivery;
use lapin::types::AMQPValue;
use order::{Attempts, ParkReason, Shard, TimeoutId, TimeoutKind, UnknownKind};
use serde_json::{Map, Value};
use time::OffsetDateTime;

use super::amqp_json::{headers_to_json, json_to_headers, properties_to_json, without_nul};
use super::compression::compression_of;
use super::headers::{
    APP_ID, ATTEMPTS_MADE_HEADER, DETAIL_HEADER, FOREIGN_NAMES_HEADER, REASON_HEADER, attempts, insert_text,
    last_dead_lettering, text,
};
use super::republish::{is_dead_letter_header, republished_headers, without_headers};
use super::wire::read_body;
use crate::topology::routing::{
    endpoint_of_key, endpoint_of_queue, is_due_queue, kind_and_shard, routing_key, webhook_key,
};
use crate::topology::{COMMANDS_EXCHANGE, COMMANDS_QUEUE, LANES_EXCHANGE, PARKED_EXCHANGE, UNREADABLE_EXCHANGE};
use crate::{IdFields, OutgoingMessage};

/// A message from the parked queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParkedMessage {
    /// The code of a [`ParkReason`], or the broker's reason for dead-lettering the message.
    pub reason: String,
    /// The reason in a sentence.
    pub detail: Option<String>,
    /// The time at which the message was parked, if the message or the broker names one.
    pub parked_at: Option<OffsetDateTime>,
    /// The orders, or timers, that the message names, as far as it can be read.
    pub ids: Vec<TimeoutId>,
    /// The attempts to settle its orders before the message was parked.
    pub attempts: Attempts,
    /// The routing key that brings the message back to its queue.
    pub routing_key: String,
    /// All properties except the headers, by their names in AMQP.
    pub properties: Map<String, Value>,
    /// The headers.
    pub headers: Map<String, Value>,
    /// The body, byte for byte.
    pub body: Vec<u8>,
    pub(crate) tag: u64,
}

/// The lane through which a requeued message reaches its due queue.
pub(super) const REQUEUE_LANE: &str = "1s";

impl ParkedMessage {
    pub(crate) fn read(delivery: Delivery, id_fields: &IdFields) -> Self {
        let headers = delivery.properties.headers().clone().unwrap_or_default();
        let death = last_dead_lettering(&headers);
        let death_queue = death.and_then(|death| text(death, "queue")).unwrap_or_default();
        let left_consumed_queue =
            is_due_queue(&death_queue) || death_queue == COMMANDS_QUEUE || endpoint_of_queue(&death_queue).is_some();

        // Two kinds of messages arrive through the exchange of parked messages: those that Overdue has parked, and
        // those that the broker has dead-lettered from a consumed queue, as at the delivery limit. Overdue's headers
        // (reason, detail, attempts) are trusted only in the first kind, because a foreign publisher may have set them
        // in any other message.
        let is_from_overdue = delivery.exchange.as_str() == PARKED_EXCHANGE && !left_consumed_queue;
        let trusted_headers = is_from_overdue.then_some(&headers);

        let routing_key = requeue_key(&delivery, &death_queue);
        let death_reason = death.and_then(|death| text(death, "reason"));
        let reason = trusted_headers
            .and_then(|headers| text(headers, REASON_HEADER))
            .unwrap_or_else(|| broker_park_reason(death_reason, &routing_key));
        let detail = trusted_headers.and_then(|headers| text(headers, DETAIL_HEADER));

        let mut attempts = trusted_headers
            .map(|headers| attempts(headers, ATTEMPTS_MADE_HEADER))
            .unwrap_or_default();
        attempts.history = attempts.history.iter().map(|line| without_nul(line)).collect();

        let timestamp = match death.and_then(|death| death.inner().get("time")) {
            Some(AMQPValue::Timestamp(seconds)) if !is_from_overdue => Some(*seconds),
            _ => *delivery.properties.timestamp(),
        };

        let kind = kind_and_shard(&routing_key).map_or(TimeoutKind::Payment, |(kind, _)| kind);
        let compression = compression_of(&delivery.properties);
        let content = read_body(kind, &delivery.data, compression.as_deref(), id_fields);

        Self {
            reason: without_nul(&reason),
            detail: detail.as_deref().map(without_nul),
            parked_at: timestamp
                .and_then(|timestamp| OffsetDateTime::from_unix_timestamp(timestamp.cast_signed()).ok()),
            ids: content.map(|decoded| decoded.ids).unwrap_or_default(),
            attempts,
            routing_key,
            properties: properties_to_json(&delivery.properties),
            headers: headers_to_json(&headers),
            body: delivery.data,
            tag: delivery.delivery_tag,
        }
    }

    /// Returns a copy of this message for the queue `overdue.v1.unreadable`, where it goes if the database rejects it.
    #[must_use]
    pub fn unreadable(&self) -> OutgoingMessage {
        let headers = republished_headers(Some(&json_to_headers(&self.headers)));
        OutgoingMessage {
            exchange: UNREADABLE_EXCHANGE,
            routing_key: self.routing_key.clone(),
            body: self.body.clone(),
            properties: BasicProperties::default().with_headers(headers),
            mandatory: true,
        }
    }
}

impl OutgoingMessage {
    /// Creates a message that requeues a parked one: with the same bytes and kind, and without its attempts. `key` is
    /// the parked message's routing key. A key with an unknown kind of timeout is an error, because the right due queue
    /// cannot be guessed.
    pub fn requeued(
        key: &str,
        body: Vec<u8>,
        properties: &Map<String, Value>,
        headers: &Map<String, Value>,
    ) -> Result<Self, UnknownKind> {
        let (exchange, routing_key) = if key == COMMANDS_QUEUE {
            (COMMANDS_EXCHANGE, key.to_owned())
        } else if let Some(endpoint) = endpoint_of_key(key) {
            (LANES_EXCHANGE, webhook_key(REQUEUE_LANE, endpoint))
        } else {
            // The message goes to the first shard, which always exists, whereas its own shard may have been removed.
            let (kind, _) = kind_and_shard(key)?;
            (LANES_EXCHANGE, routing_key(REQUEUE_LANE, kind, Shard::FIRST))
        };

        let parking_headers = [REASON_HEADER, DETAIL_HEADER, ATTEMPTS_MADE_HEADER];
        let original_headers = republished_headers(Some(&json_to_headers(headers)));
        let mut headers = without_headers(&original_headers, |name| {
            is_dead_letter_header(name) || name == "x-delivery-count" || parking_headers.contains(&name)
        });

        let text = |name: &str| properties.get(name).and_then(Value::as_str);
        // A message that the broker has parked still has the properties of its publisher.
        if kind_and_shard(key).is_ok() && text("app-id") != Some(APP_ID) {
            insert_text(&mut headers, FOREIGN_NAMES_HEADER, "true");
        }

        let mut requeued = BasicProperties::default().with_headers(headers);
        if let Some(value) = text("content-type") {
            requeued = requeued.with_content_type(value.into());
        }
        if let Some(value) = text("content-encoding") {
            requeued = requeued.with_content_encoding(value.into());
        }
        if let Some(value) = text("correlation-id") {
            requeued = requeued.with_correlation_id(value.into());
        }
        if let Some(value) = text("type") {
            requeued = requeued.with_type(value.into());
        }

        Ok(Self {
            exchange,
            routing_key,
            body,
            properties: requeued,
            mandatory: true,
        })
    }
}

/// Returns the routing key that leads back to the message's queue when an operator requeues it. Commands and events
/// get a new key, because a command's own key is chosen by its sender, and an event's key is its type.
fn requeue_key(delivery: &Delivery, death_queue: &str) -> String {
    if let Some(endpoint) = endpoint_of_queue(death_queue) {
        return webhook_key(REQUEUE_LANE, endpoint);
    }

    // A command is also parked, through the alternate exchange, if the commands queue is not bound.
    if death_queue == COMMANDS_QUEUE || delivery.exchange.as_str() == COMMANDS_EXCHANGE {
        return COMMANDS_QUEUE.to_owned();
    }

    without_nul(delivery.routing_key.as_str())
}

/// Returns the reason of a message that the broker itself has parked. Without a death, the message fitted no lane. With
/// the death `expired`, it left its lane and found no due queue. Any other reason of the broker, such as
/// `delivery_limit`, is kept.
fn broker_park_reason(death_reason: Option<String>, routing_key: &str) -> String {
    let is_event_or_command = endpoint_of_key(routing_key).is_some() || routing_key == COMMANDS_QUEUE;
    match death_reason.as_deref() {
        None | Some("expired") if is_event_or_command => ParkReason::Unroutable.code().to_owned(),
        None | Some("expired") if kind_and_shard(routing_key).is_err() => ParkReason::UnknownKind.code().to_owned(),
        None | Some("expired") => ParkReason::Unroutable.code().to_owned(),
        Some(reason) => reason.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_the_broker_has_parked_has_a_reason() {
        for (death_reason, key, reason) in [
            (None, "31m.payment", "unroutable"),
            (None, "30m.receipt", "unknown_kind"),
            (Some("expired"), "30m.receipt", "unknown_kind"),
            (Some("expired"), "30m.payment", "unroutable"),
            (Some("delivery_limit"), "30m.payment", "delivery_limit"),
            (Some("maxlen"), "30m.payment", "maxlen"),
        ] {
            assert_eq!(
                broker_park_reason(death_reason.map(str::to_owned), key),
                reason,
                "{death_reason:?} {key}"
            );
        }
    }
}
