//! Content of the state file, which identifies the problems and unverified points that were reported. It has one line
//! for each. Texts are left out, because their ages, counts and quoted errors change while a problem lasts.

use std::collections::{BTreeMap, HashSet};

use helpdesk::AttentionKind;
use serde_json::json;
use support::finding::Code;

use super::report::Report;
use crate::commands::attention::Row;

/// First line, which the files of earlier releases lack.
pub(super) const HEADER: &str = "format 3\n";

/// Start of the line of an unverified point. The day on which it was last seen and its identity follow.
const UNVERIFIED: &str = "unverified ";

/// Days for which an unverified point is remembered. Some come and go with the orders that are available for a test.
const MEMORY_DAYS: i32 = 7;

/// State after a run.
pub(super) struct State {
    /// Content of the file.
    pub(super) text: String,
    /// True if a problem has appeared or ended, or an unverified point is new.
    pub(super) has_news: bool,
    /// Names of the earlier problems that stay in the state because their checks could not run.
    pub(super) unchecked: Vec<String>,
}

impl State {
    /// Compares a report with the stored state. `today` is a Julian day.
    pub(super) fn new(report: &Report, stored: &str, today: i32) -> Self {
        let body = stored.strip_prefix(HEADER);
        let (old_points, old_problems): (Vec<&str>, Vec<&str>) = body
            .unwrap_or_default()
            .lines()
            .partition(|line| line.starts_with(UNVERIFIED));

        let mut problems = problem_lines(report);
        let (kept, unchecked): (Vec<String>, Vec<String>) = old_problems
            .iter()
            .filter(|line| problems.binary_search_by(|problem| problem.as_str().cmp(line)).is_err())
            .filter_map(|&line| Some((line.to_owned(), name_if_unchecked(line, report)?)))
            .unzip();
        problems.extend(kept);
        problems.sort();
        let mut has_news = body.is_none() || problems != old_problems;

        let mut points: BTreeMap<String, i32> = old_points.into_iter().filter_map(parse_point).collect();
        for point in report.not_verified() {
            has_news |= points.insert(json!(point.identity()).to_string(), today).is_none();
        }
        points.retain(|_, day| *day >= today - MEMORY_DAYS);

        let points = points
            .iter()
            .map(|(identity, day)| format!("{UNVERIFIED}{day} {identity}"));
        Self {
            text: format!("{HEADER}{}", sorted_lines(problems.into_iter().chain(points))),
            has_news,
            unchecked,
        }
    }
}

/// Returns the sorted lines of the present problems. A check that ended with an error counts as one, so that its
/// recovery and its next failure are reported too. Effects are left out, because they keep appearing during an outage.
fn problem_lines(report: &Report) -> Vec<String> {
    let findings = report.other_findings();
    let errors = report
        .not_verified()
        .iter()
        .filter(|point| point.code == Code::CheckFailed);
    let findings = findings
        .iter()
        .filter(|finding| finding.caused_by.is_none())
        .chain(errors)
        .map(|finding| json!(finding.identity()).to_string());
    let rows: HashSet<String> = report.rows().iter().map(line).collect();

    let mut lines: Vec<String> = findings.chain(rows).collect();
    lines.sort();
    lines
}

/// Returns a name for the problem of a stored line if its check could not run.
fn name_if_unchecked(line: &str, report: &Report) -> Option<String> {
    // The lines of rows have another number of fields than those of findings.
    let Ok((code, object, part)) = serde_json::from_str::<(Code, String, Option<String>)>(line) else {
        return report
            .attention
            .is_none()
            .then(|| "the rows of `overdue attention`".to_owned());
    };
    if report.has_checked(code, &object, part.as_deref()) {
        return None;
    }

    Some(format!("{object}: {}", json!(code).as_str()?.replace('_', " ")))
}

fn parse_point(line: &str) -> Option<(String, i32)> {
    let (day, identity) = line.strip_prefix(UNVERIFIED)?.split_once(' ')?;
    Some((identity.to_owned(), day.parse().ok()?))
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
    use support::finding::{Diagnosis, Finding};

    use super::*;

    fn report(findings: &[Finding], not_verified: &[Finding]) -> Report {
        let diagnosis = Diagnosis {
            findings: findings.to_vec(),
            not_verified: not_verified.to_vec(),
            ..Diagnosis::default()
        };

        Report {
            findings: findings.to_vec(),
            diagnosis: Some(diagnosis),
            ..Report::default()
        }
    }

    fn state(findings: &[Finding]) -> String {
        State::new(&report(findings, &[]), "", 0).text
    }

    fn one(code: Code) -> [Finding; 1] {
        [Finding::new(code, "subject", "", "")]
    }

    /// Updates the stored state, and returns the message that would be sent.
    fn run(stored: &mut String, report: &Report, day: i32) -> Option<String> {
        let state = State::new(report, stored, day);
        *stored = state.text;
        state.has_news.then(|| report.message(&state.unchecked, |_| false))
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
    fn an_unverified_point_is_repeated_only_after_a_week_without_it() {
        let skipped = report(&[], &one(Code::TrialSkipped));
        let clean = report(&[], &[]);
        let mut stored = state(&[]);

        let message = run(&mut stored, &skipped, 0).unwrap();
        assert!(
            message.contains("1 point not verified\n\nNot verified:\n- subject"),
            "{message}"
        );

        for (report, day) in [(&skipped, 0), (&clean, 7), (&skipped, 7), (&skipped, 30), (&clean, 38)] {
            assert_eq!(run(&mut stored, report, day), None, "day {day}");
        }
        assert!(run(&mut stored, &skipped, 38).is_some());
    }

    #[test]
    fn a_problem_is_solved_only_when_its_check_has_run() {
        for (problem, blind) in [
            (Code::TrialFailed, report(&[], &one(Code::TrialSkipped))),
            (Code::CredentialFailed, report(&[], &one(Code::GatewayRateLimited))),
            (Code::PaymentNotFound, report(&[], &one(Code::CheckFailed))),
            (Code::QueueFull, report(&one(Code::BrokerUnreachable), &[])),
            (Code::NoProcess, report(&one(Code::DatabaseUnreachable), &[])),
        ] {
            let mut stored = state(&one(problem));

            let message = run(&mut stored, &blind, 0).unwrap();
            assert!(message.contains("1 earlier problem may persist"), "{message}");
            assert!(!message.contains("no problems"), "{message}");
            assert_eq!(run(&mut stored, &blind, 0), None);

            let unrelated_gap = report(&[], &one(Code::StockModelUnverified));
            assert!(
                run(&mut stored, &unrelated_gap, 0)
                    .unwrap()
                    .contains("no problems found")
            );
        }
    }

    #[test]
    fn an_outage_of_the_shop_does_not_hide_the_end_of_a_pause() {
        let outage = report(&one(Code::ShopUnreachable), &one(Code::CheckFailed));

        let after = State::new(&outage, &state(&one(Code::ClosingPaused)), 0);

        assert!(after.unchecked.is_empty(), "{:?}", after.unchecked);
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
