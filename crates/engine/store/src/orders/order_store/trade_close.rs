//! Attempts to close the trades of a waiting order. A gateway notifies the shop of each closed trade, and the shop may
//! react by ending the order without returning its stock. Overdue's close then finds nothing to do.

use async_trait::async_trait;
use order::OrderId;
use time::OffsetDateTime;

use crate::StoreError;

/// Attempt to close the trades of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TradeClose {
    /// ID of the order.
    pub id: OrderId,
    /// Start of the attempt, by the order store's clock.
    pub begun_at: OffsetDateTime,
    /// True if a request to close a trade was sent.
    pub is_sent: bool,
}

/// Log of these attempts.
#[async_trait]
pub trait TradeCloseLog: Send + Sync {
    /// Records attempts before they call a gateway, so that a crash leaves a trace.
    async fn begin(&self, attempts: &[TradeClose]) -> Result<(), StoreError>;

    /// Records whether attempts have sent a request. An attempt may be listed once per trade.
    async fn finish(&self, attempts: &[TradeClose]) -> Result<(), StoreError>;
}
