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

/// Results of all checks.
#[derive(Default)]
pub(super) struct Report {
    pub(super) findings: Vec<Finding>,
    pub(super) entries: Vec<Entry>,
    pub(super) parked: Vec<ParkedGroup>,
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

/// Payment or refund that waits for an operator.
#[derive(Deserialize)]
pub(super) struct Entry {
    pub(super) refund_no: String,
    pub(super) kind: String,
    pub(super) cause: String,
}

/// Parked messages with one reason.
#[derive(Deserialize)]
pub(super) struct ParkedGroup {
    pub(super) reason: String,
    pub(super) messages: u64,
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
        self.entries = query(&list, settings).await?;
        self.parked = query(&["parked", "groups"], settings).await?;

        let audit: Audit = query(&["audit"], settings).await?;
        for Rule { name, rule, violations } in audit.checks.iter().filter(|check| check.violations > 0) {
            let problem = format!("the rule \"{rule}\" is broken by {violations} rows");
            self.findings.push(
                Finding::new(
                    Code::AuditRuleViolated,
                    "audit",
                    problem,
                    "`overdue audit` lists examples",
                )
                .with_part(name),
            );
        }
        Ok(())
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

        let waiting = self.waiting();
        if !waiting.is_empty() {
            let listed = waiting[..waiting.len().min(LISTED_MAX)].join(", ");
            let others = if waiting.len() > LISTED_MAX { ", and others" } else { "" };
            paragraphs.push(format!("Waiting for an operator: {}{others}", escape(&listed)));
        }
        paragraphs.join("\n\n") + "\n"
    }

    /// Describes the entries and parked messages that wait for an operator.
    fn waiting(&self) -> Vec<String> {
        let entries = self.entries.iter().map(|Entry { refund_no, kind, cause }| {
            let noun = if kind == "refund" { "refund" } else { "payment" };
            format!("{noun} {refund_no} ({cause})")
        });
        let parked = self
            .parked
            .iter()
            .map(|group| format!("{} parked as {}", group.messages, group.reason));

        entries.chain(parked).collect()
    }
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
