//! Status of an order that a shop owns.

use order::OrderStatus;

/// Status of a remote order. Unlike [`OrderStatus`], it can express that the status is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ShopStatus {
    /// The order waits for its payment.
    Pending,
    /// The order was paid.
    Paid,
    /// The customer or the shop has cancelled the order.
    Cancelled,
    /// The order has ended unpaid, possibly by Overdue's close. A table reports every ended order in this way, because
    /// its rows do not show who ended them.
    Closed,
    /// The row meets no condition of the shop file, like a draft or an order that is paid on delivery.
    Unclassified,
}

impl ShopStatus {
    /// Returns the name that Overdue's SQL uses.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns the status for code that distinguishes only four. An unclassified order is neither due nor paid there.
    #[must_use]
    pub fn order_status(self) -> OrderStatus {
        match self {
            Self::Pending => OrderStatus::Pending,
            Self::Paid => OrderStatus::Paid,
            Self::Cancelled | Self::Unclassified => OrderStatus::Cancelled,
            Self::Closed => OrderStatus::Closed,
        }
    }

    /// Returns the name of the class in a shop file.
    #[must_use]
    pub fn class(self) -> &'static str {
        match self {
            Self::Pending => "waiting",
            Self::Paid => "paid",
            Self::Cancelled | Self::Closed => "cancelled",
            Self::Unclassified => "unclassified",
        }
    }

    /// Returns true if the order neither waits nor is paid.
    #[must_use]
    pub fn is_inactive(self) -> bool {
        !matches!(self, Self::Pending | Self::Paid)
    }
}

impl From<OrderStatus> for ShopStatus {
    fn from(status: OrderStatus) -> Self {
        match status {
            OrderStatus::Pending => Self::Pending,
            OrderStatus::Paid => Self::Paid,
            OrderStatus::Cancelled => Self::Cancelled,
            OrderStatus::Closed => Self::Closed,
        }
    }
}
