//! Orders, trades and payments, as a connector exchanges them.

use order::{Deadline, Money, OrderId};
use time::OffsetDateTime;

use crate::shop_status::ShopStatus;

/// Order as read from the shop's tables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableOrder {
    /// Status of the order, according to its row alone.
    pub status: ShopStatus,
    /// True if the file's close may have produced this row.
    pub may_be_closed: bool,
    /// True if a trade of the order also belongs to an unclassified order.
    pub is_linked_to_unclassified: bool,
    /// Payment deadline. Waiting orders with a common trade have the latest one among them.
    pub deadline: Deadline,
    /// Times of this order alone.
    pub times: OrderTimes,
    /// Amount to be paid.
    pub amount: Money,
    /// Trades at payment gateways.
    pub trades: Vec<Trade>,
    /// Opaque string that changes with everything that matters for a close. Orders with the same trades share it.
    pub revision: String,
}

/// Times of an order according to its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OrderTimes {
    /// Time of creation.
    pub created_at: OffsetDateTime,
    /// Second occurrence of the same local time, if clocks were put back after `created_at`.
    pub repeated_at: Option<OffsetDateTime>,
    /// Payment deadline, counted from `created_at`.
    pub deadline: Deadline,
}

impl OrderTimes {
    /// Returns the times of a row that does not wait and has no deadline, such as a cart.
    #[must_use]
    pub fn undated() -> Self {
        Self {
            created_at: OffsetDateTime::UNIX_EPOCH,
            repeated_at: None,
            deadline: Deadline::NEVER,
        }
    }

    /// Returns the time of creation, unless the row is undated.
    #[must_use]
    pub fn creation(self) -> Option<OffsetDateTime> {
        (self != Self::undated()).then_some(self.created_at)
    }
}

/// Trade at a payment gateway, by which a customer may pay an order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct Trade {
    /// Name of the gateway.
    pub gateway: String,
    /// Number that the shop has given the gateway.
    pub trade_no: String,
}

/// Result of loading an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OrderLookup {
    /// The order exists.
    Order(TableOrder),
    /// The row of the order is invalid, for the given reason.
    Unusable(String),
    /// The order cannot be closed now, for the given reason.
    Blocked(String),
}

/// Payment that a gateway has received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissedPayment {
    /// Order that was paid.
    pub id: OrderId,
    /// Trade that was paid. All waiting orders of the trade are paid by it.
    pub trade: Trade,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Time of the payment. `None` means now.
    pub paid_at: Option<OffsetDateTime>,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
}
