//! Tests a shop's hooks with real calls, for `overdue shop test-hook`.
//!
//! `plan` validates the named orders and assigns them to the tests. `runner` calls the hooks, with a snapshot between
//! any two tests. `verdict` judges the changes, and uses `repetition` to decide whether an order was closed twice.
//! `limits` lists the points that the tests leave open.

mod limits;
mod plan;
mod repetition;
mod runner;
mod verdict;

use connector::{HookTestReport, HookTestRequest, HookTestResult};
use support::finding::{Code, Finding};

use self::plan::Plan;
use super::scope::Scope;
use super::stop::Stop;
use crate::database::Database;
use crate::driver::SqlError;

/// Runs the tests. The database is only read.
pub(crate) async fn test_hooks(database: &Database, request: HookTestRequest<'_>) -> Result<HookTestReport, SqlError> {
    let mut report = HookTestReport::default();

    match run(database, request).await {
        Ok(finished) => report = finished,
        Err(Stop::NotVerified { reason, advice }) => {
            let finding = Finding::new(Code::HookNotTested, "the hook", reason, advice);
            report.evidence.not_verified.push(finding);
        }
        Err(Stop::Failed(findings)) => {
            report.result = HookTestResult::Failed;
            report.evidence.failed = findings;
        }
        Err(Stop::Error(error)) => return Err(error),
    }

    Ok(report)
}

async fn run(database: &Database, request: HookTestRequest<'_>) -> Result<HookTestReport, Stop> {
    let mut connection = database.pool.driver().connect().await?;
    let schema = database.schema(&mut connection).await?;
    let scope = Scope::read(&mut connection, schema.file).await?;
    let plan = Plan::read(&mut connection, schema, request).await?;
    let _ = connection.close().await;

    let observation = runner::observe(database, &scope, &plan, request).await?;
    Ok(verdict::conclude(&database.file, &scope, &plan, &observation))
}
