//! Calls the hooks, and records the changes of each test. The snapshot that ends one test starts the next, so that no
//! change goes unnoticed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use connector::{HookResponse, HookTest, HookTestRequest};
use order::OrderId;
use shop_file::TableName;
use shop_types::ShopStatus;
use support::finding::{Code, Evidence, Finding};

use super::plan::{Plan, Step};
use crate::compare::baseline::Baseline;
use crate::compare::delta::Changes;
use crate::compare::scope::{Scope, is_ignored};
use crate::compare::wait::POLL_EVERY;
use crate::database::Database;
use crate::driver::SqlError;
use crate::orders::{OrderRow, paid_with, read};

/// Everything that the tests have read.
#[derive(Default)]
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
    /// Row of the order afterwards, unless it is missing or invalid.
    pub(super) row: Option<OrderRow>,
    /// Value of `paid_with` afterwards.
    pub(super) paid_with: Option<String>,
    pub(super) changes: Changes,
    /// Time for which further changes were awaited.
    pub(super) wait: Duration,
}

impl Run<'_> {
    /// Returns true if the shop may still be working on the call, so that its changes could appear in a later test.
    fn may_continue(&self) -> bool {
        match self.response {
            HookResponse::Unknown(_) => true,
            HookResponse::Accepted(_) => self.step.settles() && !has_ended(self.row.as_ref()),
            HookResponse::Postponed(_) | HookResponse::Failed(_) => false,
        }
    }
}

/// Pings the hooks, and runs the steps of the plan.
pub(super) async fn observe<'a>(
    database: &Database,
    scope: &Scope,
    plan: &'a Plan,
    request: HookTestRequest<'_>,
) -> Result<Observation<'a>, SqlError> {
    let mut runner = Runner {
        database,
        scope,
        request,
        baseline: Baseline::open(database.pool.driver().connect().await?, scope).await?,
        job_delay: None,
    };

    // The pings follow the first snapshot, so that a table that logs every request counts as busy.
    let mut evidence = request.hooks.ping().await;
    if !evidence.failed.is_empty() || !evidence.not_verified.is_empty() {
        runner.baseline.close().await;
        return Ok(Observation {
            evidence,
            ..Observation::default()
        });
    }

    let mut busy_tables: BTreeSet<_> = runner.changes_after(request.grace).await?.into_keys().collect();

    let mut runs: Vec<Run<'a>> = Vec::new();
    for (position, step) in plan.steps.iter().enumerate() {
        if runs.last().is_some_and(Run::may_continue) {
            evidence.not_verified.push(abandoned(&plan.steps[position..]));
            break;
        }

        if has_only_status(runner.row(&step.order.id).await?.as_ref(), step.status_before()) {
            let is_last = position + 1 == plan.steps.len();
            runs.push(runner.run(step, is_last).await?);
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

struct Runner<'a> {
    database: &'a Database,
    scope: &'a Scope,
    request: HookTestRequest<'a>,
    baseline: Baseline,
    /// Longest time so far between a response and the order's new status. `None` until a job is noticed.
    job_delay: Option<Duration>,
}

impl Runner<'_> {
    async fn run<'a>(&mut self, step: &'a Step, is_last: bool) -> Result<Run<'a>, SqlError> {
        (self.request.on_test)(step.test, &step.order.id);
        let response = call(step).await;

        if response == HookResponse::Accepted(202) {
            self.job_delay.get_or_insert_default();
        }
        if step.settles() && matches!(response, HookResponse::Accepted(_)) {
            self.wait_until_ended(&step.order.id).await?;
        }

        // No status shows the end of a job that must change nothing, so it gets twice the time of the slowest job.
        let job_wait = match step.test {
            HookTest::Close | HookTest::Payment => Duration::ZERO,
            _ => self.job_delay.unwrap_or_default() * 2,
        };
        let mut wait = self.request.grace.saturating_add(job_wait);
        let mut changes = self.changes_after(wait).await?;

        // A queue that is polled may take much longer than it has so far. The pauses double, because each snapshot
        // reads all tables.
        while is_last && self.job_delay.is_some() && changes.is_empty() && wait < self.request.timeout {
            let pause = wait.max(POLL_EVERY).min(self.request.timeout.saturating_sub(wait));
            changes = self.changes_after(pause).await?;
            wait += pause;
        }

        Ok(Run {
            step,
            response,
            row: self.row(&step.order.id).await?,
            paid_with: self.paid_with(&step.order.id).await?,
            changes,
            wait,
        })
    }

    /// Polls the order until it is paid or cancelled, or until the timeout.
    async fn wait_until_ended(&mut self, id: &OrderId) -> Result<(), SqlError> {
        let started = Instant::now();
        let mut waited = None;

        while !has_ended(self.row(id).await?.as_ref()) {
            if waited >= Some(self.request.timeout) {
                return Ok(());
            }

            self.pause(POLL_EVERY).await?;
            waited = Some(started.elapsed());
        }

        self.job_delay = self.job_delay.max(waited);
        Ok(())
    }

    async fn row(&self, id: &OrderId) -> Result<Option<OrderRow>, SqlError> {
        let ids = std::slice::from_ref(id);
        let snapshot = self
            .database
            .read_at_primary(async |connection, schema| read(connection, schema, ids).await)
            .await?;

        Ok(snapshot.valid_row(id).cloned())
    }

    async fn paid_with(&self, id: &OrderId) -> Result<Option<String>, SqlError> {
        let ids = std::slice::from_ref(id);
        let mut numbers = self
            .database
            .read_at_primary(async |connection, schema| paid_with(connection, schema, ids).await)
            .await?;

        Ok(numbers.remove(id))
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
    let send = || step.hook.call(&step.order.id, &step.action, step.hook.timeout());
    if step.test != HookTest::ConcurrentCloses {
        return send().await;
    }

    match tokio::join!(send(), send()) {
        // A hook may postpone the call that finds the order locked.
        (HookResponse::Postponed(_), other) | (other, HookResponse::Postponed(_)) => other,
        (HookResponse::Accepted(_), worse) | (_, worse @ HookResponse::Unknown(_)) | (worse, _) => worse,
    }
}

fn has_ended(row: Option<&OrderRow>) -> bool {
    row.is_some_and(|row| matches!(row.status, ShopStatus::Paid | ShopStatus::Closed))
}

/// Returns true if the row has this status, and is not both paid and cancelled.
pub(super) fn has_only_status(row: Option<&OrderRow>, status: ShopStatus) -> bool {
    row.is_some_and(|row| row.status == status && !row.is_paid_and_cancelled)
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
