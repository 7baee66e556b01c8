//! First half of `overdue shop compare`: finds the rows that the shop file's close would change. It closes the orders
//! as a worker does, reads the differences from the baseline, and rolls back.

use std::collections::BTreeSet;

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Action, Catalog, Plan, Reason, ShopFile, TableName};
use support::finding::{Code, Finding};

use super::baseline::Baseline;
use super::delta::Changes;
use super::orders::require_waiting;
use super::scope::Scope;
use super::stop::Stop;
use crate::check::{Coverage, Preview, advice};
use crate::driver::{Connection, Rollback, SqlError, TableStatus};
use crate::orders::{Schema, lock_orders, read};
use crate::settle::{Job, LockedRows, Locking, run};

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
        return Err(Stop::Failed(vec![Finding::new(
            Code::RollbackIncomplete,
            "the rollback",
            problem,
            advice,
        )]));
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
        .map_err(stop_for)?;

    let orders = read(connection, schema, &ids).await?.orders();
    for id in &ids {
        require_waiting(id, orders.get(id))?;
    }

    let settlement = &schema.file.close;
    let job = Job {
        schema,
        settlement,
        plan: &Plan::sequential(settlement),
        catalog,
        payment: None,
        locking: &Locking::always_wait(),
        locked_rows: &LockedRows::default(),
    };

    let mut preview = Preview::new(catalog);
    for group in groups.chunks(1) {
        run(connection, job, group, Some(&mut preview))
            .await
            .map_err(stop_for)?;
    }

    connection.run_deferred().await.map_err(stop_for)?;
    Ok(preview.coverage)
}

fn stop_for(error: SqlError) -> Stop {
    match error.kind {
        ErrorKind::Unreachable => Stop::Error(error),
        ErrorKind::Slow | ErrorKind::Busy => Stop::not_verified(
            format!("another transaction interfered: {error}"),
            "run the comparison again",
        ),
        _ => Stop::Failed(vec![Finding::new(
            Code::TrialFailed,
            "the file cannot close the orders",
            &error.text,
            advice(&error),
        )]),
    }
}

/// Returns the tables that the close may change, and the ones that are skipped because of their size.
fn tables_to_search(scope: &Scope, file: &ShopFile, catalog: &Catalog) -> (Vec<TableStatus>, Vec<TableName>) {
    let targets: BTreeSet<_> = file
        .close
        .changes()
        .flat_map(|change| change.statement.possibly_changed_tables(catalog))
        .filter_map(|name| scope.find(&name))
        .map(|table| &table.name)
        .collect();

    let Some(mut budget) = side_effect_budget(file, catalog) else {
        let searched = targets.into_iter().map(|name| scope.tables[name].clone()).collect();
        return (searched, Vec::new());
    };

    let mut by_size: Vec<_> = scope.tables.values().filter(|table| table.has_snapshots).collect();
    by_size.sort_by_key(|table| table.rows);

    let mut searched = Vec::new();
    let mut skipped = Vec::new();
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

/// Returns how many rows to search in tables that the close does not name, or `None` if it cannot affect them.
fn side_effect_budget(file: &ShopFile, catalog: &Catalog) -> Option<u64> {
    // A deletion may cascade to any table.
    let may_delete = file
        .close
        .changes()
        .any(|change| !matches!(change.statement.action(), Some(Action::Update | Action::Insert)));
    if may_delete {
        return Some(u64::MAX);
    }

    // The planner has already checked for triggers, views and stored functions.
    match Plan::batched(&file.close, catalog).batching_blocker()? {
        Reason::Form | Reason::Conflict(..) => None,
        Reason::HiddenTriggers(_) => Some(SPECULATIVE_ROWS_MAX),
        _ => Some(u64::MAX),
    }
}
