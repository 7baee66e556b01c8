//! Pages of overdue orders, which the sweep reads.

use std::time::Duration;

use order::OrderId;
use tokio_postgres::Row;

use crate::StoreError;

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

impl PageCursor {
    /// Returns deadline and ID after which a page starts. The first page starts before every possible row.
    pub fn start(after: Option<&Self>) -> (&str, &str) {
        after.map_or(("-infinity", ""), |after| (&after.deadline, &after.id))
    }

    /// Returns the end of a page from the columns `exact_deadline` and `id`, or `None` unless the page is full.
    pub fn end(rows: &[Row], rows_max: usize) -> Result<Option<Self>, StoreError> {
        if rows.len() != rows_max {
            return Ok(None);
        }
        let Some(last) = rows.last() else { return Ok(None) };

        Ok(Some(Self {
            deadline: last.try_get("exact_deadline")?,
            id: last.try_get("id")?,
        }))
    }
}
