use serde::Serialize;
use store::mode::WatchPeriod;
use support::finding::{Evidence, Finding};
use time::OffsetDateTime;

use super::pending_orders::PendingOrders;
use super::stock_sample::StockSample;
use crate::PaymentTally;
use crate::comparison::Comparison;

/// Result of a dry run, from which a shop decides whether to switch over, that is, to let Overdue close its orders.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Report {
    /// Start and end of the dry run.
    #[serde(flatten)]
    pub period: WatchPeriod,
    /// Time before which orders are left out of the comparison. `None` means the whole watch.
    #[serde(with = "time::serde::rfc3339::option")]
    pub since: Option<OffsetDateTime>,
    /// Orders that are pending now. `None` if the dry run has ended, or the shop cannot be reached.
    pub pending: Option<PendingOrders>,
    /// Decisions of the dry run, compared with what the shop did.
    #[serde(flatten)]
    pub comparison: Comparison,
    /// Changes that closes would make. `None` if the dry run has ended.
    pub stock: Option<StockSample>,
    /// Recent paid orders with and without a payment at their gateway. Empty if the dry run has ended.
    pub paid_orders: PaymentTally,
    /// Gateways that lack the payment of any paid order of the dry run. Going live then needs its own confirmation.
    pub missing_payments: Vec<Finding>,
    /// Statements that the dry run has confirmed.
    pub verified: Vec<String>,
    /// Points that it could not test.
    pub not_verified: Vec<Finding>,
    /// Problems that block the switch. Empty if the dry run has ended.
    #[serde(rename = "obstacles")]
    pub blockers: Vec<Finding>,
    /// Advice of the shop file on how to turn off the shop's own timeout.
    pub own_timeout: Option<String>,
}

impl Report {
    /// Returns a report that has only the recorded figures.
    pub(super) fn new(period: WatchPeriod, comparison: Comparison) -> Self {
        Self {
            period,
            since: None,
            pending: None,
            comparison,
            stock: None,
            paid_orders: PaymentTally::default(),
            missing_payments: Vec::new(),
            verified: Vec::new(),
            not_verified: Vec::new(),
            blockers: Vec::new(),
            own_timeout: None,
        }
    }

    /// Adds the results of a check. A problem that two checks find is listed once.
    pub fn merge(&mut self, evidence: Evidence) {
        self.verified.extend(evidence.verified);
        self.not_verified.extend(evidence.not_verified);

        let is_new = |finding: &Finding| !self.blockers.iter().any(|known| known.identity() == finding.identity());
        let new: Vec<_> = evidence.failed.into_iter().filter(is_new).collect();
        self.blockers.extend(new);
    }
}
