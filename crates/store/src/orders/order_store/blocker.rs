use order::OrderId;

/// Reason why an order could not be settled. The resolver reports it to the order store, and a watch records it for its
/// report.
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
