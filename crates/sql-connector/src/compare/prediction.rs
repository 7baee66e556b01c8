//! Closes the orders with the worker's runner, reads the changes, and rolls back.

use std::collections::BTreeSet;

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Action, Catalog, Plan, Reason, ShopFile, Stage, TableName};
use support::finding::Finding;

use super::baseline::Baseline;
use super::delta::Changes;
use super::orders::waiting;
use super::scope::Scope;
use super::stop::Stop;
use crate::check::{Coverage, Preview, advice};
use crate::driver::{Connection, Rollback, SqlError, TableStatus};
use crate::orders::{Schema, lock_orders, read};
use crate::settle::{HeldRows, Job, Locking, run};

/// Number of rows that are searched for the effects of triggers which may not exist. The orders stay locked meanwhile.
const SPECULATIVE_ROWS_MAX: u64 = 200_000;

/// Effects of the file's close.
pub(super) struct Prediction {
    pub(super) changes: Changes,
    pub(super) coverage: Coverage,
    /// Large tables that were not searched, although a hidden trigger may have changed them.
    pub(super) unsearched: Vec<TableName>,
}

pub(super) async fn predict(
    connection: &mut Connection,
    baseline: &mut Baseline,
    scope: &Scope,
    schema: Schema<'_>,
    catalog: &Catalog,
    groups: &[Vec<OrderId>],
) -> Result<Prediction, Stop> {
    let (tables, unsearched) = tables_to_search(scope, schema.file, catalog);

    connection.begin_snapshot().await?;
    let trial = async {
        let coverage = close(connection, schema, catalog, groups).await?;
        Ok(Prediction {
            changes: baseline.changes(connection, &tables).await?,
            coverage,
            unsearched,
        })
    };
    let prediction = trial.await;

    if connection.rollback().await? == Rollback::Incomplete {
        let problem = "was incomplete: a trigger or stored function has changed a table without transactions";
        let advice = "find that table, undo the change, and give it a transactional engine";
        return Err(Stop::Failed(vec![Finding::new("the rollback", problem, advice)]));
    }
    prediction
}

async fn close(
    connection: &mut Connection,
    schema: Schema<'_>,
    catalog: &Catalog,
    groups: &[Vec<OrderId>],
) -> Result<Coverage, Stop> {
    let ids = groups.concat();
    lock_orders(connection, schema.file, &schema.columns.padded_ids(&ids))
        .await
        .map_err(stop)?;

    let orders = read(connection, schema, &ids).await?.orders();
    for id in &ids {
        waiting(id, orders.get(id))?;
    }

    let settlement = &schema.file.close;
    let (plan, locking, held_rows) = (&Plan::sequential(settlement), &Locking::in_turn(), &HeldRows::default());
    let job = Job {
        schema,
        settlement,
        plan,
        catalog,
        payment: None,
        locking,
        held_rows,
    };

    let mut preview = Preview::new(catalog);
    for group in groups.chunks(1) {
        run(connection, job, group, Some(&mut preview)).await.map_err(stop)?;
    }

    connection.run_deferred().await.map_err(stop)?;
    Ok(preview.coverage)
}

fn stop(error: SqlError) -> Stop {
    match error.kind {
        ErrorKind::Unreachable => Stop::Error(error),
        ErrorKind::Slow | ErrorKind::Busy => Stop::not_verified(
            format!("another transaction interfered: {error}"),
            "run the comparison again",
        ),
        _ => Stop::Failed(vec![Finding::new(
            "the file cannot close the orders",
            &error.text,
            advice(&error),
        )]),
    }
}

/// Returns the tables in which the close may show, and the ones that are skipped because of their size.
fn tables_to_search(scope: &Scope, file: &ShopFile, catalog: &Catalog) -> (Vec<TableStatus>, Vec<TableName>) {
    let changes = file
        .close
        .steps
        .iter()
        .flat_map(|step| &step.changes)
        .chain([&file.close.set]);
    let statements: Vec<_> = changes.map(|change| &change.statement).collect();
    let targets = statements
        .iter()
        .flat_map(|statement| statement.possibly_changed_tables(catalog));
    let targets: BTreeSet<_> = targets.filter_map(|name| Some(&scope.find(&name)?.name)).collect();

    // A deletion may cascade to tables that the file does not mention.
    let deletes = statements
        .iter()
        .any(|statement| !matches!(statement.action(), Some(Action::Update | Action::Insert)));
    let mut budget = match &Plan::batched(&file.close, catalog).stages[..] {
        _ if deletes => u64::MAX,
        [
            Stage::PerOrder {
                reason: Reason::HiddenTriggers(_),
                ..
            },
        ] => SPECULATIVE_ROWS_MAX,
        [Stage::PerOrder { reason, .. }] if !matches!(reason, Reason::Form | Reason::Conflict(..)) => u64::MAX,
        _ => {
            return (
                targets.into_iter().map(|name| scope.tables[name].clone()).collect(),
                Vec::new(),
            );
        }
    };

    let mut by_size: Vec<_> = scope.tables.values().filter(|table| table.has_snapshots).collect();
    by_size.sort_by_key(|table| table.rows);

    let (mut searched, mut skipped) = (Vec::new(), Vec::new());
    for table in by_size {
        if targets.contains(&table.name) {
            searched.push(table.clone());
        } else if table.rows <= budget {
            budget -= table.rows;
            searched.push(table.clone());
        } else {
            skipped.push(table.name.clone());
        }
    }
    (searched, skipped)
}
