//! Pages of doctor and audit: the last report, and a button that runs the check.

use askama::Template;
use axum::response::Response;
use serde::Deserialize;
use store::{CheckRow, Checks};
use support::finding::Diagnosis;
use time::OffsetDateTime;

use crate::console::{Console, ConsoleState};
use crate::format::{duration, plain};
use crate::layout::{Layout, render};
use crate::text::check_rule;

#[derive(Template)]
#[template(path = "doctor.html")]
struct DoctorPage {
    l: Layout,
    last: Result<Option<LastRun>, String>,
    report: Option<Diagnosis>,
    is_running: bool,
}

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage {
    l: Layout,
    last: Result<Option<LastRun>, String>,
    report: Option<AuditReport>,
    is_running: bool,
}

/// Last run of a check.
struct LastRun {
    at: OffsetDateTime,
    by: String,
    took: String,
}

/// Report of `overdue audit`.
#[derive(Deserialize)]
struct AuditReport {
    clean: bool,
    orders: i64,
    checks: Vec<Rule>,
}

/// Result of one rule of the audit.
#[derive(Deserialize)]
struct Rule {
    name: String,
    rule: String,
    violations: i64,
    examples: Vec<String>,
}

pub(crate) async fn doctor(console: ConsoleState, l: Layout) -> Response {
    let (last, report) = load_last_run(&console, "doctor").await;
    let is_running = is_under_way(&l, "doctor.run");
    render(&DoctorPage {
        last,
        report,
        is_running,
        l,
    })
}

pub(crate) async fn audit(console: ConsoleState, l: Layout) -> Response {
    let (last, report) = load_last_run(&console, "audit").await;
    let is_running = is_under_way(&l, "audit.run");
    let in_language = |mut report: AuditReport| {
        for check in &mut report.checks {
            check.rule = check_rule(&check.name, &check.rule, l.request.language).to_owned();
        }
        report
    };
    render(&AuditPage {
        last,
        report: report.map(in_language),
        is_running,
        l,
    })
}

/// Returns the last run of the check `name`, and its report. The run is `Ok(None)` if the check has never run. The
/// report is `None` if there is no run, or if its JSON cannot be parsed.
async fn load_last_run<T: for<'a> Deserialize<'a>>(
    console: &Console,
    name: &str,
) -> (Result<Option<LastRun>, String>, Option<T>) {
    match Checks::new(console.client()).last(name).await {
        Ok(None) => (Ok(None), None),
        Ok(Some(CheckRow {
            ran_at,
            ran_by,
            took,
            report,
        })) => {
            let run = LastRun {
                at: ran_at,
                by: plain(&ran_by),
                took: duration(took),
            };
            (Ok(Some(run)), serde_json::from_str(&report).ok())
        }
        Err(error) => (Err(error.to_string()), None),
    }
}

fn is_under_way(l: &Layout, action: &str) -> bool {
    let database = l.snapshot.database.value();
    database.is_some_and(|database| {
        database
            .under_way
            .iter()
            .any(|row| row.action.action == action && row.is_under_way())
    })
}
