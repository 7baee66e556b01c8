//! Request for a page of orders, and its result.

use std::time::Duration;

use order::{Money, OrderStatus};
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::orders::PageCursor;

/// Orders that a list shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderFilter {
    /// All orders, also those with a status of the shop's own.
    All,
    /// Orders with this status.
    Status(OrderStatus),
    /// Pending orders whose deadline has passed.
    Overdue,
    /// Pending orders whose deadline passes within this time.
    DueWithin(Duration),
    /// Orders of the parked messages that wait for an operator, up to a limit per reason.
    Parked,
}

/// Page of orders.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OrderList {
    /// Orders of the page.
    pub orders: Vec<ListedOrder>,
    /// Start of the next page. `None` means that this is the last page.
    pub next: Option<PageCursor>,
    /// True if ended orders are left out, because a large table lacks the index for them.
    pub lacks_index: bool,
}

/// Order in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedOrder {
    /// ID as the table has it, which need not be a valid order ID.
    pub id: String,
    /// Status as the table has it. `None` means that the table has no such order.
    pub status: Option<String>,
    /// Payment deadline. `None` means that the order is never due, or unknown.
    pub deadline: Option<OffsetDateTime>,
    /// Amount to be paid, if it is known.
    pub amount: Option<Money>,
}

impl ListedOrder {
    /// Reads a row of a list or a search.
    pub fn from_row(row: &Row) -> Result<Self, tokio_postgres::Error> {
        let amount: Option<(i64, String)> = Option::zip(row.try_get("amount_minor")?, row.try_get("currency")?);

        Ok(Self {
            id: row.try_get("id")?,
            status: row.try_get("status")?,
            deadline: row.try_get("deadline")?,
            amount: amount
                .map(|(minor, currency)| Money { minor, currency })
                .filter(Money::is_known),
        })
    }
}

impl OrderFilter {
    /// Returns true if the list has only pending orders.
    #[must_use]
    pub fn is_pending(self) -> bool {
        matches!(
            self,
            Self::Status(OrderStatus::Pending) | Self::Overdue | Self::DueWithin(_)
        )
    }
}

impl OrderList {
    /// Returns the page with the first `orders_max` of these orders, each of which comes with its position. A further
    /// order shows that there is a next page.
    #[must_use]
    pub fn of(mut orders: Vec<(ListedOrder, PageCursor)>, orders_max: usize) -> Self {
        let has_more = orders.len() > orders_max;
        orders.truncate(orders_max);

        let next = match orders.last() {
            Some((_, position)) if has_more => Some(position.clone()),
            _ => None,
        };

        Self {
            orders: orders.into_iter().map(|(order, _)| order).collect(),
            next,
            lacks_index: false,
        }
    }
}
