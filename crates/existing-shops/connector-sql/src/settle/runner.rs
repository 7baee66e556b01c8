//! Runs a plan for orders that the transaction has locked. Workers, the dry run and `overdue shop check` all execute
//! the file's statements through [`run`].

use std::ops::Range;
use std::time::{Duration, Instant};

use order::OrderId;
use shop_file::{KeyedUpdate, ORDER_ID, Operation, Row, Stage, Triggers, Value};

use super::job::{Job, Observer};
use super::sender::Sender;
use super::write::{Input, Write, lock_order};
use crate::driver::{Cause, Connection, NoWait, SqlError};
use crate::orders::padded;
use crate::row_limits::CHANGE_RUNS_MAX;

/// Time after which a stage that runs order by order leaves the remaining groups to another transaction, because
/// customers wait for the rows that it has locked.
const STAGE_MAX: Duration = Duration::from_millis(100);

/// Settles groups of orders in the given sequence, and returns how many: all, unless the statements are slow. The
/// caller ends the transaction.
pub(crate) async fn run<'a>(
    connection: &'a mut Connection,
    job: Job<'a>,
    groups: &'a [Vec<OrderId>],
    observer: Option<&'a mut dyn Observer>,
) -> Result<usize, SqlError> {
    let mut orders = Vec::new();
    for (group, ids) in groups.iter().enumerate() {
        orders.extend(ids.iter().filter_map(|id| Order::new(job, id, group)));
    }

    orders.sort_by(|one, other| one.group.cmp(&other.group).then_with(|| one.key.compare(&other.key)));
    if orders.is_empty() {
        return Ok(0);
    }

    let mut runner = Runner {
        job,
        orders,
        sender: Sender::new(connection, job, observer),
        change_runs: 0,
    };

    for stage in &job.plan.stages {
        let all = 0..runner.orders.len();
        match stage {
            Stage::Batched(operation) => runner.perform(*operation, all, None).await?,
            Stage::Combined(operation, update) => runner.perform(*operation, all, Some(update)).await?,
            Stage::PerOrder { operations, .. } => runner.perform_per_order(operations).await?,
        }
    }

    // A stage may have dropped the last groups.
    Ok(runner.orders.last().map_or(0, |order| order.group + 1))
}

struct Runner<'a> {
    job: Job<'a>,
    orders: Vec<Order<'a>>,
    sender: Sender<'a>,
    /// Number of changes that the rows so far require.
    change_runs: usize,
}

struct Order<'a> {
    id: &'a OrderId,
    /// ID in the type of its column.
    key: Value,
    /// Index of the group.
    group: usize,
    /// Parameters for the changes, by step: the result of the step's query, or one row with the ID if it has no query.
    rows: Vec<Vec<Row>>,
}

impl<'a> Order<'a> {
    fn new(job: Job<'_>, id: &'a OrderId, group: usize) -> Option<Self> {
        let key = job.schema.columns.id(id)?;
        let rows = job.settlement.steps.iter().map(|step| match step.rows {
            Some(_) => Vec::new(),
            None => vec![Row(vec![(ORDER_ID.into(), key.clone())])],
        });

        Some(Self {
            id,
            group,
            rows: rows.collect(),
            key,
        })
    }
}

impl Runner<'_> {
    /// Runs all `operations` for one order after another. It may stop between two groups, and then drops the rest.
    async fn perform_per_order(&mut self, operations: &[Operation]) -> Result<(), SqlError> {
        // Orders can be left out only as long as no earlier stage has changed them.
        let may_stop = matches!(operations[0], Operation::Rows { .. } | Operation::Set);
        let must_stop = operations.contains(&Operation::Set) && self.needs_transaction_per_group();
        let started = Instant::now();

        for position in 0..self.orders.len() {
            let starts_group = position > 0 && !self.is_sibling(position);
            if starts_group && may_stop && (must_stop || started.elapsed() > STAGE_MAX) {
                self.orders.truncate(position);
                break;
            }

            for operation in operations {
                self.perform(*operation, position..position + 1, None).await?;
            }
        }

        Ok(())
    }

    /// Returns true if groups must not share a transaction. A server without `nowait` would lock their rows out of
    /// order, and deadlock customers. A deferred trigger would see the changes of later orders.
    fn needs_transaction_per_group(&self) -> bool {
        let mut tables = self.job.catalog.values();
        let has_deferred_trigger = tables.any(|table| table.triggers == Triggers::Deferred);

        has_deferred_trigger || self.sender.connection.no_wait() == NoWait::Unsupported
    }

    /// Returns true if the order belongs to the same group as the one before it.
    fn is_sibling(&self, position: usize) -> bool {
        position > 0 && self.orders[position].group == self.orders[position - 1].group
    }

    /// Runs a query, or queues a change, for a range of `self.orders`. With `update`, changes may share a statement.
    async fn perform(
        &mut self,
        operation: Operation,
        orders: Range<usize>,
        update: Option<&KeyedUpdate>,
    ) -> Result<(), SqlError> {
        let job = self.job;
        let result = match operation {
            Operation::Rows { step } => return self.read_rows(step, orders).await,
            Operation::Set => {
                let set = if self.is_sibling(orders.start) {
                    &job.settlement.set_sibling
                } else {
                    &job.settlement.set
                };

                Write::set(job, set, self.keys(orders)).map(|write| self.sender.queue.push(write))
            }
            Operation::Change { step, change } => self.queue_change(step, change, orders, update),
            Operation::Verify => {
                let unsettled = self.sender.query(operation, &padded(self.keys(orders))).await?;
                reject_unsettled(&unsettled, job)
            }
        };

        result.map_err(|error| job.locate(error, operation))
    }

    fn keys(&self, orders: Range<usize>) -> Vec<Value> {
        self.orders[orders].iter().map(|order| order.key.clone()).collect()
    }

    /// Runs the query of a step. If the orders exceed the limit of rows together, each is queried alone.
    async fn read_rows(&mut self, step: usize, orders: Range<usize>) -> Result<(), SqlError> {
        let operation = Operation::Rows { step };
        let mut ranges = Vec::from([orders]);

        // An error of an earlier change must not pass for one of the query.
        self.sender.flush().await?;

        while let Some(range) = ranges.pop() {
            let keys = padded(self.keys(range.clone()));
            match self.sender.query(operation, &keys).await {
                Ok(rows) => self
                    .count_changes(step, rows.len())
                    .and_then(|()| distribute(rows, step, &mut self.orders[range]))
                    .map_err(|error| self.job.locate(error, operation))?,
                Err(error) if error.cause != Cause::TooManyRows => return Err(error),
                Err(_) if range.len() > 1 => ranges.extend(range.rev().map(|position| position..position + 1)),
                Err(mut error) => {
                    error.blame.orders = vec![self.orders[range.start].id.clone()];
                    return Err(error);
                }
            }
        }

        Ok(())
    }

    /// Fails if these rows of a step make the transaction too large. The error blames no order, so a batch is halved.
    fn count_changes(&mut self, step: usize, rows: usize) -> Result<(), SqlError> {
        let changes = &self.job.settlement.steps[step].changes;
        let runs_per_row: usize = changes
            .iter()
            .map(|change| change.statement.text.len().div_ceil(1024))
            .sum();

        self.change_runs += rows * runs_per_row;
        if self.change_runs > CHANGE_RUNS_MAX {
            let text = format!("with these rows, the steps exceed the limit of {CHANGE_RUNS_MAX} changes");
            return Err(SqlError::rejected(text).with_cause(Cause::TooManyRows));
        }

        Ok(())
    }

    /// Queues a change for each row of its step. `step` and `change` are indexes into the settlement.
    fn queue_change(
        &mut self,
        step: usize,
        change: usize,
        orders: Range<usize>,
        update: Option<&KeyedUpdate>,
    ) -> Result<(), SqlError> {
        let operation = Operation::Change { step, change };
        let change = &self.job.settlement.steps[step].changes[change];

        let mut writes = Vec::new();
        for order in &self.orders[orders] {
            let mut rows = order.rows[step].clone();
            rows.sort_by(|one, other| lock_order(change, one, other));

            for mut row in rows {
                if let Some(payment) = self.job.payment {
                    row.extend(payment);
                }

                writes.push(Write::single(operation, change, Input { order: order.id, row })?);
            }
        }

        let hint = self.sender.connection.dialect().primary_key_hint();
        if self.job.locking.may_combine()
            && let Some(update) = update
            && let Some(combined) = Write::combine(&writes, update, hint)
            && combined.len() < writes.len()
        {
            writes = combined;
        }

        self.sender.queue.extend(writes);
        Ok(())
    }
}

/// Assigns the rows of a step to their orders. The ID must match exactly: a case-insensitive collation may return `A1`
/// for `a1`, and ignoring that row would lose its stock.
fn distribute(rows: Vec<Row>, step: usize, orders: &mut [Order<'_>]) -> Result<(), SqlError> {
    for row in rows {
        let Some(id) = row.get(ORDER_ID).map(Value::to_key) else {
            let text = format!("the query must return a column {ORDER_ID} with the order of each row");
            return Err(SqlError::misconfigured(text));
        };
        let Some(order) = orders.iter_mut().find(|order| order.id.as_str() == id) else {
            let text = format!("the query returned a row with the {ORDER_ID} {id}, which is not among `:orders`");
            return Err(SqlError::rejected(text));
        };

        order.rows[step].push(row);
    }

    Ok(())
}

/// Fails if the verification has found an order. One that still meets `waiting` would close again and again, and a
/// closed one that meets `paid` would be shipped.
fn reject_unsettled(rows: &[Row], job: Job<'_>) -> Result<(), SqlError> {
    let Some(row) = rows.first() else { return Ok(()) };

    let advice = "`set` must change that, or `waiting` matches orders that have ended";
    Err(SqlError::rejected(format!(
        "order {} {}: {advice}",
        row.at(0),
        job.settlement.unsettled_message
    )))
}
