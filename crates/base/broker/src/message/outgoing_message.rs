//! The message that publishers send, and the constructors of timeout messages. Events and messages that replace a
//! received one are created in the other files of this folder.

use lapin::BasicProperties;
use lapin::types::AMQPValue;
use order::{Attempts, Deadline, Hop, OrderId, Shard, TimeoutId, TimeoutKind};
use serde_json::json;
use time::OffsetDateTime;
use trace::TraceParent;

use super::headers::{ATTEMPT_HEADER, UNTIL_HEADER, insert_attempts, insert_text, insert_time, with_headers};
use super::wire;
use crate::topology::LANES_EXCHANGE;
use crate::topology::routing::routing_key;

/// A message to be published. Every message is persistent.
#[derive(Debug, Clone)]
pub struct OutgoingMessage {
    pub(crate) exchange: &'static str,
    pub(crate) routing_key: String,
    pub(crate) body: Vec<u8>,
    pub(crate) properties: BasicProperties,
    /// True if the message counts as published only after a queue has accepted it. It is false only for events, which
    /// may have no subscriber.
    pub(crate) mandatory: bool,
}

impl OutgoingMessage {
    /// Creates a timeout message of these orders, or timers (1 to [`wire::ORDERS_MAX`]), which belong to one shard. It
    /// waits in the lane that `hop` names.
    #[must_use]
    pub fn timeout(kind: TimeoutKind, ids: &[(TimeoutId, Deadline)], hop: Hop, shard: Shard) -> Self {
        Self::to_lanes(routing_key(hop, kind, shard), wire::encode(ids), "application/json").expiring(hop)
    }

    /// Creates a timeout message of one order in the form that a shop's own publishers use: its ID alone.
    #[must_use]
    pub fn bare_timeout(kind: TimeoutKind, order: &OrderId, hop: Hop, shard: Shard) -> Self {
        let key = routing_key(hop, kind, shard);

        // An ID that starts like JSON is wrapped in a JSON list, so that it is read back unchanged. A JSON string would
        // not protect it, because `wire::decode` parses a string that contains JSON again.
        let (body, content_type) = match order.as_str() {
            id if id.starts_with(['{', '[', '"']) => (json!([id]).to_string(), "application/json"),
            id => (id.to_owned(), "text/plain"),
        };

        Self::to_lanes(key, body.into_bytes(), content_type).expiring(hop)
    }

    /// Adds the attempts that did not settle the orders.
    #[must_use]
    pub fn with_attempts(mut self, attempts: &Attempts) -> Self {
        self.properties = with_headers(self.properties, |headers| {
            insert_attempts(headers, ATTEMPT_HEADER, attempts)
        });
        self
    }

    /// Adds the time at which the message is to leave its lane.
    #[must_use]
    pub fn leaving_lane_at(mut self, instant: OffsetDateTime) -> Self {
        self.properties = with_headers(self.properties, |headers| insert_time(headers, UNTIL_HEADER, instant));
        self
    }

    /// Makes the message part of a trace.
    #[must_use]
    pub fn with_trace(mut self, traceparent: Option<&TraceParent>) -> Self {
        if let Some(traceparent) = traceparent {
            let add = |headers: &mut _| insert_text(headers, trace::HEADER, traceparent.as_str());
            self.properties = with_headers(self.properties, add);
        }
        self
    }

    /// Sends the message to this queue alone. The message goes to the default exchange, and the queue is named in the
    /// header `BCC`, so that the subscriber still sees the original routing key
    /// (<https://www.rabbitmq.com/docs/sender-selected>). A queue that has the name of the routing key would receive
    /// the message as well.
    #[must_use]
    pub fn directly_to(mut self, queue: &str) -> Self {
        self.exchange = "";
        self.properties = with_headers(self.properties, |headers| {
            let queue = AMQPValue::LongString(queue.into());
            headers.insert("BCC".into(), AMQPValue::FieldArray(vec![queue].into()));
        });
        self
    }

    /// Returns the routing key.
    #[must_use]
    pub fn routing_key(&self) -> &str {
        &self.routing_key
    }

    /// Returns the body.
    #[must_use]
    pub fn body(&self) -> &[u8] {
        &self.body
    }

    fn to_lanes(routing_key: String, body: Vec<u8>, content_type: &'static str) -> Self {
        let properties = BasicProperties::default().with_content_type(content_type.into());
        Self {
            exchange: LANES_EXCHANGE,
            routing_key,
            body,
            properties,
            mandatory: true,
        }
    }

    /// Limits the time in the lane to that of `hop`, which may be shorter than the lane's own.
    pub(crate) fn expiring(mut self, hop: Hop) -> Self {
        if let Some(ms) = hop.expiration_ms() {
            self.properties = self.properties.with_expiration(ms.to_string().into());
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::IdFields;

    #[test]
    fn a_bare_id_is_read_as_the_same_id() {
        for text in ["842317", "[A]-1001", "[842317]", "{\"id\":7}", "\"7\"", "\"7"] {
            let id = OrderId::new(text).unwrap();
            let message = OutgoingMessage::bare_timeout(TimeoutKind::Payment, &id, Hop::Now, Shard::FIRST);

            let read = wire::decode(TimeoutKind::Payment, message.body(), &IdFields::default()).unwrap();
            assert_eq!(read.ids, [TimeoutId::from(id)], "{text}");
        }
    }
}
