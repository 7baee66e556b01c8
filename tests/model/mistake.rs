//! Deliberate bugs, which prove that the model's properties can fail.

/// The product as it is, or with one of the mistakes that lose money.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mistake {
    None,
    /// The order is closed in the database first, and at the gateway afterwards.
    LocalFirst,
    /// The response to the close is trusted without a confirming query.
    WithoutConfirm,
    /// A trade that is replaced by another is not queried.
    OldTradeForgotten,
    /// One gateway's response is applied to another gateway's trade with the same number.
    GatewayNotCompared,
    /// A payment may start for an order that has ended.
    NoFence,
    /// A trade that was missing twice is treated as closed, although it may still appear.
    MissedTwiceIsGone,
    /// Only the trades of pending orders are queried, not those of cancelled or paid orders.
    EndedOrdersNotQueried,
    /// A payment that Overdue itself refunds is also flagged for an operator.
    OwnRefundClaimed,
    /// One worker does not know that orders without a row are paid at a gateway.
    DefaultGatewayIgnored,
    /// A second payment is refunded without a query of the payment that is kept.
    RefundNotChecked,
    /// That query precedes only the first request of a refund, even if the gateway did not get the request.
    RefundCheckedOnce,
    /// A refund that the gateway already has is checked again and held, instead of being followed up.
    SentRefundHeld,
}

impl Mistake {
    /// Whether the trades of ended orders are queried. Off for the mistakes that this would mask with a late refund.
    pub(crate) fn queries_ended_orders(self) -> bool {
        !matches!(
            self,
            Self::EndedOrdersNotQueried | Self::LocalFirst | Self::GatewayNotCompared
        )
    }
}
