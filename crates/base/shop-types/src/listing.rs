//! Orders of any status, as reports read them.

use std::collections::HashMap;

use order::OrderId;
use time::OffsetDateTime;

use crate::shop_order::ShopOrder;

/// Range of creation times. Orders without such a time belong to every range that has no start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CreationRange {
    /// Start, which is included.
    pub since: Option<OffsetDateTime>,
    /// End, which is excluded.
    pub until: Option<OffsetDateTime>,
}

/// Part of a shop's orders.
#[derive(Debug, Clone, Default)]
pub struct Listing {
    /// Orders as their own rows state them. They have no revision, so they cannot be closed.
    pub orders: Vec<ShopOrder>,
    /// Trade number or transaction ID that the shop has recorded, for each paid order that has one.
    pub paid_with: HashMap<OrderId, String>,
    /// IDs of rows that are not valid orders, each with the reason.
    pub unreadable: Vec<(String, String)>,
    /// Position of the next part, unless this is the last.
    pub next: Option<String>,
}

impl Listing {
    /// Adds the orders of another part. The position of the next part does not change.
    pub fn append(&mut self, other: Self) {
        self.orders.extend(other.orders);
        self.paid_with.extend(other.paid_with);
        self.unreadable.extend(other.unreadable);
    }
}
