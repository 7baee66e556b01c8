//! Examination of the statements of a file before any of them runs: columns, tables and rights.

use sqlx::{AssertSqlSafe, Column as _, Executor as _, SqlSafeStr as _, Statement as _};

use super::examination::Check;
use super::grants::Grants;
use crate::connection::ShopError;
use crate::file::{PAYMENT_PARAMETERS, PaymentRecord, Settlement};
use crate::statement::{Query, Statement};
use crate::value::Value;

impl Check<'_> {
    /// Prepares each statement, so that the server reports columns and tables that do not exist, and missing rights.
    pub(super) async fn examine_statements(&mut self) -> Result<(), ShopError> {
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
            let row = Query::new("select current_user(), database()").row(self.connection).await?;
            let (user, database) = (row.at(0).to_string(), row.at(1).to_string());
            let advice = format!("grant them: {}", self.missing.statements(&database, &user));
            self.report.fault(None, format!("the user {user} lacks rights"), advice);
        }
        Ok(())
    }

    /// Examines the statements that close orders, or record payments with these parameters.
    async fn examine_settlement(&mut self, settlement: &Settlement, parameters: &[&str]) -> Result<(), ShopError> {
        self.prepare("set", &settlement.set.statement).await?;
        for step in &settlement.steps {
            let columns = match &step.rows {
                Some(rows) => {
                    let columns = self.prepare("rows", rows).await?;
                    self.require(rows, &columns, &["order_id"]);
                    columns
                }
                None => Some(vec!["order_id".to_owned()]),
            };
            for change in &step.changes {
                let key = if change.must_match { "must_change" } else { "may_change" };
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
    async fn prepare(&mut self, key: &str, statement: &Statement) -> Result<Option<Vec<String>>, ShopError> {
        let nulls = [Value::Null];
        let Ok(query) = statement.query(|_| Some(&nulls[..])) else { return Ok(None) };
        let error = match self.connection.prepare(AssertSqlSafe(query.sql).into_sql_str()).await {
            Ok(prepared) => {
                return Ok(Some(prepared.columns().iter().map(|column| column.name().to_lowercase()).collect()));
            }
            Err(error) => ShopError::from(error),
        };
        if error.is_missing_right() {
            self.missing.add(statement);
        } else if error.code.is_some() {
            self.report.fault(Some(statement.line), format!("`{key}`: {error}"), "correct the statement");
        } else {
            return Err(error);
        }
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
