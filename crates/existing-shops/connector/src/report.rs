//! Result of `overdue shop check`.

use std::fmt::Display;

use order::OrderId;
use shop_types::ShopOrder;
use support::finding::{Code, Evidence, Finding};
use time::OffsetDateTime;

use crate::row_change::RowChange;

/// Result of testing a shop file against its database, as `overdue shop check` prints it.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// Version of the server.
    pub server: String,
    /// Time of the database.
    pub now: Option<OffsetDateTime>,
    /// Errors that prevent closes, and informational notes. A problem starts with its file and line, if it has one.
    pub findings: Vec<(Severity, Finding)>,
    /// Facts that the check has confirmed.
    pub verified: Vec<String>,
    /// Points that it could not test.
    pub not_verified: Vec<Finding>,
    /// Orders that were closed in transactions that were rolled back.
    pub trials: Vec<Trial>,
    /// Some orders that a hook would close, which allows no trial. Orders that share a trade have one entry.
    pub hook_orders: Vec<(Vec<OrderId>, ShopOrder)>,
    /// Statements of the close, by line.
    pub plan: Vec<PlannedStatement>,
    /// True if the server could not undo all changes of a trial.
    pub has_incomplete_rollback: bool,
    /// Path of the file.
    file: String,
    /// Description of the database, which every finding names as its object.
    database: String,
}

/// Severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// Orders cannot be closed correctly until the file or the database is corrected.
    Error,
    /// The finding is only informational.
    Note,
}

/// Orders that were closed, or recorded as paid, in a transaction that was rolled back.
#[derive(Debug, Clone)]
pub struct Trial {
    /// IDs of the orders. There are several if they share a trade, because such orders close together.
    pub ids: Vec<OrderId>,
    /// Order as it was loaded.
    pub order: ShopOrder,
    /// True if a payment was recorded.
    pub is_payment: bool,
    /// Rows that were changed.
    pub changes: Vec<RowChange>,
}

/// Execution of one statement of the file when several orders close together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedStatement {
    /// Line in the file.
    pub line: usize,
    /// Key in the file, such as `rows`.
    pub key: &'static str,
    /// Reason why the statement runs order by order. `None` if it is batched.
    pub unbatched_because: Option<String>,
}

impl Report {
    /// Returns an empty report about this file and database.
    #[must_use]
    pub fn new(file: &str, address: &str) -> Self {
        Self {
            file: file.to_owned(),
            database: format!("the shop's database at {address}"),
            ..Self::default()
        }
    }

    /// Returns the findings that make the file unusable.
    pub fn errors(&self) -> impl Iterator<Item = &Finding> {
        self.findings
            .iter()
            .filter(|(severity, _)| *severity == Severity::Error)
            .map(|(_, finding)| finding)
    }

    /// Returns true if the file cannot be used as it is.
    #[must_use]
    pub fn has_errors(&self) -> bool {
        self.errors().next().is_some()
    }

    /// Returns the conclusions, without the notes.
    #[must_use]
    pub fn evidence(&self) -> Evidence {
        let failed = self.errors().cloned().collect();

        Evidence {
            verified: self.verified.clone(),
            failed,
            not_verified: self.not_verified.clone(),
        }
    }

    /// Adds an error on this line. Duplicates are ignored.
    pub fn error(&mut self, code: Code, line: Option<usize>, problem: impl Display, advice: impl Into<String>) {
        self.add(Severity::Error, code, line, problem, advice.into());
    }

    /// Adds a remark that does not fail the check.
    pub fn note(&mut self, code: Code, line: Option<usize>, problem: impl Display, advice: impl Into<String>) {
        self.add(Severity::Note, code, line, problem, advice.into());
    }

    fn add(&mut self, severity: Severity, code: Code, line: Option<usize>, problem: impl Display, advice: String) {
        let place = line
            .map(|line| format!("{}, line {line}: ", self.file))
            .unwrap_or_default();
        let finding = Finding {
            part: line.map(|line| format!("line {line}")),
            ..Finding::new(code, &self.database, format!("{place}{problem}"), advice)
        };

        let entry = (severity, finding);
        if !self.findings.contains(&entry) {
            self.findings.push(entry);
        }
    }
}
