//! Examination of the statements of a file before any of them runs: columns, tables and rights.

use shop_file::{ORDER_ID, PAYMENT_PARAMETERS, Parameters, PaymentRecord, Row, Settlement, Statement, Value};
use time::OffsetDateTime;

use super::examination::Check;
use crate::driver::{Cause, SqlError};
use crate::orders::Columns;
use crate::settle::local_time;

impl Check<'_> {
    /// Prepares each statement, so that the server reports columns and tables that do not exist, and missing rights.
    pub(super) async fn examine_statements(&mut self) -> Result<(), SqlError> {
        let (file, orders) = (self.file, &self.file.orders);
        // If the table of orders is wrong, all other statements would repeat that fault, so the examination ends here.
        // A missing right does not end it, so that all missing rights are collected.
        let table_query = Statement::parse(
            &format!("select 1 from {}", orders.table.text),
            orders.table.line,
            file.syntax,
        );
        if let Ok(table_query) = table_query
            && self.prepare("table", &table_query).await?.is_none()
            && self.denial.is_none()
        {
            return Ok(());
        }
        let expressions = [
            ("id", &orders.id),
            ("waiting", &orders.waiting),
            ("paid", &orders.paid),
            ("created", &orders.created),
            ("minutes", &orders.minutes),
            ("amount_minor", &orders.amount_minor),
            ("currency", &orders.currency),
        ];
        let optional = orders.paid_with.iter().map(|expression| ("paid_with", expression));
        for (key, expression) in expressions.into_iter().chain(optional) {
            let text = format!("select ({}\n) from {}", expression.text, orders.table.text);
            if let Ok(statement) = Statement::parse(&text, expression.line, file.syntax) {
                self.prepare(key, &statement).await?;
            }
        }
        self.prepare("id", &file.lock).await?;
        if let Some(trades) = &orders.trades {
            let columns = self.prepare("trades", trades).await?;
            self.require(trades, &columns, &["order_id", "gateway", "trade_no"]);
        }

        let order = self.sample_order().await;
        self.examine_settlement(&file.close, &order, &Row(Vec::new())).await?;
        if let PaymentRecord::Statements(payment) = &file.payment {
            let parameters = self.sample_payment(&order).await?;
            self.examine_settlement(payment, &order, &parameters).await?;
        }
        if let Some(denial) = &self.denial {
            let account = self.connection.account().await?;
            let advice = format!("grant them: {}", self.missing.statements(self.connection).await?);
            self.report.fault(
                None,
                format!("the user {} lacks rights: {denial}", account.user),
                advice,
            );
        }
        Ok(())
    }

    /// Returns the parameter of a step without `rows`. A mistake in the ID is reported elsewhere.
    async fn sample_order(&mut self) -> Row {
        let is_numeric = Columns::read(self.connection, self.file)
            .await
            .is_ok_and(Columns::has_numeric_ids);
        Row(vec![(
            ORDER_ID.to_owned(),
            if is_numeric { Value::Int(1) } else { Value::Null },
        )])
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

        Ok(Row(PAYMENT_PARAMETERS
            .map(|name| (name.to_owned(), sample(name)))
            .to_vec()))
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
            if let Some(late) = step
                .changes
                .iter()
                .find(|change| step.is_reordered && !change.must_match)
            {
                let problem = "`may_change` is written before `must_change`, but runs after it";
                let advice = "move it below `must_change`; or, if it has to run first, into a separate step above";
                self.report.note(Some(late.statement.line), problem, advice);
            }

            let columns = match &step.rows {
                Some(rows) => {
                    let columns = self.prepare("rows", rows).await?;
                    self.require(rows, &columns, &["order_id"]);
                    columns
                }
                None => Some(order.clone()),
            };
            let samples = columns.map(|columns| Row([columns.0, parameters.0.clone()].concat()));

            for change in &step.changes {
                let key = change.key();
                self.prepare_with(key, &change.statement, samples.as_ref()).await?;
                let is_missing = |name: &&str| {
                    samples
                        .as_ref()
                        .is_some_and(|row| row.get(&name.to_lowercase()).is_none())
                };
                if let Some(name) = change.statement.parameters().find(is_missing) {
                    let problem = format!("`{key}` uses `:{name}`, but `rows` returns no column of that name");
                    let advice = format!("add it to `rows`: select … as {name}");
                    self.report.fault(Some(change.statement.line), problem, advice);
                }
            }
        }
        Ok(())
    }

    /// Prepares a statement, and returns its columns with nulls. If the server refuses it, this notes the missing
    /// rights or reports a fault, and returns `None`. `key` is the statement's key in the shop file, for the message.
    async fn prepare(&mut self, key: &str, statement: &Statement) -> Result<Option<Row>, SqlError> {
        self.prepare_with(key, statement, Some(&Row(Vec::new()))).await
    }

    /// Does the same with parameters of the types in `samples`, which is `None` if they are unknown.
    async fn prepare_with(
        &mut self,
        key: &str,
        statement: &Statement,
        samples: Option<&Row>,
    ) -> Result<Option<Row>, SqlError> {
        let mut values = samples.cloned().unwrap_or(Row(Vec::new()));
        values
            .0
            .extend(statement.parameters().map(|name| (name.to_lowercase(), Value::Null)));

        let query = statement.query(Parameters {
            orders: &[Value::Null],
            row: Some(&values),
        });
        let error = match self
            .connection
            .describe(&query.map_err(SqlError::missing_parameter)?)
            .await
        {
            Ok(columns) => {
                return Ok(Some(Row(columns
                    .into_iter()
                    .map(|column| (column.name, column.null))
                    .collect())));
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
                self.report.fault(None, error, format!("alter role {user} bypassrls;"));
                return Ok(None);
            }
            _ => "correct the statement",
        };
        self.report
            .fault(Some(statement.line), format!("`{key}`: {error}"), advice);
        Ok(None)
    }

    /// Reports each of `names` that is missing among the `columns` of a query. `columns` is `None` if the server has
    /// refused the query, which is reported already.
    fn require(&mut self, query: &Statement, columns: &Option<Row>, names: &[&str]) {
        let Some(columns) = columns else { return };
        for name in names.iter().filter(|name| columns.get(name).is_none()) {
            let advice = format!("add such a column: select … as {name}");
            self.report
                .fault(Some(query.line), format!("the query returns no column {name}"), advice);
        }
    }
}
