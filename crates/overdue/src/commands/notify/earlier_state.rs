//! State files of earlier releases, which are recognized so that an upgrade repeats no message.

use helpdesk::AttentionKind;
use serde::Deserialize;
use serde_json::json;
use settings::installed::Variables;
use support::finding::{Code, Finding};

use super::report::{Report, query};
use super::state::{HEADER, sorted_lines};

/// Units of the ages in findings.
const TIME_UNITS: [&str; 4] = ["ms", "s", "min", "h"];

/// Payment or refund that waits for an operator.
#[derive(Deserialize)]
struct Entry {
    refund_no: String,
    kind: String,
    cause: String,
}

/// Parked messages with one reason.
#[derive(Deserialize)]
struct ParkedGroup {
    reason: String,
    messages: u64,
}

/// Returns true if an earlier release has stored `sent` for the problems of this report.
pub(super) async fn is_current(sent: &str, report: &Report, settings: &Variables) -> bool {
    // Earlier releases do not report the missed payments of a dry run.
    if sent.starts_with(HEADER) || report.rows().iter().any(|row| row.kind == AttentionKind::MissedPayment) {
        return false;
    }

    let list = ["refunds", "list", "--state=needs_person", "--limit=100000"];
    let Ok(entries) = query::<Vec<Entry>>(&list, settings).await else {
        return false;
    };
    let Ok(parked) = query::<Vec<ParkedGroup>>(&["parked", "groups"], settings).await else {
        return false;
    };

    sent == with_codes(&report.findings, &entries, &parked)
        || sent == without_codes(&report.findings, &entries, &parked)
}

fn with_codes(findings: &[Finding], entries: &[Entry], parked: &[ParkedGroup]) -> String {
    let findings = findings.iter().map(|finding| match finding.code {
        Code::RefundsNeedOperator => json!((finding.code, "refunds", &finding.part)),
        _ => json!(finding.identity()),
    });
    let entries = entries
        .iter()
        .map(|entry| json!(["entry", entry.refund_no, entry.kind, entry.cause]));
    let parked = parked
        .iter()
        .map(|group| json!(["parked", group.reason, group.messages]));

    sorted_lines(findings.chain(entries).chain(parked).map(|line| line.to_string()))
}

fn without_codes(findings: &[Finding], entries: &[Entry], parked: &[ParkedGroup]) -> String {
    let findings = findings.iter().map(without_numbers);
    let entries = entries.iter().map(|entry| format!("refund {}", entry.refund_no));
    let parked = parked
        .iter()
        .map(|group| format!("{} parked as {}", group.messages, group.reason));

    sorted_lines(findings.chain(entries).chain(parked))
}

/// Formats a finding without the numbers and time units in its problem.
fn without_numbers(finding: &Finding) -> String {
    // Releases without codes have another description of these findings.
    if finding.identity() == (Code::AuditRuleViolated, "audit", Some("refunds_arrive")) {
        return "audit: the rule \"no refund needs an operator\" is broken by rows".to_owned();
    }
    if finding.code == Code::RefundsNeedOperator {
        return "refunds: need an operator".to_owned();
    }

    let words: Vec<&str> = finding
        .problem
        .split_whitespace()
        .filter(|word| !word.contains(|character: char| character.is_ascii_digit()))
        .filter(|word| !TIME_UNITS.contains(&word.trim_end_matches([',', ';', ')'])))
        .collect();

    format!("{}: {}", finding.object, words.join(" "))
}
