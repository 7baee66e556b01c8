//! Pages of overdue orders, which the sweep reads.

use std::time::Duration;

use order::OrderId;

/// Request for a page of overdue orders or timers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageRequest {
    /// Minimum time since the deadline.
    pub grace: Duration,
    /// End of the previous page. `None` requests the first page.
    pub after: Option<PageCursor>,
    /// Maximum number of orders on the page.
    pub orders_max: usize,
}

/// Orders that are pending past their deadline, by ascending deadline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OverduePage {
    /// IDs of the orders.
    pub ids: Vec<OrderId>,
    /// Start of the next page. `None` means that this is the last page.
    pub next: Option<PageCursor>,
}

/// Position of the last row of a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageCursor {
    /// Deadline of the row, in the store's own format: it may lie outside the range of Rust's clock types.
    pub deadline: String,
    /// ID of the row, which need not be a valid order ID.
    pub id: String,
}
