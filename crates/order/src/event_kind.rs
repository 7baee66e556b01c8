use std::fmt;
use std::str::FromStr;

/// Type of an event that Overdue publishes. Its name is the `type` of the event and the routing key of its message.
///
/// The CHECK on `outbox.event`, the SQL function `overdue_event` and `docs/asyncapi.json` list the same types; tests
/// compare them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EventKind {
    /// An order was closed because it was not paid in time.
    OrderClosed,
    /// An order was paid.
    OrderPaid,
    /// A payment arrived for an order that had already been closed, cancelled or paid otherwise. The money is refunded.
    PaymentLate,
    /// The refund of a late payment has reached the customer.
    PaymentRefunded,
    /// A gateway has received a payment for an order that is still pending in the shop's tables.
    PaymentUnrecorded,
    /// Deliveries to a webhook endpoint were stopped, by the endpoint itself or by an operator.
    EndpointStopped,
    /// The deadline of an order is near, and the customer has not paid.
    OrderExpiring,
}

/// Error for an event type that this version does not support.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown event type {0:?}")]
pub struct UnknownEvent(pub String);

impl EventKind {
    /// All event types.
    pub const ALL: [Self; 7] = [
        Self::OrderClosed,
        Self::OrderPaid,
        Self::PaymentLate,
        Self::PaymentRefunded,
        Self::PaymentUnrecorded,
        Self::EndpointStopped,
        Self::OrderExpiring,
    ];

    /// Returns the name of the event type, such as `order.closed`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OrderClosed => "order.closed",
            Self::OrderExpiring => "order.expiring",
            Self::OrderPaid => "order.paid",
            Self::PaymentLate => "payment.late",
            Self::PaymentRefunded => "payment.refunded",
            Self::PaymentUnrecorded => "payment.unrecorded",
            Self::EndpointStopped => "endpoint.stopped",
        }
    }
}

impl FromStr for EventKind {
    type Err = UnknownEvent;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .into_iter()
            .find(|kind| kind.as_str() == text)
            .ok_or_else(|| UnknownEvent(text.to_owned()))
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_types_are_parsed_from_their_names() {
        for kind in EventKind::ALL {
            assert_eq!(kind.as_str().parse(), Ok(kind));
        }

        assert!("order.shipped".parse::<EventKind>().is_err());
    }
}
