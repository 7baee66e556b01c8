//! `overdue order check`: the same check as `POST /orders/{id}/check`, in this process.

use std::time::Duration;

use api::CheckView;
use order::OrderId;
use settings::failure::{Failure, Kind};
use store::orders::order_checks::OrderChecks;
use terminal::output::{escape, print, print_json};
use worker::{CheckError, CheckReport, OrderChecker};

use super::session::{Session, SessionArgs};

/// Time for which the command waits for gateways and for the close.
const WAIT: Duration = Duration::from_mins(1);

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Output as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    session: SessionArgs,
}

pub(super) async fn check(args: &CheckArgs) -> Result<(), Failure> {
    let work = async |session: Session| check_in_turn(&session.checker, &session.id).await;
    let checked = args.session.run(work).await?;

    print_report(&checked?, args.json)
}

/// Checks the order. If another check has just queried it, waits once until the next query is allowed.
async fn check_in_turn(checker: &OrderChecker, id: &OrderId) -> Result<CheckReport, CheckError> {
    let report = checker.check(id, WAIT).await?;
    if report.is_finished() || !report.is_throttled {
        return Ok(report);
    }

    tokio::time::sleep(OrderChecks::QUERY_INTERVAL).await;
    checker.check(id, WAIT).await
}

/// Prints the report, and fails if the check is unfinished.
fn print_report(report: &CheckReport, json: bool) -> Result<(), Failure> {
    let view = CheckView::from(report);
    if json {
        print_json(&view)?;
    } else {
        for (label, value) in [
            ("order", view.id.as_str()),
            ("status", &view.status),
            ("deadline", view.payment_deadline.as_deref().unwrap_or("none")),
            ("payment", &view.payment),
            ("detail", &view.detail),
        ] {
            print(format_args!("{label:<10}{}", escape(value)));
        }
    }

    if report.is_finished() {
        Ok(())
    } else {
        Err(Failure::new(
            Kind::Unfinished,
            "the check is unfinished: see `detail`, and run it again",
        ))
    }
}
