use order::OrderId;

/// Reason why an order could not be settled. The resolver reports it to the order store, and a watch records it for its
/// report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// ID of the order.
    pub id: OrderId,
    /// Party at fault.
    pub kind: ObstacleKind,
    /// Description of the problem.
    pub detail: String,
}

/// Party at fault if an order could not be settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObstacleKind {
    /// The order needs an operator.
    Order,
    /// The order's gateway gave no usable answer.
    Gateway,
}
