//! Findings for a notification. Each check runs in a separate process, so that an invalid setting, a crash or a hang
//! becomes a finding too.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use support::finding::{Code, Diagnosis, Finding};
use tokio::process::Command;

use crate::evidence_text;
use crate::installed::Variables;
use crate::output::escape;

/// Time that one check may take.
const CHECK_TIMEOUT: Duration = Duration::from_mins(10);

/// Maximum number of entries and groups of parked messages that a message names.
const LISTED_MAX: usize = 10;

/// Units of the ages in findings.
const TIME_UNITS: [&str; 4] = ["ms", "s", "min", "h"];

/// Results of all checks.
#[derive(Default)]
pub(super) struct Report {
    findings: Vec<Finding>,
    /// Entries and parked messages that wait for an operator. Each new one triggers a notification.
    waiting: Vec<String>,
}

#[derive(Deserialize)]
struct Audit {
    checks: Vec<Rule>,
}

#[derive(Deserialize)]
struct Rule {
    rule: String,
    violations: u64,
}

#[derive(Deserialize)]
struct Entry {
    refund_no: String,
    kind: String,
    cause: String,
}

#[derive(Deserialize)]
struct ParkedGroup {
    reason: String,
    messages: u64,
}

impl Report {
    /// Runs the checks with these settings, in addition to those of the environment.
    pub(super) async fn collect(settings: &Variables) -> Self {
        let mut report = Self::default();

        match query::<Diagnosis>(&["doctor"], settings).await {
            Ok(diagnosis) => report.findings = diagnosis.findings,
            Err(failure) => report.findings.push(failure),
        }
        if let Err(failure) = report.add_records(settings).await {
            report.findings.push(failure);
        }

        report
    }

    /// Adds the open entries, the parked messages and the violated audit rules.
    async fn add_records(&mut self, settings: &Variables) -> Result<(), Finding> {
        let list = ["refunds", "list", "--state=needs_person", "--limit=100000"];
        let entries: Vec<Entry> = query(&list, settings).await?;
        for Entry { refund_no, kind, cause } in entries {
            let noun = if kind == "refund" { "refund" } else { "payment" };
            self.waiting.push(format!("{noun} {refund_no} ({cause})"));
        }

        let parked: Vec<ParkedGroup> = query(&["parked", "groups"], settings).await?;
        self.waiting.extend(
            parked
                .iter()
                .map(|group| format!("{} parked as {}", group.messages, group.reason)),
        );

        let audit: Audit = query(&["audit"], settings).await?;
        for Rule { rule, violations } in audit.checks.iter().filter(|check| check.violations > 0) {
            let problem = format!("the rule \"{rule}\" is broken by {violations} rows");
            self.findings.push(
                Finding::new(
                    Code::AuditRuleViolated,
                    "audit",
                    problem,
                    "`overdue audit` lists examples",
                )
                .with_part(rule),
            );
        }
        Ok(())
    }

    /// Returns a fingerprint of the report: a notification is sent when it changes. Ages and counts are left out,
    /// because they change with every run while a problem lasts.
    pub(super) fn state(&self) -> String {
        let mut lines: Vec<String> = self
            .findings
            .iter()
            .map(without_numbers)
            .chain(self.waiting.clone())
            .collect();
        lines.sort();
        lines.join("\n")
    }

    pub(super) fn summary(&self) -> String {
        let host = whoami::hostname().unwrap_or_else(|_| "this machine".to_owned());

        match self.findings.len() {
            0 => format!("Overdue on {host}: no problems found"),
            1 => format!("Overdue on {host}: 1 problem found"),
            count => format!("Overdue on {host}: {count} problems found"),
        }
    }

    pub(super) fn message(&self) -> String {
        let mut paragraphs = vec![self.summary()];
        paragraphs.extend(evidence_text::items(&Finding::summarize(&self.findings)));

        if !self.waiting.is_empty() {
            let listed = self.waiting[..self.waiting.len().min(LISTED_MAX)].join(", ");
            let others = if self.waiting.len() > LISTED_MAX {
                ", and others"
            } else {
                ""
            };
            paragraphs.push(format!("Waiting for an operator: {}{others}", escape(&listed)));
        }
        paragraphs.join("\n\n") + "\n"
    }
}

/// Formats a finding without the numbers and time units in its problem.
fn without_numbers(finding: &Finding) -> String {
    let words: Vec<&str> = finding
        .problem
        .split_whitespace()
        .filter(|word| !word.contains(|character: char| character.is_ascii_digit()))
        .filter(|word| !TIME_UNITS.contains(&word.trim_end_matches([',', ';', ')'])))
        .collect();

    format!("{}: {}", finding.object, words.join(" "))
}

/// Runs a subcommand, and parses its JSON. The exit code is ignored, because a check with findings also fails.
async fn query<T: DeserializeOwned>(arguments: &[&str], settings: &Variables) -> Result<T, Finding> {
    let result = async {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .args(arguments)
            .args(["--json", "--log=off", "--log-format=text"])
            .envs(settings)
            .kill_on_drop(true);

        let output = tokio::time::timeout(CHECK_TIMEOUT, command.output())
            .await
            .context("it did not finish")??;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            let errors = String::from_utf8_lossy(&output.stderr);
            anyhow!(
                "{} ({})",
                errors.split_whitespace().collect::<Vec<_>>().join(" "),
                output.status
            )
        })
    };

    result.await.map_err(|error| {
        Finding::new(
            Code::CheckFailed,
            format!("overdue {}", arguments[0]),
            error.to_string(),
            "fix this, so that the checks can run",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_ignores_ages_and_counts() {
        let state = |object: &str, problem: &str| {
            Report {
                findings: vec![Finding::new(Code::OutboxBacklog, object, problem, "")],
                waiting: Vec::new(),
            }
            .state()
        };

        let first = state("outbox", "holds 3 timeouts, the oldest for 90 s");
        assert_eq!(first, state("outbox", "holds 41 timeouts, the oldest for 11 min"));
        assert_ne!(first, state("outbox", "cannot be read"));
        assert_ne!(state("order 1", "lacks stock"), state("order 2", "lacks stock"));
    }
}
