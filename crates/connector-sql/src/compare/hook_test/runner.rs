//! Calls the hooks, and records the changes of each test. The snapshot that ends one test starts the next, so that no
//! change goes unnoticed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use connector::{HookResponse, HookTest, HookTestRequest, Hooks, ShopStatus};
use order::OrderId;
use shop_file::TableName;
use support::finding::{Code, Evidence, Finding};

use super::plan::{Plan, Step};
use crate::compare::baseline::Baseline;
use crate::compare::delta::Changes;
use crate::compare::scope::{Scope, is_ignored};
use crate::compare::stop::Stop;
use crate::compare::wait::POLL_EVERY;
use crate::database::Database;
use crate::driver::SqlError;
use crate::orders::read;

/// Everything that the tests have read.
pub(super) struct Observation<'a> {
    /// Results of the pings, and the tests that were skipped.
    pub(super) evidence: Evidence,
    pub(super) runs: Vec<Run<'a>>,
    /// Tables that changed while no order was sent to a hook, so that they have another writer.
    pub(super) busy_tables: BTreeSet<TableName>,
    /// Tables that could not be compared, with the reason.
    pub(super) unread: BTreeMap<TableName, String>,
}

/// Effects of one test.
pub(super) struct Run<'a> {
    pub(super) step: &'a Step,
    /// Response of the hook; of two responses, the worse one.
    pub(super) response: HookResponse,
    /// Status of the order afterwards. `None` if its row is missing, invalid, or both paid and cancelled.
    pub(super) status: Option<ShopStatus>,
    pub(super) changes: Changes,
    /// Time for which further changes were awaited.
    pub(super) wait: Duration,
}

impl Run<'_> {
    /// Returns true if the shop may still be working on the call, so that its changes could appear in a later test.
    fn may_continue(&self) -> bool {
        match self.response {
            HookResponse::Unknown(_) => true,
            HookResponse::Accepted(_) => self.step.settles() && !has_ended(self.status),
            HookResponse::Failed(_) => false,
        }
    }
}

/// Pings the hooks, and runs the steps of the plan.
pub(super) async fn observe<'a>(
    database: &Database,
    scope: &Scope,
    plan: &'a Plan,
    request: HookTestRequest<'_>,
) -> Result<Observation<'a>, Stop> {
    let mut runner = Runner {
        database,
        scope,
        request,
        baseline: Baseline::open(database.pool.driver().connect().await?, scope).await?,
        job_delay: Duration::ZERO,
    };

    // The pings follow the first snapshot, so that a table that logs every request counts as busy.
    let mut evidence = ping(request.hooks).await?;
    let mut busy_tables: BTreeSet<_> = runner.changes_after(request.grace).await?.into_keys().collect();

    let mut runs: Vec<Run<'a>> = Vec::new();
    for (position, step) in plan.steps.iter().enumerate() {
        if runs.last().is_some_and(Run::may_continue) {
            evidence.not_verified.push(abandoned(&plan.steps[position..]));
            break;
        }

        if runner.status(&step.order.id).await? == Some(step.status_before()) {
            runs.push(runner.run(step).await?);
        } else {
            evidence.not_verified.push(skipped(step));
        }
    }

    // Before a change counts against the hook, a periodic job gets as much time to repeat it as the tests took.
    if runs.iter().any(|run| !run.step.settles() && !run.changes.is_empty()) {
        let wait = runs.iter().map(|run| run.wait).sum();
        busy_tables.extend(runner.changes_after(wait).await?.into_keys());
    }

    Ok(Observation {
        evidence,
        runs,
        busy_tables,
        unread: runner.baseline.close().await,
    })
}

async fn ping(hooks: &Hooks) -> Result<Evidence, Stop> {
    let mut evidence = hooks.ping().await;
    if !evidence.failed.is_empty() {
        return Err(Stop::Failed(evidence.failed));
    }

    match evidence.not_verified.pop() {
        Some(finding) => Err(Stop::not_verified(finding.problem, finding.advice)),
        None => Ok(evidence),
    }
}

struct Runner<'a> {
    database: &'a Database,
    scope: &'a Scope,
    request: HookTestRequest<'a>,
    baseline: Baseline,
    /// Longest time so far between a response and the order's new status.
    job_delay: Duration,
}

impl Runner<'_> {
    async fn run<'a>(&mut self, step: &'a Step) -> Result<Run<'a>, SqlError> {
        (self.request.on_test)(step.test, &step.order.id);
        let response = call(step).await;

        if step.settles() && matches!(response, HookResponse::Accepted(_)) {
            self.wait_until_ended(&step.order.id).await?;
        }

        // No status shows the end of a job that must change nothing, so it gets twice the time of the slowest job.
        let job_wait = match step.test {
            HookTest::Close | HookTest::Payment => Duration::ZERO,
            _ => self.job_delay * 2,
        };
        let wait = self.request.grace.saturating_add(job_wait);
        let changes = self.changes_after(wait).await?;

        Ok(Run {
            step,
            response,
            status: self.status(&step.order.id).await?,
            changes,
            wait,
        })
    }

    /// Polls the order until it is paid or cancelled, or until the timeout.
    async fn wait_until_ended(&mut self, id: &OrderId) -> Result<(), SqlError> {
        let started = Instant::now();
        let mut waited = Duration::ZERO;

        while !has_ended(self.status(id).await?) {
            if waited >= self.request.timeout {
                return Ok(());
            }

            self.pause(POLL_EVERY).await?;
            waited = started.elapsed();
        }

        self.job_delay = self.job_delay.max(waited);
        Ok(())
    }

    async fn status(&self, id: &OrderId) -> Result<Option<ShopStatus>, SqlError> {
        let ids = std::slice::from_ref(id);
        let snapshot = self
            .database
            .read_at_primary(async |connection, schema| read(connection, schema, ids).await)
            .await?;

        let row = snapshot.valid_row(id).filter(|row| !row.is_paid_and_cancelled);
        Ok(row.map(|row| row.status))
    }

    /// Waits, and then returns the changes since the previous call.
    async fn changes_after(&mut self, wait: Duration) -> Result<Changes, SqlError> {
        self.pause(wait).await?;

        let connection = self.database.pool.driver().connect().await?;
        let mut changes = self.baseline.advance(connection, self.scope).await?;

        let ignored = &self.database.file.ignored;
        for (table, delta) in &mut changes {
            delta.discard_columns(|column| is_ignored(ignored, &format!("{table}.{column}")));
        }

        changes.retain(|_, delta| !delta.rows.is_empty());
        Ok(changes)
    }

    async fn pause(&mut self, duration: Duration) -> Result<(), SqlError> {
        let started = Instant::now();

        while let Some(rest) = duration.checked_sub(started.elapsed()) {
            tokio::time::sleep(rest.min(POLL_EVERY)).await;
            self.baseline.keep_alive().await?;
        }

        Ok(())
    }
}

async fn call(step: &Step) -> HookResponse {
    let send = || step.hook.call(&step.order.id, &step.action);
    if step.test != HookTest::ConcurrentCloses {
        return send().await;
    }

    match tokio::join!(send(), send()) {
        (HookResponse::Accepted(_), worse) | (_, worse @ HookResponse::Unknown(_)) | (worse, _) => worse,
    }
}

fn has_ended(status: Option<ShopStatus>) -> bool {
    matches!(status, Some(ShopStatus::Paid | ShopStatus::Closed))
}

fn abandoned(steps: &[Step]) -> Finding {
    let names: Vec<_> = steps.iter().map(|step| step.test.name()).collect();

    Finding::new(
        Code::HookNotTested,
        names.join(", "),
        "skipped, because the shop may still be working on the previous call",
        "repeat with new orders",
    )
}

fn skipped(step: &Step) -> Finding {
    let class = step.status_before().class();
    let problem = format!("skipped, because order {} did not meet `{class}`", step.order.id);

    step.finding(Code::HookNotTested, problem, "repeat with new orders")
}
