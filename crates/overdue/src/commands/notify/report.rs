//! Findings for a notification. Each check runs in a separate process, so that an invalid setting, a crash or a hang
//! becomes a finding too.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use settings::installed::Variables;
use store::check::RuleName;
use support::finding::{Code, Component, Diagnosis, Finding};
use support::plural::counted;
use terminal::evidence_text;
use terminal::output::escape;
use tokio::process::Command;

use super::obstacles;
use crate::commands::attention::{Listing, Row};

/// Time that one check may take.
const CHECK_TIMEOUT: Duration = Duration::from_mins(10);

/// Findings that only summarize rows of `overdue attention`.
const LISTED_CODES: [Code; 5] = [
    Code::RefundsNeedOperator,
    Code::RefundsWaiting,
    Code::PaymentsUnknown,
    Code::MessagesParked,
    Code::OldOrdersHeld,
];

/// Audit rules that do the same.
const LISTED_RULES: [&str; 2] = ["refunds_arrive", "refunds_move"];

/// Maximum number of rows in a message.
const ROWS_MAX: usize = 10;

/// Results of all checks.
#[derive(Default)]
pub(super) struct Report {
    /// Problems of `doctor` and `audit`, and commands that have failed.
    pub(super) findings: Vec<Finding>,
    /// Output of `overdue doctor`, unless that has failed.
    pub(super) diagnosis: Option<Diagnosis>,
    /// True if `overdue audit` has returned a result.
    pub(super) has_audit: bool,
    /// Output of `overdue attention`, unless that has failed.
    pub(super) attention: Option<Listing>,
}

#[derive(Deserialize)]
struct Audit {
    checks: Vec<Rule>,
}

#[derive(Deserialize)]
struct Rule {
    name: String,
    rule: String,
    violations: u64,
}

impl Report {
    /// Runs the checks with these settings, in addition to those of the environment.
    pub(super) async fn collect(settings: &Variables) -> Self {
        let mut report = Self::default();

        match query::<Diagnosis>(&["doctor"], settings).await {
            Ok(diagnosis) => {
                report.findings.clone_from(&diagnosis.findings);
                report.diagnosis = Some(diagnosis);
            }
            Err(failure) => report.findings.push(failure),
        }
        if let Err(failure) = report.add_records(settings).await {
            failure.add_to(&mut report.findings);
        }

        report
    }

    /// Adds the problems that need attention, and the violated audit rules.
    async fn add_records(&mut self, settings: &Variables) -> Result<(), Finding> {
        self.attention = Some(query(&["attention", "--limit=100000"], settings).await?);

        let audit: Audit = query(&["audit"], settings).await?;
        self.has_audit = true;

        for Rule { name, rule, violations } in audit.checks.iter().filter(|check| check.violations > 0) {
            let problem = format!("the rule \"{rule}\" is broken by {}", counted(violations, "row"));
            let component = match name.parse() {
                Ok(RuleName::OverduePending | RuleName::PaymentsFollowed) => Component::Worker,
                Ok(RuleName::OutboxSent) => Component::Relay,
                _ => Component::Other,
            };

            Finding::new(
                Code::AuditRuleViolated,
                "audit",
                problem,
                "`overdue audit` lists examples",
            )
            .with_part(name)
            .at(component)
            .add_to(&mut self.findings);
        }
        Ok(())
    }

    pub(super) fn rows(&self) -> &[Row] {
        self.attention.as_ref().map_or(&[], |listing| &listing.items)
    }

    pub(super) fn not_verified(&self) -> &[Finding] {
        self.diagnosis.as_ref().map_or(&[], |diagnosis| &diagnosis.not_verified)
    }

    /// Returns the findings that repeat no row. If rows may be missing, that is all of them.
    pub(super) fn other_findings(&self) -> Vec<Finding> {
        Finding::groups(&self.findings)
            .filter(|group| !self.is_in_rows(group[0].code, group[0].part.as_deref()))
            .flatten()
            .cloned()
            .collect()
    }

    /// Returns true if the check for this finding has run, so that its absence means that it is solved.
    pub(super) fn has_checked(&self, code: Code, object: &str, part: Option<&str>) -> bool {
        match code {
            _ if self.is_in_rows(code, part) => true,
            Code::CheckFailed => true,
            Code::AuditRuleViolated => self.has_audit,
            _ => self
                .diagnosis
                .as_ref()
                .is_some_and(|diagnosis| !obstacles::may_hide(diagnosis, code, object)),
        }
    }

    fn is_in_rows(&self, code: Code, part: Option<&str>) -> bool {
        let has_all_rows = self.attention.as_ref().is_some_and(|listing| !listing.has_more);
        let is_listed = match (code, part) {
            (Code::AuditRuleViolated, Some(rule)) => LISTED_RULES.contains(&rule),
            _ => LISTED_CODES.contains(&code),
        };

        has_all_rows && is_listed
    }

    /// Returns the first line of the message. `unchecked` names the earlier problems whose checks could not run.
    pub(super) fn summary(&self, unchecked: &[String]) -> String {
        let host = whoami::hostname().unwrap_or_else(|_| "this machine".to_owned());

        let mut parts = Vec::new();
        if self.findings.iter().any(|finding| finding.code == Code::ClosingPaused) {
            parts.push("closing is paused".to_owned());
        }
        match self.rows().len() + Finding::groups(&self.other_findings()).count() {
            0 if unchecked.is_empty() => parts.push("no problems found".to_owned()),
            0 => {}
            count => parts.push(format!("{} found", counted(count, "problem"))),
        }
        if !unchecked.is_empty() {
            parts.push(format!("{} may persist", counted(unchecked.len(), "earlier problem")));
        }
        if !self.not_verified().is_empty() {
            parts.push(format!("{} not verified", counted(self.not_verified().len(), "point")));
        }

        format!("Overdue on {host}: {}", parts.join(", "))
    }

    /// Returns the message. New rows precede those that were sent before, so that a backlog does not hide them.
    pub(super) fn message(&self, unchecked: &[String], was_sent: impl Fn(&Row) -> bool) -> String {
        let mut paragraphs = vec![self.summary(unchecked)];
        paragraphs.extend(evidence_text::items(&Finding::summarize(&self.other_findings())));

        let mut rows: Vec<&Row> = self.rows().iter().collect();
        rows.sort_by_cached_key(|row| was_sent(row));
        paragraphs.extend(rows.iter().take(ROWS_MAX).map(ToString::to_string));

        if rows.len() > ROWS_MAX {
            paragraphs.push(format!(
                "`overdue attention` and the console list {} more.",
                rows.len() - ROWS_MAX
            ));
        }

        if !unchecked.is_empty() {
            let mut items: Vec<String> = unchecked.iter().map(|name| format!("- {}", escape(name))).collect();
            items.sort();
            items.dedup();
            paragraphs.push(format!("Reported earlier, and not checked now:\n{}", items.join("\n")));
        }
        if !self.not_verified().is_empty() {
            let items = evidence_text::items(&Finding::summarize(self.not_verified()));
            paragraphs.push(format!("Not verified:\n{}", items.join("\n")));
        }

        paragraphs.join("\n\n") + "\n"
    }
}

/// Runs a subcommand, and parses its JSON. The exit code is ignored, because a check with findings also fails.
pub(super) async fn query<T: DeserializeOwned>(arguments: &[&str], settings: &Variables) -> Result<T, Finding> {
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
