//! Content of the state file, which identifies the problems of the last message. A message is sent when it changes.

use std::collections::HashSet;

use helpdesk::AttentionKind;
use serde_json::json;

use super::report::Report;
use crate::commands::attention::Row;

/// First line, which the files of earlier releases lack.
pub(super) const HEADER: &str = "format 3\n";

/// Returns one line per problem. Texts are left out, because their ages, counts and quoted errors change while the
/// problem lasts.
pub(super) fn of(report: &Report) -> String {
    let findings = report.other_findings();
    let findings = findings.iter().map(|finding| json!(finding.identity()).to_string());
    let rows: HashSet<String> = report.rows().iter().map(line).collect();

    format!("{HEADER}{}", sorted_lines(findings.chain(rows)))
}

/// Returns the line of a row. The unknown payments of a day share one, because they arrive together.
pub(super) fn line(row: &Row) -> String {
    match row.kind {
        AttentionKind::UnknownPayment => json!([row.kind, row.statement_day]),
        _ => json!([row.kind, row.reason, row.refund_no, row.trade_no, row.messages]),
    }
    .to_string()
}

pub(super) fn sorted_lines(lines: impl Iterator<Item = String>) -> String {
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use support::finding::{Code, Diagnosis, Finding};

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
