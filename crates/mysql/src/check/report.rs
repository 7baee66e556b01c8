use std::fmt::Display;

use finding::Finding;
use order::OrderId;
use time::OffsetDateTime;

use super::changed_rows::RowChange;
use crate::orders::ShopOrder;

/// Result of testing a shop file against its database, as `overdue shop check` prints it.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// Version of the server.
    pub server: String,
    /// Time of the database.
    pub now: Option<OffsetDateTime>,
    /// Mistakes that keep orders from being closed, and facts that are worth knowing. A problem begins with
    /// file and line, if a line is concerned.
    pub findings: Vec<(Severity, Finding)>,
    /// Orders that were closed in transactions that were rolled back.
    pub trials: Vec<Trial>,
    /// Path of the file.
    file: String,
    /// Description of the database, which every finding names as its object.
    database: String,
}

/// Severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// Orders cannot be closed correctly until the file or the database is corrected.
    Fault,
    /// The finding is only worth knowing.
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

impl Report {
    pub(super) fn new(file: &str, address: &str) -> Self {
        Self { file: file.to_owned(), database: format!("the shop's database at {address}"), ..Self::default() }
    }

    /// Returns the findings because of which the file cannot be used as it is.
    pub fn faults(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|(severity, _)| *severity == Severity::Fault).map(|(_, finding)| finding)
    }

    pub(super) fn has_faults(&self) -> bool {
        self.faults().next().is_some()
    }

    /// Adds a mistake on this line. The same mistake is added once.
    pub(super) fn fault(&mut self, line: Option<usize>, problem: impl Display, advice: impl Into<String>) {
        self.add(Severity::Fault, line, problem, advice.into());
    }

    pub(super) fn note(&mut self, line: Option<usize>, problem: impl Display, advice: impl Into<String>) {
        self.add(Severity::Note, line, problem, advice.into());
    }

    fn add(&mut self, severity: Severity, line: Option<usize>, problem: impl Display, advice: String) {
        let place = line.map(|line| format!("{}, line {line}: ", self.file)).unwrap_or_default();
        let finding = (severity, Finding::new(&self.database, format!("{place}{problem}"), advice));
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}
