//! Finds the statements that no trial has exercised. They may be wrong although nothing has failed.

use std::collections::BTreeSet;

use shop_file::{Change, Settlement, ShopFile, Statement};
use support::finding::{Code, Finding};

/// Statements that have returned or matched a row, by line and text, because several may share a line.
#[derive(Default)]
pub(crate) struct Coverage(BTreeSet<(usize, String)>);

impl Coverage {
    pub(super) fn add(&mut self, statement: &Statement) {
        self.0.insert((statement.line, statement.text.clone()));
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    fn contains(&self, statement: &Statement) -> bool {
        self.0.contains(&(statement.line, statement.text.clone()))
    }

    /// Reports the steps and statements that found no row. `command` is the one that would test them.
    pub(crate) fn gaps(&self, file: &ShopFile, settlement: &Settlement, command: &str) -> Vec<Finding> {
        let advice = format!(
            "correct it, or name an order that needs it: overdue shop {command} {} ORDER",
            file.name
        );
        let mut findings = Vec::new();

        for step in &settlement.steps {
            if let Some(rows) = step.rows.as_ref().filter(|rows| !self.contains(rows)) {
                let problem = "`rows` found nothing for these orders, so this step did not run";
                findings.push(Finding::new(
                    Code::StatementUntested,
                    file.place(rows.line),
                    problem,
                    &advice,
                ));
                continue;
            }

            for Change { statement, .. } in &step.changes {
                if !self.contains(statement) {
                    let problem = "the statement matched no row for these orders";
                    findings.push(Finding::new(
                        Code::StatementUntested,
                        file.place(statement.line),
                        problem,
                        &advice,
                    ));
                }
            }
        }

        findings
    }
}
