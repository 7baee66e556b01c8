//! Results of the searches for unpaid orders.

use async_trait::async_trait;
use order::{Money, OrderId};
use shop_types::OrderTimes;
use time::OffsetDateTime;

use crate::error::ConnectorError;

/// Cursor over the orders that are added to the shop's table.
#[async_trait]
pub trait OrderFeed: Send + Sync {
    /// Returns the orders that are new since the last poll; some may repeat. An error leaves the cursor unchanged.
    async fn poll(&mut self) -> Result<FoundOrders, ConnectorError>;

    /// Returns true if new orders are found by their ID, so that a poll reads only the new rows.
    fn has_ids(&self) -> bool;

    /// Returns true if the last poll reached its limit, so that more orders may follow.
    fn has_more(&self) -> bool;

    /// Returns a position from which another feed can continue.
    fn position(&self) -> String;
}

/// Part of the table of orders, up to an ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TablePart {
    /// Orders of this part that wait.
    pub orders: FoundOrders,
    /// ID of the last row of this part. `None` if no rows follow.
    pub end: Option<String>,
}

impl TablePart {
    /// Returns true if no rows follow this part.
    #[must_use]
    pub fn is_last(&self) -> bool {
        self.end.is_none()
    }
}

/// Order that waits for its payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundOrder {
    /// ID of the order.
    pub id: OrderId,
    /// `None` if the order's row is invalid. [`Connector::load`](crate::Connector::load) reports the reason.
    pub terms: Option<OrderTerms>,
}

/// Orders that a search has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundOrders {
    /// Time of the database after the query.
    pub now: OffsetDateTime,
    /// Orders that wait for their payment.
    pub waiting: Vec<FoundOrder>,
    /// New orders that did not wait when the search found them. Paid ones and carts are listed only if the shop file
    /// has `trades`, because they may then have payments at a gateway.
    pub not_waiting: Vec<OrderId>,
}

/// Terms on which an order is to be paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderTerms {
    /// Times of this order alone. Orders with a common trade wait for the latest deadline among them.
    pub times: OrderTimes,
    /// Amount to be paid.
    pub amount: Money,
}
