//! The newest rows of the shop's table, with the class that the shop file gives each.

use order::OrderId;
use shop_types::{ShopStatus, Trade};
use time::OffsetDateTime;

/// Extent of a sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SampleDetail {
    /// Only the columns that the conditions read. This is cheap enough to repeat.
    Statuses,
    /// Also the trades, the columns that the close sets, and those whose name suggests a status.
    Full,
}

/// Recent orders of a shop.
#[derive(Debug, Clone, Default)]
pub struct Sample {
    /// Columns that show the status of an order.
    pub columns: Vec<StatusColumn>,
    /// Orders, the newest first.
    pub orders: Vec<SampledOrder>,
}

/// Column that shows the status of an order.
#[derive(Debug, Clone, Default)]
pub struct StatusColumn {
    /// Name as declared.
    pub name: String,
    /// True if its name suggests a status, as opposed to a time, a flag or a payment method.
    pub is_status: bool,
    /// True if the close sets the column.
    pub is_set_by_close: bool,
    /// Value that the close sets, if it is a constant.
    pub closed_value: Option<String>,
}

/// Row of a sample.
#[derive(Debug, Clone)]
pub struct SampledOrder {
    /// ID of the order.
    pub id: OrderId,
    /// Time of creation. A cart may have none.
    pub created_at: Option<OffsetDateTime>,
    /// Status, according to the row alone.
    pub status: ShopStatus,
    /// Two classes whose conditions both match the row.
    pub overlap: Option<[ShopStatus; 2]>,
    /// See [`RowFacts::may_be_closed`](shop_types::RowFacts::may_be_closed).
    pub may_be_closed: bool,
    /// Value of each status column. Times and other values that differ from order to order appear as `set`.
    pub values: Vec<String>,
    /// Trades of the order.
    pub trades: Vec<Trade>,
    /// True if the amount is 0.
    pub is_free: bool,
}

impl Sample {
    /// Returns the status of an order as text, such as `status on_hold, paid_at null`.
    #[must_use]
    pub fn describe(&self, order: &SampledOrder) -> String {
        if self.columns.is_empty() {
            return "no status in the table of orders".to_owned();
        }

        let pairs: Vec<String> = self
            .values(order)
            .map(|(column, value)| format!("{} {value}", column.name))
            .collect();
        pairs.join(", ")
    }

    /// Returns the values of an order with their columns.
    pub fn values<'a>(&'a self, order: &'a SampledOrder) -> impl Iterator<Item = (&'a StatusColumn, &'a str)> {
        self.columns.iter().zip(order.values.iter().map(String::as_str))
    }

    /// Returns the orders with this status.
    pub fn with_status(&self, status: ShopStatus) -> impl Iterator<Item = &SampledOrder> {
        self.orders.iter().filter(move |order| order.status == status)
    }
}

/// Properties of an order by which a shop may treat it differently.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OrderTraits {
    /// Amount in the smallest unit of the currency, if the order has a valid one.
    pub amount_minor: Option<i64>,
    /// Phrases that can follow "the order has", such as ``"`source` = `staff`"``. They contain the shop's data.
    pub phrases: Vec<String>,
}

/// Returns true if a sampled value means that a time or flag is not set.
#[must_use]
pub fn is_unset(value: &str) -> bool {
    matches!(value, "null" | "false" | "N" | "no") || value.chars().all(|character| "0.-: ".contains(character))
}
