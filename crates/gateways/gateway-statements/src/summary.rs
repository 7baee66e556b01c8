//! The extent of a statement, and the times at which a gateway offers it.

use std::collections::BTreeSet;

use time::{Duration, UtcOffset};

use crate::period::Period;

/// Description of a statement that was read to its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// Name of the gateway. A statement has that of the plain account, such as `wechat`.
    pub gateway: String,
    /// Values of [`Row::merchant`](crate::Row::merchant) in a file. Empty for a download.
    pub merchants: BTreeSet<Option<u64>>,
    /// Times of which the statement has every row. A file that states no period covers the days on which it has rows.
    pub periods: Vec<Period>,
    /// Kinds of rows that the statement lists.
    pub contents: Contents,
    /// Number of payments that began in the period and may still succeed, such as bank debits. They have no rows.
    pub pending_payments: u64,
    /// True if the gateway has no statement, and does not state whether the period had no trades.
    pub is_assumed_empty: bool,
    /// Reason why the statement may be incomplete although its rows are valid, such as a format without totals.
    pub doubt: Option<String>,
}

/// Kinds of rows that a statement lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    /// Payments and refunds.
    All,
    /// Only payments.
    Payments,
    /// Only refunds.
    Refunds,
}

/// Periods for which a gateway offers statements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Schedule {
    /// One statement per calendar day.
    Daily {
        /// Zone of the days.
        zone: UtcOffset,
        /// Time after the end of a day by which its statement is normally ready.
        ready_after: Duration,
        /// Age up to which a statement can be downloaded.
        kept_for: Duration,
    },
    /// Any period until now.
    Continuous,
}
