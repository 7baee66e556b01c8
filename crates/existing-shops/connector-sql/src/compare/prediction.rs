//! First half of `overdue shop compare`: finds the rows that the shop file would change. It closes or pays the orders
//! as a worker does, reads the differences from the baseline, and rolls back.

use std::collections::BTreeSet;

use connector::{CompareSubject, ErrorKind};
use order::OrderId;
use shop_file::{Action, Catalog, Plan, Reason, Settlement, TableName};
use shop_types::MissedPayment;
use support::finding::{Code, Finding};

use super::baseline::Baseline;
use super::delta::Changes;
use super::orders::require_waiting;
use super::scope::Scope;
use super::stop::Stop;
use super::unknowns::Unknowns;
use crate::check::{Coverage, Preview, advice};
use crate::driver::{Connection, Rollback, SqlError, TableStatus};
use crate::orders::{Schema, lock_orders, read};
use crate::settle::{Job, LockedRows, Locking, payment_parameters, run};

/// Number of rows that are searched for the effects of triggers which may not exist. The orders stay locked meanwhile.
const SPECULATIVE_ROWS_MAX: u64 = 200_000;

/// Effects of the file's close or payment.
pub(super) struct Prediction {
    pub(super) orders: Vec<OrderId>,
    pub(super) changes: Changes,
    pub(super) unknowns: Unknowns,
    /// Statements that these orders did not need.
    pub(super) gaps: Vec<Finding>,
    /// Large tables that were not searched, although a hidden trigger may have changed them.
    pub(super) unsearched: Vec<TableName>,
}

/// Runner of trials against one baseline.
pub(super) struct Predictor<'a> {
    pub(super) connection: &'a mut Connection,
    pub(super) baseline: &'a mut Baseline,
    pub(super) scope: &'a Scope,
    pub(super) schema: Schema<'a>,
    pub(super) catalog: &'a Catalog,
}

impl Predictor<'_> {
    /// Runs a settlement for these groups of orders, and rolls it back.
    pub(super) async fn predict(
        &mut self,
        settlement: &Settlement,
        groups: &[Vec<OrderId>],
        payment: Option<&MissedPayment>,
    ) -> Result<Prediction, Stop> {
        let subject = payment.map_or(CompareSubject::Close, |_| CompareSubject::Payment);
        let (tables, unsearched) = tables_to_search(self.scope, settlement, self.catalog);

        self.connection.begin_snapshot().await?;
        let trial = async {
            let coverage = self
                .settle(settlement, groups, payment)
                .await
                .map_err(|stop| match stop {
                    Stop::Error(error) => stop_for(error, subject),
                    stop => stop,
                })?;

            Ok(Prediction {
                orders: groups.concat(),
                changes: self.baseline.changes(self.connection, &tables).await?,
                unknowns: Unknowns::default(),
                gaps: coverage.gaps(self.schema.file, settlement, subject.command()),
                unsearched,
            })
        };
        let prediction = trial.await;

        if self.connection.rollback().await? == Rollback::Incomplete {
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

    async fn settle(
        &mut self,
        settlement: &Settlement,
        groups: &[Vec<OrderId>],
        payment: Option<&MissedPayment>,
    ) -> Result<Coverage, Stop> {
        let Self { schema, catalog, .. } = *self;
        let connection = &mut *self.connection;

        let ids = groups.concat();
        lock_orders(connection, schema.file, &schema.columns.padded_ids(&ids)).await?;

        let orders = read(connection, schema, &ids).await?.orders();
        for id in &ids {
            require_waiting(id, orders.get(id))?;
        }

        let parameters = match payment {
            Some(payment) => Some(payment_parameters(payment, connection, schema.columns).await?),
            None => None,
        };
        let job = Job {
            schema,
            settlement,
            plan: &Plan::sequential(settlement),
            catalog,
            payment: parameters.as_ref(),
            locking: &Locking::always_wait(),
            locked_rows: &LockedRows::default(),
        };

        let mut preview = Preview::new(catalog);
        for group in groups.chunks(1) {
            run(connection, job, group, Some(&mut preview)).await?;
        }

        connection.run_deferred().await?;
        Ok(preview.coverage)
    }
}

fn stop_for(error: SqlError, subject: CompareSubject) -> Stop {
    let failure = match subject {
        CompareSubject::Close => "the file cannot close the orders",
        CompareSubject::Payment => "the file cannot record the payment",
    };

    match error.kind {
        ErrorKind::Unreachable => Stop::Error(error),
        ErrorKind::Slow | ErrorKind::Busy => Stop::not_verified(
            format!("another transaction interfered: {error}"),
            "run the comparison again",
        ),
        _ => Stop::Failed(vec![Finding::new(
            Code::TrialFailed,
            failure,
            &error.text,
            advice(&error),
        )]),
    }
}

/// Returns the tables that a settlement may change, and the ones that are skipped because of their size.
fn tables_to_search(scope: &Scope, settlement: &Settlement, catalog: &Catalog) -> (Vec<TableStatus>, Vec<TableName>) {
    let targets: BTreeSet<_> = settlement
        .changes()
        .flat_map(|change| change.statement.possibly_changed_tables(catalog))
        .filter_map(|name| scope.find(&name))
        .map(|table| &table.name)
        .collect();

    let Some(mut budget) = side_effect_budget(settlement, catalog) else {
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

/// Returns how many rows to search in tables that the SQL does not name, or `None` if it cannot affect them.
fn side_effect_budget(settlement: &Settlement, catalog: &Catalog) -> Option<u64> {
    // A deletion may cascade to any table.
    let may_delete = settlement
        .changes()
        .any(|change| !matches!(change.statement.action(), Some(Action::Update | Action::Insert)));
    if may_delete {
        return Some(u64::MAX);
    }

    // The planner has already checked for triggers, views and stored functions.
    match Plan::batched(settlement, catalog).batching_blocker()? {
        Reason::Form | Reason::Conflict(..) => None,
        Reason::HiddenTriggers(_) => Some(SPECULATIVE_ROWS_MAX),
        _ => Some(u64::MAX),
    }
}
