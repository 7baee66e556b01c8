use std::collections::BTreeSet;

use finding::Finding;

use super::report::{Report, Severity};
use crate::file::ShopFile;

/// Test in progress.
pub(super) struct Check<'a> {
    pub(super) file: &'a ShopFile,
    /// Host, port and name of the database.
    pub(super) address: &'a str,
    /// Gateways that Overdue can query.
    pub(super) gateways: &'a [String],
    pub(super) report: Report,
    /// Lines of the statements that have found a row for an order on trial.
    pub(super) lines_with_rows: BTreeSet<usize>,
}

impl Check<'_> {
    /// Adds a mistake on this line. The same mistake is added once.
    pub(super) fn fault(&mut self, line: Option<usize>, problem: impl Into<String>, advice: impl Into<String>) {
        self.add(line, Severity::Fault, problem.into(), advice.into());
    }

    pub(super) fn note(&mut self, line: Option<usize>, problem: impl Into<String>, advice: impl Into<String>) {
        self.add(line, Severity::Note, problem.into(), advice.into());
    }

    fn add(&mut self, line: Option<usize>, severity: Severity, problem: String, advice: String) {
        let place = line.map(|line| format!("{}: ", self.file.place(line))).unwrap_or_default();
        let object = format!("the shop's database at {}", self.address);
        let finding = (severity, Finding::new(object, place + &problem, advice));
        if !self.report.findings.contains(&finding) {
            self.report.findings.push(finding);
        }
    }
}
