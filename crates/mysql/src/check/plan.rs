//! Part of `overdue shop check` that runs `explain` for the queries of the shop file, and reports those that read a
//! whole table.

use order::OrderId;

use super::examination::Check;
use crate::connection::ShopError;
use crate::orders::Columns;
use crate::statement::{FullRead, full_reads};
use crate::value::Value;

impl Check<'_> {
    /// Reports the queries that read whole tables. For the query that locks orders, that is a fault, because it would
    /// lock all of them. The others get a note: they work, but each batch of due orders waits for them.
    pub(super) async fn examine_queries(&mut self, columns: Columns, id: &OrderId) -> Result<(), ShopError> {
        let ids: Vec<Value> = columns.id(id).into_iter().collect();
        if let Ok(query) = self.file.lock.for_orders(&ids)
            && let Some(FullRead { table, .. }) = full_reads(self.connection, &self.file.lock, &query).await?.first()
        {
            let problem = format!("each close would read and lock all of {table}");
            let advice = "use an indexed column for `id`, such as the primary key";
            self.report.fault(Some(self.file.orders.id.line), problem, advice);
        }
        let steps = self.file.close.steps.iter().filter_map(|step| step.rows.as_ref());
        for statement in self.file.orders.trades.iter().chain(steps) {
            let Ok(query) = statement.for_orders(&ids) else { continue };
            for FullRead { table, rows } in full_reads(self.connection, statement, &query).await? {
                let problem = format!("the query reads all of {table} (about {rows} rows)");
                let advice = "it works, but each batch of due orders waits for it; an index on the column in its condition makes it fast";
                self.report.note(Some(statement.line), problem, advice);
            }
        }
        Ok(())
    }
}
