//! Part of `overdue shop check` that runs `explain` for the queries of the shop file, and reports those that read a
//! whole table.

use connector::{ErrorKind, OrderKey};
use order::OrderId;
use shop_file::{Orders, Query, Statement, Value};
use support::finding::{Code, Finding};
use uuid::Uuid;

use super::examination::Check;
use crate::driver::{Fetch as _, FullRead, SqlError};
use crate::full_reads::{LARGE_TABLE_ROWS, describe, missing_index, table_of};
use crate::orders::Columns;
use crate::search::{KeyQuery, is_created_indexed};

impl Check<'_> {
    /// Reports the queries that read whole tables. For the query that locks orders, that is an error, because it may
    /// lock all of them. The others get a note: they work, but each batch of due orders waits for them.
    pub(super) async fn examine_queries(&mut self, columns: Columns, id: &OrderId) -> Result<(), SqlError> {
        let close = self.file.close.statements();
        let ids: Vec<Value> = columns.id(id).into_iter().collect();
        if let Ok(query) = self.file.lock.for_orders(&ids)
            && let Some(read) = self.full_reads(&query, self.file.lock.line).await?.first()
            && table_of(read, &self.file.lock).is_some()
        {
            let effect = if close.is_some() && self.connection.dialect().locks_scanned_rows() {
                "read and lock"
            } else {
                "read"
            };
            let problem = format!("each close would {effect} all of {}", describe(read, &self.file.lock));
            let advice = "use an indexed column for `id`, such as the primary key";
            self.report
                .error(Code::FullScan, Some(self.file.orders.id.line), problem, advice);
        }

        let steps = close.into_iter().flat_map(|close| &close.steps);
        let rows = steps.filter_map(|step| step.rows.as_ref());
        for statement in self.file.orders.trades.iter().chain(rows) {
            let Ok(query) = statement.for_orders(&ids) else {
                continue;
            };

            for read in self.full_reads(&query, statement.line).await? {
                self.note_full_read(&read, statement);
            }
        }

        Ok(())
    }

    /// Explains a query. MySQL rejects that for a view if the user has only `select`, which must suffice for hooks.
    async fn full_reads(&mut self, query: &Query, line: usize) -> Result<Vec<FullRead>, SqlError> {
        match self.connection.full_reads(query).await {
            Err(error) if error.kind != ErrorKind::Unreachable && !self.file.changes_rows() => {
                let problem = format!("the query may read a whole table, because it cannot be explained: {error}");
                let advice = "as an administrator, verify with `explain` that it uses an index";
                let finding = Finding::new(Code::FullScan, self.file.place(line), problem, advice);

                self.report.not_verified.push(finding);
                Ok(Vec::new())
            }
            reads => reads,
        }
    }

    pub(super) fn note_full_read(&mut self, read: &FullRead, statement: &Statement) {
        let problem = format!("the query reads all of {}", describe(read, statement));
        let advice = match missing_index(read, statement, &self.catalog, self.connection.dialect()) {
            Some(index) => format!("it works, but an index makes closes much faster:\n     {index}"),
            None => "it works, but closes are much faster if its condition can use an index; a partial index serves \
                     only queries that repeat its condition"
                .to_owned(),
        };

        self.report.note(Code::FullScan, Some(statement.line), problem, advice);
    }

    /// Notes a missing index on `number`.
    pub(super) async fn examine_number(&mut self) -> Result<(), SqlError> {
        let Some(number) = KeyQuery::new(self.file, OrderKey::Number) else {
            return Ok(());
        };

        // Text and numeric columns accept the first value, and UUIDs the second.
        let mut query = number.matching(self.connection, &["1"]).await?;
        if query.is_none() {
            query = number.matching(self.connection, &[&Uuid::nil().to_string()]).await?;
        }
        let Some(query) = query else { return Ok(()) };

        let problem = match self.connection.full_reads(&query).await {
            Ok(reads) if reads.is_empty() => return Ok(()),
            Ok(_) => format!("no index serves `number`, so it is searched only below {LARGE_TABLE_ROWS} rows"),
            Err(error) if error.kind == ErrorKind::Unreachable => return Err(error),
            Err(error) => {
                let problem = format!("`number` cannot be searched: {error}");
                let advice = "use a string or an integer, in a table whose queries the user may explain";
                self.report
                    .note(Code::FullScan, Some(number.source.line), problem, advice);
                return Ok(());
            }
        };
        let advice = match number.create_index(&self.catalog, self.connection.dialect()) {
            Some(index) => format!("closes do not need it, but the search for orders does:\n     {index}"),
            None => "use a plain column with an index".to_owned(),
        };

        self.report
            .note(Code::FullScan, Some(number.source.line), problem, advice);
        Ok(())
    }

    /// Notes a missing index on `created`, if some of the newest rows lack that time and so may become orders later.
    pub(super) async fn examine_carts(&mut self, columns: Columns) -> Result<(), SqlError> {
        let Orders { id, table, created, .. } = &self.file.orders;
        let newest = format!(
            "select ({}\n) from {}\n order by {}\n desc limit 200",
            created.text, table.text, id.text
        );
        let creation_times = Query::new(&newest).rows(self.connection).await?;
        let has_carts = creation_times.iter().any(|row| *row.at(0) == Value::Null);

        let schema = self.schema(columns);
        if !has_carts || is_created_indexed(self.connection, schema).await? {
            return Ok(());
        }

        let problem = "no index serves `created`, so carts that become orders are found late";
        let mut advice = "use a plain column with an index".to_owned();
        if let Some(index) = self.index_on_created() {
            advice += &format!(":\n     {index}");
        }

        self.report.note(Code::FullScan, Some(created.line), problem, advice);
        Ok(())
    }

    /// Returns the `create index` for the column in `created`.
    fn index_on_created(&self) -> Option<String> {
        let table = self.file.orders_table()?;
        let column_name = self.file.orders.created.names().last()?.to_lowercase();
        let column = self.catalog.get(table)?.column(&column_name)?;

        Some(self.connection.dialect().create_index(table, column))
    }
}
