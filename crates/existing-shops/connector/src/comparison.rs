//! Request and result of `overdue shop compare`.

use std::time::Duration;

use order::OrderId;
use serde::Serialize;
use support::finding::{Code, Evidence};

use crate::row_change::RowChange;

/// Orders and limits of a comparison.
#[derive(Clone, Copy)]
pub struct CompareRequest<'a> {
    /// Part of the shop file to compare.
    pub subject: CompareSubject,
    /// Orders to compare. If empty, the most recent waiting orders are chosen.
    pub ids: &'a [OrderId],
    /// Maximum wait for the shop to end the orders.
    pub timeout: Duration,
    /// Time that the shop may take between the status of an order and its other changes.
    pub grace: Duration,
    /// Called repeatedly during the wait, with the remaining orders and the time since the wait started.
    pub on_wait: &'a (dyn Fn(&[OrderId], Duration) + Sync),
}

/// Part of a shop file that is compared with the shop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompareSubject {
    /// Section `[close]`.
    Close,
    /// Section `[payment]`.
    Payment,
}

impl CompareSubject {
    /// Returns the name in findings.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Close => "the close",
            Self::Payment => "the payment",
        }
    }

    /// Returns the subcommand of `overdue shop` that runs the comparison.
    #[must_use]
    pub fn command(self) -> &'static str {
        match self {
            Self::Close => "compare",
            Self::Payment => "compare --payment",
        }
    }

    /// Returns the code of a difference.
    #[must_use]
    pub fn differs(self) -> Code {
        match self {
            Self::Close => Code::CloseDiffers,
            Self::Payment => Code::PaymentDiffers,
        }
    }

    /// Returns the code of a part that was not compared.
    #[must_use]
    pub fn not_compared(self) -> Code {
        match self {
            Self::Close => Code::CloseNotCompared,
            Self::Payment => Code::PaymentNotCompared,
        }
    }
}

/// The close or payment of a shop file, compared with the shop's own for the same orders.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Comparison {
    /// Overall result.
    pub result: Agreement,
    /// IDs of the orders.
    pub orders: Vec<String>,
    /// Changed rows.
    #[serde(flatten)]
    pub diff: ComparedRows,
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
    /// They differ, or the file's statements fail.
    Different,
    /// The comparison was incomplete, or disturbed by other activity.
    #[default]
    NotVerified,
}

/// Changes grouped by the side that made them. The columns of one row may be spread over several lists.
#[derive(Debug, Clone, Default, Serialize)]
pub struct ComparedRows {
    /// Changes that both make, with the shop's values.
    pub both: Vec<RowChange>,
    /// Columns that both change to values that cannot be compared, with the shop's values.
    pub uncompared: Vec<RowChange>,
    /// Changes that the file lacks.
    pub only_shop: Vec<RowChange>,
    /// Changes that the shop does not make.
    pub only_file: Vec<RowChange>,
    /// Differences that the file declares as intended.
    pub ignored: Vec<RowChange>,
    /// SQL that repeats missing changes for these orders. It may be wrong for other orders.
    pub hints: Vec<String>,
}
