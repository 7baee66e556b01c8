//! Reasons why orders stay open, for the report of a dry run.

use async_trait::async_trait;
use order::OrderId;

use crate::StoreError;

/// Log of the orders that could not be settled.
#[async_trait]
pub trait BlockerLog: Send + Sync {
    /// Records the reason for each of these orders.
    async fn record_blockers(&self, blockers: &[Blocker]) -> Result<(), StoreError>;
}

/// Reason why an order could not be settled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocker {
    /// ID of the order.
    pub id: OrderId,
    /// Source of the problem.
    pub kind: BlockerKind,
    /// Description of the problem.
    pub detail: String,
}

/// Source of the problem that keeps an order from being settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockerKind {
    /// The order needs an operator.
    Order,
    /// The order's gateway gave no usable response.
    Gateway,
}
