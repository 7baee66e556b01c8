//! Queries that read a whole table.

use order::OrderId;
use sqlx::mysql::MySqlConnection;

use super::examination::Check;
use crate::connection::ShopError;
use crate::orders::Columns;
use crate::statement::{FullRead, ORDERS, full_reads};
use crate::value::Value;

impl Check<'_> {
    /// Notes the queries that read whole tables. They work, but each batch of due orders waits for them.
    pub(super) async fn examine_queries(
        &mut self,
        connection: &mut MySqlConnection,
        columns: &Columns,
        id: &OrderId,
    ) -> Result<(), ShopError> {
        let ids: Vec<Value> = columns.id(id).into_iter().collect();
        let value = |name: &str| (name == ORDERS).then_some(&ids[..]);
        if let Ok(query) = self.file.lock.query(value)
            && let Some(FullRead { table, .. }) = full_reads(connection, &self.file.lock, &query).await?.first()
        {
            let problem = format!("each close would read and lock all of {table}");
            self.fault(
                Some(self.file.orders.id.line),
                problem,
                "use an indexed column for `id`, such as the primary key",
            );
        }
        let steps = self.file.close.steps.iter().filter_map(|step| step.rows.as_ref());
        for statement in self.file.orders.trades.iter().chain(steps) {
            let Ok(query) = statement.query(value) else { continue };
            for FullRead { table, rows } in full_reads(connection, statement, &query).await? {
                let problem = format!("the query reads all of {table} (about {rows} rows)");
                let advice = "it works, but each batch of due orders waits for it; an index on the column in its condition makes it fast";
                self.note(Some(statement.line), problem, advice);
            }
        }
        Ok(())
    }
}
