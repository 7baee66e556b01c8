//! Examination of the statements of a file before any of them runs: columns, tables and rights.

use shop_file::{PAYMENT_PARAMETERS, Parameters, PaymentRecord, Row, Settlement, Statement, Value};

use super::examination::Check;
use super::grants::Grants;
use crate::driver::{Cause, SqlError};

impl Check<'_> {
    /// Prepares each statement, so that the server reports columns and tables that do not exist, and missing rights.
    pub(super) async fn examine_statements(&mut self) -> Result<(), SqlError> {
        let (file, orders) = (self.file, &self.file.orders);
        // If the table of orders is wrong, all other statements would repeat that fault, so the examination ends here.
        // A missing right does not end it, so that all missing rights are collected.
        let table_query = Statement::parse(&format!("select 1 from {}", orders.table.text), orders.table.line);
        if let Ok(table_query) = table_query
            && self.prepare("table", &table_query).await?.is_none()
            && self.missing == Grants::default()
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
            if let Ok(statement) = Statement::parse(&text, expression.line) {
                self.prepare(key, &statement).await?;
            }
        }
        self.prepare("id", &file.lock).await?;
        if let Some(trades) = &orders.trades {
            let columns = self.prepare("trades", trades).await?;
            self.require(trades, &columns, &["order_id", "gateway", "trade_no"]);
        }
        self.examine_settlement(&file.close, &[]).await?;
        if let PaymentRecord::Statements(payment) = &file.payment {
            self.examine_settlement(payment, &PAYMENT_PARAMETERS).await?;
        }
        if self.missing != Grants::default() {
            let account = self.connection.account().await?;
            let advice = format!("grant them: {}", self.missing.statements(self.connection.dialect(), &account));
            self.report.fault(None, format!("the user {} lacks rights", account.user), advice);
        }
        Ok(())
    }

    /// Examines the statements that close orders, or record payments with these parameters.
    async fn examine_settlement(&mut self, settlement: &Settlement, parameters: &[&str]) -> Result<(), SqlError> {
        self.prepare("set", &settlement.set.statement).await?;
        for step in &settlement.steps {
            if let Some(late) = step.changes.iter().find(|change| step.is_reordered && !change.must_match) {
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
                None => Some(vec!["order_id".to_owned()]),
            };
            for change in &step.changes {
                let key = change.key();
                self.prepare(key, &change.statement).await?;
                let is_missing = |name: &&str| {
                    let name = name.to_lowercase();
                    !parameters.contains(&name.as_str())
                        && columns.as_ref().is_some_and(|columns| !columns.contains(&name))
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

    /// Prepares a statement, and returns the names of its columns. If the server refuses it, this notes the missing
    /// rights or reports a fault, and returns `None`. `key` is the statement's key in the shop file, for the message.
    async fn prepare(&mut self, key: &str, statement: &Statement) -> Result<Option<Vec<String>>, SqlError> {
        let nulls = Row(statement.parameters().map(|name| (name.to_lowercase(), Value::Null)).collect());
        let query = statement.query(Parameters { orders: &[Value::Null], row: Some(&nulls) });
        let error = match self.connection.describe(&query.map_err(SqlError::missing_parameter)?).await {
            Ok(columns) => return Ok(Some(columns.into_iter().map(|column| column.name).collect())),
            Err(error) => error,
        };

        let advice = match error.cause {
            Cause::Client => return Err(error),
            Cause::TablePrivilege if statement.action().is_some() => {
                self.missing.add(statement, &self.catalog);
                return Ok(None);
            }
            Cause::TablePrivilege | Cause::OtherPrivilege | Cause::DatabaseAccess => "grant this privilege",
            _ => "correct the statement",
        };
        self.report.fault(Some(statement.line), format!("`{key}`: {error}"), advice);
        Ok(None)
    }

    /// Reports each of `names` that is missing among the `columns` of a query. `columns` is `None` if the server has
    /// refused the query, which is reported already.
    fn require(&mut self, query: &Statement, columns: &Option<Vec<String>>, names: &[&str]) {
        let Some(columns) = columns else { return };
        for name in names.iter().filter(|name| !columns.iter().any(|column| column == *name)) {
            let advice = format!("add such a column: select … as {name}");
            self.report.fault(Some(query.line), format!("the query returns no column {name}"), advice);
        }
    }
}
