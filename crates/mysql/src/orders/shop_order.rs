use order::{Deadline, Money, OrderStatus};
use time::OffsetDateTime;

/// Order as the shop's tables have it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopOrder {
    /// Status of the order. An order that has ended without a payment is closed, whoever ended it.
    pub status: OrderStatus,
    /// Payment deadline. Waiting orders with a common trade have the latest one among them.
    pub deadline: Deadline,
    /// Times of this order alone.
    pub times: OrderTimes,
    /// Amount to be paid.
    pub amount: Money,
    /// Trades at payment gateways.
    pub trades: Vec<ShopTrade>,
    /// Text that changes with everything that matters for a close. Orders with the same trades share it.
    pub revision: String,
}

/// Times that the row of an order claims.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OrderTimes {
    /// Time of creation.
    pub created_at: OffsetDateTime,
    /// Second occurrence of the same local time, if clocks were put back after `created_at`.
    pub repeated_at: Option<OffsetDateTime>,
    /// Payment deadline, counted from `created_at`.
    pub deadline: Deadline,
}

/// Trade at a payment gateway, by which a customer may pay an order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct ShopTrade {
    /// Name of the gateway.
    pub gateway: String,
    /// Number that the shop has given the gateway.
    pub trade_no: String,
}

/// Result of loading an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoadedShopOrder {
    /// The order exists.
    Order(ShopOrder),
    /// The row of the order has a mistake, which the text describes.
    Unusable(String),
    /// The order cannot be closed now, for the reason in the text.
    Blocked(String),
}
