//! Timeouts as a worker receives them, and the messages that retry or park their orders. A foreign publisher is a
//! program other than Overdue, such as the shop's service. Deadlines and attempts in its messages are not trusted.

use lapin::BasicProperties;
use lapin::message::Delivery;
use lapin::types::FieldTable;
use order::{Attempts, Deadline, Hop, ParkReason, Shard, TimeoutId, TimeoutKind};
use serde_json::value::RawValue;
use time::OffsetDateTime;
use trace::TraceParent;

use super::compression::compression_of;
use super::headers::{
    APP_ID, ATTEMPT_HEADER, ATTEMPTS_MADE_HEADER, DELIVERY_TIME_HEADER, FOREIGN_NAMES_HEADER, PLUGIN_DELAY_HEADER,
    UNTIL_HEADER, attempts, count, insert_attempts, insert_text, insert_time, last_dead_lettering, text, time,
    traceparent, with_headers,
};
use super::republish::{parked_headers, republished, retry_headers};
use super::wire::{self, DecodeError, Decoded, read_body};
use crate::topology::routing::{is_lane_queue, kind_and_shard, routing_key};
use crate::topology::{LANES_EXCHANGE, PARKED_EXCHANGE};
use crate::{IdFields, OutgoingMessage};

/// A message from a due queue, with its body already read.
pub struct TimeoutMessage {
    /// The orders, or timers, that the message names, or the reason why it cannot be read.
    pub content: Result<Decoded, DecodeError>,
    /// Kind and shard of the orders.
    route: (TimeoutKind, Shard),
    body: Vec<u8>,
    routing_key: String,
    properties: BasicProperties,
    /// True if only a relay or a worker can have published the message.
    is_from_overdue: bool,
    earlier_deliveries: u32,
    tag: DeliveryTag,
}

/// Identifies a message to the session that has received it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DeliveryTag(pub(crate) u64);

impl DeliveryTag {
    /// Creates a tag for a test without a broker.
    #[must_use]
    pub fn of(tag: u64) -> Self {
        Self(tag)
    }
}

impl TimeoutMessage {
    /// Reads a message that was delivered from `queue`, the due queue of this kind and shard.
    pub(crate) fn read(delivery: Delivery, queue: &str, route: (TimeoutKind, Shard), id_fields: &IdFields) -> Self {
        let key = delivery.routing_key.as_str().to_owned();
        let mut message = Self::with_body(key, delivery.data, delivery.properties, queue, route, id_fields);

        // Foreign publishers have no permission to publish to `overdue.lanes` (`check/users.rs`). A message is
        // therefore Overdue's if it came directly from that exchange, or from one of the lanes behind it.
        message.is_from_overdue = delivery.exchange.as_str() == LANES_EXCHANGE
            || last_delay_queue(&message.properties).is_some_and(|queue| is_lane_queue(&queue));
        message.earlier_deliveries = if delivery.redelivered {
            delivery_count(&message.properties)
        } else {
            0
        };
        message.tag = DeliveryTag(delivery.delivery_tag);

        message
    }

    /// Creates a message for a test without a broker.
    #[must_use]
    pub fn for_test(routing_key: &str, body: &[u8]) -> Self {
        let route = (TimeoutKind::Payment, Shard::FIRST);
        let properties = BasicProperties::default();
        Self::with_body(
            routing_key.to_owned(),
            body.to_vec(),
            properties,
            "",
            route,
            &IdFields::default(),
        )
    }

    /// Makes a test message one that only a relay or a worker can have published.
    #[must_use]
    pub fn from_overdue(self, tag: DeliveryTag) -> Self {
        Self {
            is_from_overdue: true,
            tag,
            ..self
        }
    }

    /// Makes a test message one of Overdue's that was to leave its lane at this time.
    #[must_use]
    pub fn leaving_lane_at(mut self, instant: OffsetDateTime) -> Self {
        self.is_from_overdue = true;
        self.properties = with_headers(self.properties, |headers| insert_time(headers, UNTIL_HEADER, instant));
        self
    }

    /// Makes a test message one of Overdue's whose orders had this number of attempts.
    #[must_use]
    pub fn after_attempts(mut self, made: u32) -> Self {
        self.is_from_overdue = true;
        let attempts = Attempts {
            made,
            history: Vec::new(),
        };
        self.properties = with_headers(self.properties, |headers| {
            insert_attempts(headers, ATTEMPT_HEADER, &attempts)
        });
        self
    }

    /// Decodes the body, and takes kind and shard from the routing key. The message counts as a foreign publisher's and
    /// has no delivery tag until the caller sets these fields.
    fn with_body(
        routing_key: String,
        body: Vec<u8>,
        properties: BasicProperties,
        queue: &str,
        route_of_queue: (TimeoutKind, Shard),
        id_fields: &IdFields,
    ) -> Self {
        // A message that was published directly to the queue has the queue's name as its key.
        let route = if routing_key == queue {
            Ok(route_of_queue)
        } else {
            kind_and_shard(&routing_key)
        };

        let content = match &route {
            Ok((kind, _)) => read_body(*kind, &body, compression_of(&properties).as_deref(), id_fields),
            Err(unknown) => Err(DecodeError::UnknownKind(unknown.clone())),
        };

        Self {
            content,
            route: route.unwrap_or(route_of_queue),
            body,
            routing_key,
            properties,
            is_from_overdue: false,
            earlier_deliveries: 0,
            tag: DeliveryTag(0),
        }
    }

    /// Returns the tag by which the session acknowledges the message.
    #[must_use]
    pub fn tag(&self) -> DeliveryTag {
        self.tag
    }

    /// Returns the first word of the routing key: the lane, `now`, or `overdue` if the key is the name of a due queue,
    /// to which the message was published directly.
    #[must_use]
    pub fn lane(&self) -> &str {
        self.routing_key
            .split_once('.')
            .map_or(&self.routing_key, |(lane, _)| lane)
    }

    /// Returns the size of the body in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.body.len()
    }

    /// Returns the number of earlier deliveries that ended without an acknowledgement, because the consumer died or
    /// returned the message.
    #[must_use]
    pub fn earlier_deliveries(&self) -> u32 {
        self.earlier_deliveries
    }

    /// Returns the orders with their deadlines, if a relay or a worker has written them. Such a message is recognised
    /// by its trusted header `x-overdue-until` (see `leaves_lane_at`). The deadlines of foreign publishers are ignored.
    #[must_use]
    pub fn deadlines(&self) -> Option<impl Iterator<Item = (&TimeoutId, Deadline)>> {
        let content = self.content.as_ref().ok()?;
        let deadlines = content.deadlines.as_ref()?;
        let is_trusted = self.leaves_lane_at().is_some();

        is_trusted.then(|| content.ids.iter().zip(deadlines.iter().copied()))
    }

    /// Returns the number of orders that the message names, or one if it cannot be read.
    pub(crate) fn order_count(&self) -> usize {
        self.content.as_ref().map_or(1, |decoded| decoded.ids.len().max(1))
    }

    /// Returns the attempts that did not settle the orders. A message of a foreign publisher counts as having had no
    /// attempts.
    #[must_use]
    pub fn attempts(&self) -> Attempts {
        self.trusted_headers()
            .map_or_else(Attempts::default, |headers| attempts(headers, ATTEMPT_HEADER))
    }

    /// Returns the time at which the message was to leave its lane. `None` for a message of a foreign publisher.
    #[must_use]
    pub fn leaves_lane_at(&self) -> Option<OffsetDateTime> {
        time(self.trusted_headers()?, UNTIL_HEADER)
    }

    /// Returns true if a foreign publisher has named the orders, also in an earlier message that this one repeats.
    /// Only then may the names be order numbers.
    #[must_use]
    pub fn has_foreign_names(&self) -> bool {
        let headers = self.properties.headers().as_ref();
        let is_marked = headers.is_some_and(|headers| headers.contains_key(FOREIGN_NAMES_HEADER));
        is_marked || !self.is_from_overdue || self.app_id() != APP_ID
    }

    /// Adds the header by which `has_foreign_names` recognizes a message that replaces this one.
    fn mark_foreign_names(&self, headers: &mut FieldTable) {
        if self.has_foreign_names() {
            insert_text(headers, FOREIGN_NAMES_HEADER, "true");
        }
    }

    fn trusted_headers(&self) -> Option<&FieldTable> {
        self.properties.headers().as_ref().filter(|_| self.is_from_overdue)
    }

    /// Returns the `app_id` of the publisher if the message may have overtaken others in its lane. On RabbitMQ 4,
    /// messages with a priority above 4 do (<https://www.rabbitmq.com/docs/quorum-queues#priorities>).
    #[must_use]
    pub fn overtaking_app_id(&self) -> Option<&str> {
        let has_overtaken = self.properties.priority().is_some_and(|priority| priority > 4);
        has_overtaken.then(|| self.app_id())
    }

    /// Returns the `app_id` of the publisher if the message was delayed twice: by a lane, and by the header
    /// `x-opt-delivery-time`, which RabbitMQ 4.4 and later obey (<https://www.rabbitmq.com/docs/delayed-messages>).
    #[must_use]
    pub fn delaying_app_id(&self) -> Option<&str> {
        let headers = self.properties.headers().as_ref()?;
        let is_delayed = headers.contains_key(DELIVERY_TIME_HEADER) && last_delay_queue(&self.properties).is_some();
        is_delayed.then(|| self.app_id())
    }

    /// Returns the `app_id` of the publisher if the message has the header `x-delay`, which Overdue ignores.
    #[must_use]
    pub fn app_id_with_ignored_delay(&self) -> Option<&str> {
        let has_delay = self.properties.headers().as_ref()?.contains_key(PLUGIN_DELAY_HEADER);
        (has_delay && !self.is_from_overdue).then(|| self.app_id())
    }

    fn app_id(&self) -> &str {
        self.properties.app_id().as_ref().map_or("", |app| app.as_str())
    }

    /// Returns the kind of timeout.
    #[must_use]
    pub fn kind(&self) -> TimeoutKind {
        self.route.0
    }

    /// Returns the trace context, if the headers have one.
    #[must_use]
    pub fn traceparent(&self) -> Option<TraceParent> {
        traceparent(&self.properties)
    }

    /// Returns a message that waits in the lane that `hop` names, and then delivers these orders again. If the received
    /// message has only one entry, its body is kept, unless it contains a foreign publisher's deadline. That deadline
    /// must be removed, because the new message is Overdue's own, and workers would trust it.
    #[must_use]
    pub fn delayed(&self, ids: &[TimeoutId], hop: Hop, attempts: &Attempts) -> OutgoingMessage {
        let has_deadlines = self.content.as_ref().is_ok_and(|content| content.deadlines.is_some());
        let has_untrusted_deadlines = has_deadlines && self.deadlines().is_none();
        let keeps_body = self.has_one_entry() && !has_untrusted_deadlines;
        let body = if keeps_body { None } else { Some(wire::encode_ids(ids)) };

        let mut headers = retry_headers(self.properties.headers().as_ref());
        insert_attempts(&mut headers, ATTEMPT_HEADER, attempts);
        self.mark_foreign_names(&mut headers);

        let (kind, shard) = self.route;
        republished(
            LANES_EXCHANGE,
            routing_key(hop, kind, shard),
            (&self.properties, &self.body),
            headers,
            body,
        )
        .expiring(hop)
    }

    /// Returns the whole message, with its own bytes and headers, to be parked.
    #[must_use]
    pub fn parked(&self, reason: ParkReason, detail: &str) -> OutgoingMessage {
        self.parked_with(None, reason, detail)
    }

    /// Returns a message to be parked that has only these invalid entries, byte for byte.
    #[must_use]
    pub fn parked_entries(&self, entries: &[&RawValue], reason: ParkReason, detail: &str) -> OutgoingMessage {
        let body = if self.has_one_entry() {
            None
        } else {
            Some(wire::encode_entries(entries))
        };
        self.parked_with(body, reason, detail)
    }

    /// Returns a message to be parked that has only these orders, so that an operator who requeues it affects no other
    /// orders. A message with one order is parked as it is.
    #[must_use]
    pub fn parked_ids(&self, ids: &[&TimeoutId], reason: ParkReason, detail: &str) -> OutgoingMessage {
        let ids: Vec<TimeoutId> = ids.iter().map(|id| (*id).clone()).collect();
        let body = if self.has_one_entry() {
            None
        } else {
            Some(wire::encode_ids(&ids))
        };
        self.parked_with(body, reason, detail)
    }

    fn has_one_entry(&self) -> bool {
        self.content
            .as_ref()
            .is_ok_and(|decoded| decoded.ids.len() + decoded.bad_entries.len() == 1)
    }

    fn parked_with(&self, body: Option<Vec<u8>>, reason: ParkReason, detail: &str) -> OutgoingMessage {
        let mut headers = parked_headers(self.properties.headers().as_ref(), reason, detail);
        insert_attempts(&mut headers, ATTEMPTS_MADE_HEADER, &self.attempts());
        self.mark_foreign_names(&mut headers);

        republished(
            PARKED_EXCHANGE,
            self.routing_key.clone(),
            (&self.properties, &self.body),
            headers,
            body,
        )
    }
}

/// Returns the queue in which the message waited last, or `None` if it went directly to the due queue.
fn last_delay_queue(properties: &BasicProperties) -> Option<String> {
    let headers = properties.headers().as_ref()?;
    text(last_dead_lettering(headers)?, "queue")
}

/// Returns the number of earlier deliveries, which a quorum queue writes into a header
/// (<https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling>).
fn delivery_count(properties: &BasicProperties) -> u32 {
    properties
        .headers()
        .as_ref()
        .and_then(|headers| count(headers, "x-delivery-count"))
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use lapin::types::AMQPValue;

    use super::*;

    const QUEUE: &str = "overdue.v1.due.gateway.1";

    fn message(routing_key: &str) -> TimeoutMessage {
        let route = (TimeoutKind::Gateway, Shard::named("1"));
        let properties = BasicProperties::default();
        let key = routing_key.to_owned();
        let body = b"842317".to_vec();
        TimeoutMessage::with_body(key, body, properties, QUEUE, route, &IdFields::default())
    }

    #[test]
    fn a_delayed_message_keeps_its_kind_and_shard() {
        let hop = Hop::Lane {
            lane: "5s".parse().unwrap(),
            wait_ms: 4_000,
        };

        for (received_key, delayed_key) in [
            ("30m.gateway.1", "5s.gateway.1"),
            ("30m.payment", "5s.payment"),
            (QUEUE, "5s.gateway.1"),
        ] {
            let message = message(received_key);
            let ids = &message.content.as_ref().unwrap().ids;
            assert_eq!(
                message.delayed(ids, hop, &Attempts::default()).routing_key(),
                delayed_key
            );
        }
    }

    #[test]
    fn a_message_of_an_unknown_kind_is_not_read() {
        for key in ["30m.receipt", "5s.PAYMENT", "842317"] {
            let Err(error) = &message(key).content else {
                panic!("{key} was read")
            };
            assert_eq!(error.reason(), ParkReason::UnknownKind, "{key}");
        }
    }

    #[test]
    fn a_publisher_that_delays_its_messages_itself_is_named() {
        let delaying_app_id = |header: &'static str, leaves_lane: bool| {
            let mut headers = FieldTable::default();
            insert_text(&mut headers, header, "1795000000000");
            if leaves_lane {
                let mut death = FieldTable::default();
                insert_text(&mut death, "queue", "overdue.v2.foreign.30m");
                headers.insert(
                    "x-death".into(),
                    AMQPValue::FieldArray(vec![AMQPValue::FieldTable(death)].into()),
                );
            }

            let mut message = message("30m.payment");
            message.properties = BasicProperties::default()
                .with_headers(headers)
                .with_app_id("shop-7".into());
            message.delaying_app_id().map(str::to_owned)
        };

        assert_eq!(delaying_app_id("x-opt-delivery-time", true), Some("shop-7".to_owned()));
        assert_eq!(
            delaying_app_id("x-opt-delivery-time", false),
            None,
            "the message did not wait in a lane"
        );
        assert_eq!(delaying_app_id("x-opt-note", true), None);
    }

    #[test]
    fn a_publisher_whose_messages_overtake_is_named() {
        let overtaking_app_id = |priority| {
            let mut message = message("30m.payment");
            message.properties = BasicProperties::default()
                .with_priority(priority)
                .with_app_id("shop-7".into());
            message.overtaking_app_id().map(str::to_owned)
        };

        assert_eq!(overtaking_app_id(4), None);
        assert_eq!(overtaking_app_id(5), Some("shop-7".to_owned()));
        assert_eq!(message("30m.payment").overtaking_app_id(), None);
    }
}
