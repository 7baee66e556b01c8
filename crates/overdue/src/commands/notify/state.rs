//! Content of the state file, which identifies the problems of the last message. A message is sent when it changes.

use serde_json::json;
use support::finding::{Code, Finding};

use super::report::Report;

/// Units of the ages in findings.
const TIME_UNITS: [&str; 4] = ["ms", "s", "min", "h"];

/// Returns one line per finding, entry and group of parked messages. The text of a finding is left out, because its
/// ages, counts and quoted errors change while the problem lasts.
pub(super) fn of(report: &Report) -> String {
    let findings = report.findings.iter().map(|finding| json!(finding.identity()));
    let entries = report
        .entries
        .iter()
        .map(|entry| json!(["entry", entry.refund_no, entry.kind, entry.cause]));
    let parked = report
        .parked
        .iter()
        .map(|group| json!(["parked", group.reason, group.messages]));

    sorted_lines(findings.chain(entries).chain(parked).map(|line| line.to_string()))
}

/// Returns the state that a release without codes stores for this report, so that an upgrade repeats no message.
pub(super) fn without_codes(report: &Report) -> String {
    let findings = report.findings.iter().map(without_numbers);
    let entries = report.entries.iter().map(|entry| format!("refund {}", entry.refund_no));
    let parked = report
        .parked
        .iter()
        .map(|group| format!("{} parked as {}", group.messages, group.reason));

    sorted_lines(findings.chain(entries).chain(parked))
}

/// Formats a finding without the numbers and time units in its problem.
fn without_numbers(finding: &Finding) -> String {
    // Releases without codes have another description of this audit rule.
    if finding.identity() == (Code::AuditRuleViolated, "audit", Some("refunds_arrive")) {
        return "audit: the rule \"no refund needs an operator\" is broken by rows".to_owned();
    }

    // They also have no singular.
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

fn sorted_lines(lines: impl Iterator<Item = String>) -> String {
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use support::finding::Diagnosis;

    use super::*;

    fn state(findings: &[Finding]) -> String {
        of(&Report {
            findings: findings.to_vec(),
            ..Report::default()
        })
    }

    fn failing(gateway: &str, problem: &str) -> Finding {
        Finding::new(Code::GatewayFailing, gateway, problem, "")
    }

    #[test]
    fn counts_wording_and_order_do_not_change_the_state() {
        let first = [failing("wechat", "3 calls timed out"), failing("alipay", "")];
        let second = [failing("alipay", ""), failing("wechat", "41 connections were reset")];

        assert_eq!(state(&first), state(&second));
    }

    #[test]
    fn another_code_object_or_part_is_another_problem() {
        let known = || failing("wechat", "");

        for other in [
            Finding::new(Code::GatewayUnserved, "wechat", "", ""),
            failing("alipay", ""),
            known().with_part("refund"),
        ] {
            assert_ne!(state(&[known()]), state(&[other]));
        }
        assert_ne!(state(&[known()]), state(&[known(), known()]));
    }

    #[test]
    fn findings_of_other_versions_can_be_read() {
        let stored = json!({ "findings": [
            { "object": "", "problem": "", "advice": "" },
            { "object": "", "problem": "", "advice": "", "code": "of_a_later_version" },
            { "object": "", "problem": "", "advice": "", "code": "queue_full" },
        ] });

        let diagnosis: Diagnosis = serde_json::from_value(stored).unwrap();

        let codes: Vec<Code> = diagnosis.findings.iter().map(|finding| finding.code).collect();
        assert_eq!(codes, [Code::Unknown, Code::Unknown, Code::QueueFull]);
    }
}
