/// `OrderSource` is the part of the program that brings orders to a resolver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OrderSource {
    /// Due queue of payment deadlines. An order whose gateway must be queried is handed over to `GatewayQueue`.
    PaymentQueue,
    /// Due queue of orders whose gateways must be queried. It has its own pipelines, because a slow gateway would
    /// delay the orders that need no query: the messages that wait for it would use up the prefetch. Every order
    /// passes `PaymentQueue` first, because only at its deadline is it known whether a payment has started.
    GatewayQueue,
    /// Sweep. Orders whose gateways must be queried are handed over to `SweepGateway`.
    Sweep,
    /// Sweep, for orders whose gateways must be queried.
    SweepGateway,
    /// Request of an operator for one order.
    Request,
    /// Client that reads an overdue order.
    Read,
    /// Notification that a trade has changed.
    Notification,
    /// Query that has found a payment, once the shop's callback has had its time.
    FoundPayment,
}

impl OrderSource {
    pub(crate) fn queries_gateways(self) -> bool {
        !matches!(self, Self::PaymentQueue | Self::Sweep)
    }

    /// Returns true if orders come with messages. Only then can a message schedule the next query of a trade.
    pub(crate) fn is_queue(self) -> bool {
        matches!(self, Self::PaymentQueue | Self::GatewayQueue)
    }
}
