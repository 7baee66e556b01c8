//! Pages of doctor and audit: the last report, and a button that runs the check.

use askama::Template;
use axum::response::Response;
use serde::Deserialize;
use support::finding::Diagnosis;
use time::OffsetDateTime;

use crate::console::{Console, ConsoleState};
use crate::format::{duration_in, encode, order_path, plain};
use crate::layout::{Layout, render};
use crate::queries::Checks;
use crate::text::audit;

#[derive(Template)]
#[template(path = "doctor.html")]
struct DoctorPage {
    layout: Layout,
    last: Result<Option<LastRun>, String>,
    report: Option<Diagnosis>,
    is_running: bool,
}

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage {
    layout: Layout,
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

pub(crate) async fn doctor(console: ConsoleState, layout: Layout) -> Response {
    let (last, report) = load_last_run(&console, "doctor", &layout).await;
    let is_running = is_running(&layout, "doctor.run");

    render(&DoctorPage {
        last,
        report,
        is_running,
        layout,
    })
}

pub(crate) async fn audit(console: ConsoleState, layout: Layout) -> Response {
    let (last, mut report) = load_last_run::<AuditReport>(&console, "audit", &layout).await;
    let is_running = is_running(&layout, "audit.run");

    if let Some(report) = &mut report {
        let texts = audit::Texts::of(layout.language());

        for check in &mut report.checks {
            // The report may be from a version with other rules.
            if let Ok(name) = check.name.parse() {
                check.rule = texts.rule(name, &check.rule).to_owned();
            }
        }
    }

    render(&AuditPage {
        last,
        report,
        is_running,
        layout,
    })
}

impl AuditPage {
    /// Returns the link to an example of a violation, if it has a page. The kind of example depends on the rule.
    fn example_link(&self, rule: &Rule, example: &str) -> Option<String> {
        let path = match rule.name.as_str() {
            "reserved_stock" => return None,
            "parked_for_a_reason" => format!("/console/parked/{}", encode(example)),
            "overdue_timers" | "timers_on_time" => {
                format!("/console/timers?subject={}", encode(example.split_once(':')?.1))
            }
            "refunds_arrive" | "refunds_move" | "payments_balance" => format!("/console/orders?id={}", encode(example)),
            _ => order_path(example),
        };
        Some(self.layout.link(&path))
    }
}

/// Returns the last run of the check `name`, and its report. The run is `Ok(None)` if the check has never run. The
/// report is `None` if there is no run, or if its JSON cannot be parsed.
async fn load_last_run<T: for<'a> Deserialize<'a>>(
    console: &Console,
    name: &str,
    layout: &Layout,
) -> (Result<Option<LastRun>, String>, Option<T>) {
    match Checks::new(console.client()).last(name).await {
        Ok(None) => (Ok(None), None),
        Ok(Some(row)) => {
            let run = LastRun {
                at: row.ran_at,
                by: plain(&row.ran_by),
                took: duration_in(row.took, layout.language()),
            };
            (Ok(Some(run)), serde_json::from_str(&row.report).ok())
        }
        Err(error) => (Err(error.to_string()), None),
    }
}

fn is_running(layout: &Layout, action: &str) -> bool {
    let database = layout.snapshot.database.value();
    database.is_some_and(|database| {
        database
            .under_way
            .iter()
            .any(|row| row.action.action == action && row.is_under_way())
    })
}
