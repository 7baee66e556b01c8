//! Trials of `overdue shop check`: the worker's runner closes orders, or marks them as paid, in a transaction that is
//! rolled back.

use connector::{ErrorKind, RowChange, Trial};
use order::OrderId;
use shop_file::{Plan, Row, Settlement};
use shop_types::{MissedPayment, ShopOrder, Trade};
use support::finding::{Code, Finding};

use super::examination::Check;
use super::preview::Preview;
use crate::driver::{Cause, Rollback, SqlError};
use crate::orders::{Columns, GroupState, Schema, excluded, ids_meeting, lock_orders};
use crate::row_limits;
use crate::settle::{Job, LockedRows, Locking, Observer, TRANSACTION_ORDERS_MAX, payment_parameters, run};

/// Orders and statements of a trial. A single group is previewed; several groups run with the batched plan.
#[derive(Clone, Copy)]
struct TrialSpec<'a> {
    columns: Columns,
    groups: &'a [Vec<OrderId>],
    settlement: &'a Settlement,
    payment: Option<&'a Row>,
}

impl Check<'_> {
    /// Tries the close of an order. If the file records payments, it also tries a made-up one, until that succeeds.
    /// Orders that `only` excludes get no payment. Sections with a hook are not tried.
    pub(super) async fn try_order(
        &mut self,
        columns: Columns,
        id: &OrderId,
        order: &ShopOrder,
    ) -> Result<(), SqlError> {
        let file = self.file;
        let groups = [GroupState::order_ids(&order.revision)];
        let spec = |settlement| TrialSpec {
            columns,
            groups: &groups,
            settlement,
            payment: None,
        };

        if let Some(close) = file.close.statements() {
            self.preview(id, order, spec(close)).await?;
        }

        // `only` is evaluated for a hook too, so that its errors are found.
        if !self.report.trials.iter().any(|trial| trial.is_payment)
            && self.meet_only(columns, &groups[0]).await?
            && let Some(settlement) = file.payment.statements()
        {
            let payment = sample_payment(id, order);
            let values = payment_parameters(&payment, self.connection, columns).await?;
            let spec = TrialSpec {
                payment: Some(&values),
                ..spec(settlement)
            };

            self.preview(id, order, spec).await?;
        }

        Ok(())
    }

    /// Returns true if `only` excludes none of these orders. A condition that fails is reported.
    async fn meet_only(&mut self, columns: Columns, ids: &[OrderId]) -> Result<bool, SqlError> {
        let schema = self.schema(columns);

        match excluded(self.connection, schema, ids).await {
            Ok(excluded) => Ok(excluded.is_empty()),
            Err(error) if error.kind == ErrorKind::Unreachable => Err(error),
            Err(error) => {
                let problem = format!("`only` cannot be evaluated: {error}");
                self.report.error(Code::TrialFailed, None, problem, advice(&error));
                Ok(false)
            }
        }
    }

    /// Lists the payment as not verified if `only` has excluded every order of the trials.
    pub(super) fn note_untried_payment(&mut self) {
        let (Some(only), Some(_)) = (self.file.payment_condition(), self.file.payment.statements()) else {
            return;
        };
        if self.report.has_errors() || self.report.trials.iter().any(|trial| trial.is_payment) {
            return;
        }

        self.report.not_verified.push(Finding::new(
            Code::TrialSkipped,
            self.file.place(only.line),
            "`only` excludes these orders, so no payment was tried",
            format!(
                "name an order that meets it: overdue shop check {} ORDER",
                self.file.name
            ),
        ));
    }

    /// Tries to close the orders in one transaction, as a worker would.
    pub(super) async fn try_together(
        &mut self,
        columns: Columns,
        orders: &[(OrderId, ShopOrder)],
    ) -> Result<(), SqlError> {
        let Some(settlement) = self.file.close.statements() else {
            return Ok(());
        };

        let groups: Vec<_> = orders
            .iter()
            .take(TRANSACTION_ORDERS_MAX)
            .map(|(_, order)| GroupState::order_ids(&order.revision))
            .collect();
        if groups.len() < 2 {
            return Ok(());
        }

        let spec = TrialSpec {
            columns,
            groups: &groups,
            settlement,
            payment: None,
        };

        match self.run_and_roll_back(spec).await? {
            Ok(_) => self
                .report
                .verified
                .push("several orders close in one transaction".to_owned()),
            // A worker would divide these orders among several transactions.
            Err(error) if error.cause == Cause::TooManyRows => {}
            Err(error) if matches!(error.kind, ErrorKind::Slow | ErrorKind::Busy) => {
                let finding = Finding::new(
                    Code::TrialSkipped,
                    "closing several orders together",
                    error.to_string(),
                    advice(&error),
                );
                self.report.not_verified.push(finding);
            }
            Err(error) => {
                let problem = format!("each order can be closed, but not all of them: {error}");
                self.report.error(Code::TrialFailed, None, problem, advice(&error));
            }
        }

        Ok(())
    }

    /// Runs a trial, and adds its changed rows or its error to the report.
    async fn preview(&mut self, id: &OrderId, order: &ShopOrder, spec: TrialSpec<'_>) -> Result<(), SqlError> {
        if self.report.has_incomplete_rollback {
            return Ok(());
        }

        let is_payment = spec.payment.is_some();
        match self.run_and_roll_back(spec).await? {
            Ok(changes) => {
                self.report.trials.push(Trial {
                    ids: spec.groups.concat(),
                    order: order.clone(),
                    is_payment,
                    changes,
                });
            }
            Err(error) if error.cause == Cause::FullRead => {
                self.report.error(Code::FullScan, None, &error, advice(&error))
            }
            Err(error) => {
                let action = if is_payment { "recorded as paid" } else { "closed" };
                self.report.error(
                    Code::TrialFailed,
                    None,
                    format!("order {id} cannot be {action}: {error}"),
                    advice(&error),
                );
            }
        }

        Ok(())
    }

    /// Runs a trial, with restarts after conflicts. The inner error is a finding; the outer one ends the check.
    async fn run_and_roll_back(&mut self, spec: TrialSpec<'_>) -> Result<Result<Vec<RowChange>, SqlError>, SqlError> {
        let mut locking = if spec.payment.is_some() {
            Locking::always_wait()
        } else {
            Locking::default()
        };

        loop {
            self.connection.begin().await?;
            let result = match self.attempt(spec, &locking).await {
                Err(error) if error.kind == ErrorKind::Unreachable => return Err(error),
                result => result,
            };

            if self.connection.rollback().await? == Rollback::Incomplete {
                self.report_incomplete_rollback(&spec.groups.concat());
                return Ok(result);
            }

            let restarts = match &result {
                Err(error) => error.blame.is_conflict && locking.restart_after(error, spec.groups.len()),
                Ok(_) => false,
            };
            if !restarts {
                return Ok(result);
            }
        }
    }

    async fn attempt(&mut self, spec: TrialSpec<'_>, locking: &Locking) -> Result<Vec<RowChange>, SqlError> {
        let TrialSpec {
            columns,
            groups,
            settlement,
            payment,
        } = spec;
        let file = self.file;
        let catalog = &self.catalog;

        let mut preview = Preview::new(catalog);
        let (plan, observer): (_, Option<&mut dyn Observer>) = match groups {
            [_] => (Plan::sequential(settlement), Some(&mut preview)),
            _ => (Plan::batched(settlement, catalog), None),
        };

        let locked_rows = &LockedRows::default();
        let job = Job {
            schema: Schema { file, columns },
            settlement,
            plan: &plan,
            catalog,
            payment,
            locking,
            locked_rows,
        };

        lock_orders(self.connection, file, &columns.padded_ids(&groups.concat())).await?;
        let settled_count = run(self.connection, job, groups, observer).await?;
        self.connection.run_deferred().await?;

        let rows = preview.rows;
        self.coverage.merge(preview.coverage);
        for (read, statement) in preview.full_reads {
            self.note_full_read(&read, &statement);
        }

        if payment.is_none() {
            // Slow statements leave the last groups open.
            self.examine_closed(columns, &groups[..settled_count].concat()).await?;
        }

        rows.compare(self.connection, &self.catalog).await
    }

    /// Reports a `cancelled` that misses the orders which the trial has just closed.
    async fn examine_closed(&mut self, columns: Columns, ids: &[OrderId]) -> Result<(), SqlError> {
        let schema = self.schema(columns);
        let Some(cancelled) = &schema.file.orders.cancelled else {
            return Ok(());
        };

        if ids_meeting(self.connection, schema, cancelled, ids).await?.len() < ids.len() {
            let problem = "an order does not meet `cancelled` after its close";
            self.report.error(
                Code::CancelledConditionUnmet,
                Some(cancelled.line),
                problem,
                "include the status that `close.set` writes",
            );
        }
        Ok(())
    }

    fn report_incomplete_rollback(&mut self, ids: &[OrderId]) {
        let ids = ids.iter().map(OrderId::as_str).collect::<Vec<_>>().join(", ");
        let problem = format!(
            "the rollback was incomplete: the trial of order {ids} has changed a table without transactions, \
             probably through a trigger or stored function"
        );
        let advice = "as an administrator, find that table, undo the change, and give it a transactional engine";

        self.report.has_incomplete_rollback = true;
        self.report.error(Code::RollbackIncomplete, None, problem, advice);
    }
}

/// Returns a made-up payment of an order, with its first trade if it has one.
fn sample_payment(id: &OrderId, order: &ShopOrder) -> MissedPayment {
    let trade = order.trades().next().cloned().unwrap_or_else(|| Trade {
        gateway: "test".to_owned(),
        trade_no: "TEST".to_owned(),
    });

    MissedPayment {
        id: id.clone(),
        trade,
        transaction_id: "TEST".to_owned(),
        paid_at: None,
        amount_minor: order.amount.minor,
    }
}

/// Returns the fix for an error of a trial.
pub(crate) fn advice(error: &SqlError) -> &'static str {
    match (error.kind, error.cause) {
        (ErrorKind::Slow | ErrorKind::Busy, _) => {
            "another transaction has locked the row, perhaps that of a customer: run the check again"
        }
        (_, Cause::NoMatch) => {
            "correct that row or the statement; if no row needs to match, as for unlimited stock, use `may_change`"
        }
        (_, Cause::TooManyRows) => row_limits::ADVICE,
        (_, Cause::FullRead) => "return the primary keys of these rows in `rows`, and change the rows by primary key",
        (_, Cause::TablePrivilege | Cause::OtherPrivilege | Cause::RowSecurity) => {
            "grant this privilege, which a trigger or default may need"
        }
        _ => "correct the statement in the shop file, or the data of this order",
    }
}
