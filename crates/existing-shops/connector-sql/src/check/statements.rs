//! Validates the statements of a shop file before any of them runs: their columns, tables and privileges.

use std::collections::BTreeSet;

use shop_file::{Change, ORDER_ID, PAYMENT_PARAMETERS, Parameters, Row, Settlement, Statement, Step, Value};
use support::finding::Code;
use time::OffsetDateTime;

use super::examination::Check;
use crate::driver::{Cause, SqlError};
use crate::orders::Columns;
use crate::settle::local_time;

impl Check<'_> {
    /// Prepares each statement, so that the server reports missing columns, tables and privileges.
    pub(super) async fn examine_statements(&mut self) -> Result<(), SqlError> {
        let file = self.file;

        // If the table of orders is wrong, all other statements would repeat that error.
        if self.is_orders_table_invalid().await? {
            return Ok(());
        }

        self.examine_orders_section().await?;

        let order = self.sample_order().await;
        if let Some(close) = file.close.statements() {
            self.examine_settlement(close, &order, &Row::default()).await?;
        }
        if let Some(only) = file.payment_condition() {
            self.examine_expression("only", only).await?;
        }
        if let Some(payment) = file.payment.statements() {
            let parameters = self.sample_payment(&order).await?;
            self.examine_settlement(payment, &order, &parameters).await?;
        }

        self.report_missing_privileges().await
    }

    /// Validates `table`. A missing privilege does not count as invalid, so that all missing privileges are collected.
    async fn is_orders_table_invalid(&mut self) -> Result<bool, SqlError> {
        let table = &self.file.orders.table;
        let sql = format!("select 1 from {}", table.text);
        let Ok(query) = Statement::parse(&sql, table.line, self.file.syntax) else {
            return Ok(false);
        };

        let columns = self.prepare("table", &query).await?;
        Ok(columns.is_none() && self.denial.is_none())
    }

    async fn examine_orders_section(&mut self) -> Result<(), SqlError> {
        let file = self.file;
        let orders = &file.orders;
        let amount = orders.amount.as_ref();

        for (key, expression) in [
            ("id", Some(&orders.id)),
            ("waiting", Some(&orders.waiting)),
            ("paid", Some(&orders.paid)),
            ("created", Some(&orders.created)),
            (orders.due.key(), Some(orders.due.expression())),
            ("amount_minor", amount.map(|amount| &amount.minor)),
            ("currency", amount.map(|amount| &amount.currency)),
            ("number", orders.number.as_ref()),
            ("cancelled", orders.cancelled.as_ref()),
            ("paid_with", orders.paid_with.as_ref()),
        ] {
            if let Some(expression) = expression {
                self.examine_expression(key, expression).await?;
            }
        }

        self.prepare("id", &file.lock).await?;
        if let Some(trades) = &orders.trades {
            let columns = self.prepare("trades", trades).await?;
            self.require_columns(trades, &columns, &["order_id", "gateway", "trade_no"]);
        }

        Ok(())
    }

    /// Validates an expression over the columns of the table of orders.
    async fn examine_expression(&mut self, key: &str, expression: &Statement) -> Result<(), SqlError> {
        let text = format!("select ({}\n) from {}", expression.text, self.file.orders.table.text);
        if let Ok(statement) = Statement::parse(&text, expression.line, self.file.syntax) {
            self.prepare(key, &statement).await?;
        }

        Ok(())
    }

    async fn report_missing_privileges(&mut self) -> Result<(), SqlError> {
        let Some(denial) = &self.denial else { return Ok(()) };

        let account = self.connection.account().await?;
        let problem = format!("the user {} lacks privileges: {denial}", account.user);
        let advice = format!("grant them: {}", self.missing.statements(self.connection).await?);

        self.report.error(Code::PrivilegeMissing, None, problem, advice);
        Ok(())
    }

    /// Returns the parameter of a step without `rows`. An invalid ID column is reported elsewhere.
    async fn sample_order(&mut self) -> Row {
        let is_numeric = Columns::read(self.connection, self.file)
            .await
            .is_ok_and(Columns::has_numeric_ids);
        let id = if is_numeric { Value::Int(1) } else { Value::Null };

        Row(vec![(ORDER_ID.into(), id)])
    }

    /// Returns parameters that have the types of a payment's.
    async fn sample_payment(&mut self, order: &Row) -> Result<Row, SqlError> {
        let now = local_time(OffsetDateTime::now_utc(), self.connection).await?;
        let sample = |name| match name {
            ORDER_ID => order.at(0).clone(),
            "paid_at" => now.clone(),
            "amount_minor" => Value::Int(1),
            _ => Value::Null,
        };

        let parameters = PAYMENT_PARAMETERS.map(|name| (name.into(), sample(name)));
        Ok(Row(parameters.to_vec()))
    }

    /// Examines the statements that close orders, or record payments with these parameters.
    async fn examine_settlement(
        &mut self,
        settlement: &Settlement,
        order: &Row,
        parameters: &Row,
    ) -> Result<(), SqlError> {
        self.prepare_with("set", &settlement.set.statement, Some(parameters))
            .await?;

        for step in &settlement.steps {
            self.note_reordered_changes(step);

            let mut samples = match &step.rows {
                Some(rows) => {
                    let columns = self.prepare("rows", rows).await?;
                    self.require_columns(rows, &columns, &["order_id"]);
                    columns
                }
                None => Some(order.clone()),
            };
            if let Some(samples) = &mut samples {
                samples.extend(parameters);
            }

            for change in &step.changes {
                self.examine_change(change, samples.as_ref()).await?;
            }
        }

        Ok(())
    }

    fn note_reordered_changes(&mut self, step: &Step) {
        if step.is_reordered
            && let Some(optional) = step.changes.iter().find(|change| !change.must_match)
        {
            let problem = "`may_change` is written before `must_change`, but runs after it";
            let advice = "move it below `must_change`; or, if it has to run first, into a separate step above";
            self.report
                .note(Code::StatementReordered, Some(optional.statement.line), problem, advice);
        }
    }

    /// Validates a change, and checks that `samples` has a column for each of its parameters.
    async fn examine_change(&mut self, change: &Change, samples: Option<&Row>) -> Result<(), SqlError> {
        let key = change.key();
        self.prepare_with(key, &change.statement, samples).await?;

        let Some(samples) = samples else { return Ok(()) };
        let is_missing = |name: &&str| samples.get(&name.to_lowercase()).is_none();
        if let Some(name) = change.statement.parameters().find(is_missing) {
            let problem = format!("`{key}` uses `:{name}`, but `rows` returns no column of that name");
            let known: BTreeSet<_> = samples.0.iter().map(|(name, _)| format!(":{name}")).collect();
            let known = Vec::from_iter(known).join(", ");
            let advice = format!("use one of {known}, or add it to `rows`: select … as {name}");
            self.report
                .error(Code::ColumnMissing, Some(change.statement.line), problem, advice);
        }

        Ok(())
    }

    /// Prepares a statement, and returns its columns with nulls. If the server rejects it, this records the missing
    /// privileges or the error, and returns `None`. `key` is the statement's key in the shop file, for the message.
    async fn prepare(&mut self, key: &str, statement: &Statement) -> Result<Option<Row>, SqlError> {
        self.prepare_with(key, statement, Some(&Row::default())).await
    }

    /// Like [`Self::prepare`], with parameters of the types in `samples`, which is `None` if they are unknown.
    async fn prepare_with(
        &mut self,
        key: &str,
        statement: &Statement,
        samples: Option<&Row>,
    ) -> Result<Option<Row>, SqlError> {
        // A parameter without a sample is null. `Row::get` returns the first match, so the samples take precedence.
        let mut values = samples.cloned().unwrap_or_default();
        for name in statement.parameters() {
            values.push(name.to_lowercase().into(), Value::Null);
        }

        let parameters = Parameters {
            orders: &[Value::Null],
            row: Some(&values),
        };
        let query = statement.query(parameters).map_err(SqlError::missing_parameter)?;

        let error = match self.connection.describe(&query).await {
            Ok(columns) => {
                let nulls = columns.into_iter().map(|column| (column.name.into(), column.null));
                return Ok(Some(Row(nulls.collect())));
            }
            Err(error) => error,
        };

        let advice = match error.cause {
            Cause::Client => return Err(error),
            Cause::TablePrivilege if statement.action().is_some() => {
                self.denial.get_or_insert(error.text);
                self.missing.add(statement, &self.catalog);
                return Ok(None);
            }
            Cause::TablePrivilege | Cause::OtherPrivilege | Cause::DatabaseAccess => "grant this privilege",
            // The types are known once `rows` works. Until then, the statement's privileges cannot be tested either.
            Cause::AmbiguousType if samples.is_none() => {
                if self.denial.is_some() {
                    self.missing.add(statement, &self.catalog);
                }

                return Ok(None);
            }
            Cause::RowSecurity => {
                let user = self.file.syntax.quoted(&self.connection.account().await?.user);
                self.report
                    .error(Code::RowsHidden, None, error, format!("alter role {user} bypassrls;"));
                return Ok(None);
            }
            Cause::UnknownColumn => {
                "look up the column's name in the shop's database, and correct it in the shop file. In PostgreSQL, a \
                 name with capitals needs double quotes, as in id = '\"orderId\"'"
            }
            _ => "the shop's database rejects this SQL: correct it in the shop file",
        };

        self.report.error(
            Code::StatementInvalid,
            Some(statement.line),
            format!("`{key}`: {error}"),
            advice,
        );
        Ok(None)
    }

    /// Reports each of `names` that is missing among the `columns` of a query. `columns` is `None` if the server has
    /// rejected the query, which is reported already.
    fn require_columns(&mut self, query: &Statement, columns: &Option<Row>, names: &[&str]) {
        let Some(columns) = columns else { return };
        for name in names.iter().filter(|name| columns.get(name).is_none()) {
            let advice = format!("add such a column: select … as {name}");
            self.report.error(
                Code::ColumnMissing,
                Some(query.line),
                format!("the query returns no column {name}"),
                advice,
            );
        }
    }
}
