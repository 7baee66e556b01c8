use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;

/// Counters of all relays in a process since its start. Clones share their counts.
#[derive(Debug, Clone, Default)]
pub struct RelayMetrics {
    /// Orders whose timeout the broker has confirmed.
    pub orders: Counter,
    /// Events that the broker has confirmed.
    pub events: Counter,
    /// Confirmed events of the type `order.paid`, for the console.
    pub paid_events: Counter,
    /// Messages with timeouts or events that the broker has confirmed.
    pub messages: Counter,
    /// Messages that were not confirmed, or were returned.
    pub failures: Counter,
}

impl RelayMetrics {
    /// Registers the counters for `/metrics`.
    pub fn register(&self, registry: &mut Registry) {
        registry.register(
            "relay_orders",
            "Orders whose timeout the broker has confirmed",
            self.orders.clone(),
        );
        registry.register(
            "relay_events",
            "Events that the broker has confirmed",
            self.events.clone(),
        );
        registry.register(
            "relay_messages",
            "Messages that the broker has confirmed",
            self.messages.clone(),
        );
        registry.register(
            "relay_failures",
            "Messages that were not confirmed, or were returned",
            self.failures.clone(),
        );
    }
}
