//! The extent of a statement, and the times at which a gateway offers it.

use std::collections::BTreeSet;

use support::bilingual::Bilingual;
use time::{Duration, UtcOffset};

use crate::period::Period;

/// Description of a statement that was read to its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// Name of the gateway. A statement has that of the plain account, such as `wechat`.
    pub gateway: String,
    /// Values of [`Row::merchant`](crate::Row::merchant) in a file. Empty for a download.
    pub merchants: BTreeSet<Option<u64>>,
    /// Times of which the statement has every row. A file that states no period covers the days from its first row
    /// to its last.
    pub periods: Vec<Period>,
    /// Days in the name of a file. They are only a hint, because the name may have the day of the download.
    pub named_period: Option<Period>,
    /// Kinds of rows that the statement lists.
    pub contents: Contents,
    /// Number of payments that began in the period and may still succeed, such as bank debits. They have no rows.
    pub pending_payments: u64,
    /// True if the gateway has no statement, and does not state whether the period had no trades.
    pub is_assumed_empty: bool,
    /// Reason why the statement may be incomplete although its rows are valid, such as a format without totals.
    pub doubt: Option<Bilingual>,
    /// Facts that the format cannot show, and parts of a file that were left out.
    pub limitation: Option<Bilingual>,
}

impl Summary {
    /// Returns the summary of a complete statement with all kinds of rows.
    #[must_use]
    pub fn new(gateway: &str, periods: Vec<Period>) -> Self {
        Self {
            gateway: gateway.to_owned(),
            merchants: BTreeSet::new(),
            periods,
            named_period: None,
            contents: Contents::All,
            pending_payments: 0,
            is_assumed_empty: false,
            doubt: None,
            limitation: None,
        }
    }

    pub(crate) fn add_doubt(&mut self, reason: Bilingual) {
        self.doubt = Bilingual::clauses(self.doubt.take().into_iter().chain([reason]));
    }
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
    /// Only the refunds from the available balance, which WeChat Pay's other bills omit.
    BalanceRefunds,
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
