use finding::Finding;
use serde::Serialize;
use store::{Comparison, WatchPeriod};
use time::OffsetDateTime;

use super::pending_orders::PendingOrders;
use super::stock_sample::StockSample;

/// Result of a watch, from which a shop decides whether to switch over, that is, to let Overdue close its orders.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Report {
    /// Start and end of the watch.
    #[serde(flatten)]
    pub period: WatchPeriod,
    /// Time before which orders are left out of the comparison. `None` means the whole watch.
    #[serde(with = "time::serde::rfc3339::option")]
    pub since: Option<OffsetDateTime>,
    /// Orders that are pending now. `None` if the watch has ended, or the shop cannot be reached.
    pub pending: Option<PendingOrders>,
    /// Decisions of the watch beside what the shop did.
    #[serde(flatten)]
    pub comparison: Comparison,
    /// Changes that closes would make. `None` if the watch has ended.
    pub stock: Option<StockSample>,
    /// Everything that speaks against switching over. Empty if the watch has ended.
    pub obstacles: Vec<Finding>,
    /// Advice of the shop file on how to turn off the shop's own timeout.
    pub own_timeout: Option<String>,
}
