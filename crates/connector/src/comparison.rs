//! Request and result of `overdue shop compare`.

use std::time::Duration;

use order::OrderId;
use serde::Serialize;
use support::finding::Evidence;

use crate::row_change::RowChange;

/// Orders and limits of a comparison.
#[derive(Clone, Copy)]
pub struct CompareRequest<'a> {
    /// Orders to compare. If empty, the most recent waiting orders are chosen.
    pub ids: &'a [OrderId],
    /// Maximum wait for the shop to end the orders.
    pub timeout: Duration,
    /// Time that the shop may take between the status of an order and the other changes of its close.
    pub grace: Duration,
    /// Called repeatedly during the wait, with the remaining orders and the time since the wait started.
    pub on_wait: &'a (dyn Fn(&[OrderId], Duration) + Sync),
}

/// The close of a shop file, compared with the shop's own close of the same orders.
#[derive(Debug, Clone, Default, Serialize)]
pub struct CloseComparison {
    /// Overall result.
    pub result: Agreement,
    /// IDs of the orders.
    pub orders: Vec<String>,
    /// Changed rows.
    #[serde(flatten)]
    pub diff: CloseDiff,
    /// Conclusions, and the limits of the comparison.
    #[serde(flatten)]
    pub evidence: Evidence,
}

/// Overall result of a comparison.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Agreement {
    /// File and shop made the same changes.
    Same,
    /// They differ, or the file cannot close the orders.
    Different,
    /// The comparison was incomplete, or disturbed by other activity.
    #[default]
    NotVerified,
}

/// Changes grouped by the side that made them. The columns of one row may be spread over several lists.
#[derive(Debug, Clone, Default, Serialize)]
pub struct CloseDiff {
    /// Changes that both make, with the shop's values.
    pub both: Vec<RowChange>,
    /// Changes that the file lacks.
    pub only_shop: Vec<RowChange>,
    /// Changes that the shop does not make.
    pub only_file: Vec<RowChange>,
    /// Differences that the file declares as intended.
    pub ignored: Vec<RowChange>,
    /// SQL that repeats missing changes for these orders. It may be wrong for other orders.
    pub hints: Vec<String>,
}
