//! Detects tables that change while the compared orders still wait, from the server's statistics. A difference in such
//! a table may come from other activity in the shop, so it does not count against the shop file.

use std::collections::BTreeMap;
use std::time::Instant;

use shop_file::TableName;

use super::baseline::Baseline;
use super::scope::Scope;
use crate::driver::{Connection, SqlError};

/// Changes since the start of a comparison.
pub(super) struct Activity<'a> {
    scope: &'a Scope,
    /// Time at which the first change of each table was noticed.
    pub(super) touched_at: BTreeMap<TableName, Instant>,
    /// Latest counters of written rows.
    writes: BTreeMap<TableName, Option<i64>>,
}

impl<'a> Activity<'a> {
    pub(super) fn new(scope: &'a Scope) -> Self {
        let writes = scope
            .tables
            .values()
            .map(|table| (table.name.clone(), table.writes))
            .collect();

        Self {
            scope,
            touched_at: BTreeMap::new(),
            writes,
        }
    }

    /// Records the tables that have changed for the first time since the last call.
    pub(super) async fn update(
        &mut self,
        connection: &mut Connection,
        baseline: &mut Baseline,
    ) -> Result<(), SqlError> {
        for table in self.scope.current(connection).await? {
            if self.touched_at.contains_key(&table.name) {
                continue;
            }

            let previous_writes = self.writes.insert(table.name.clone(), table.writes);
            let mut is_touched = self.scope.has_new_change_time(&table);

            // A counter also moves for the trial and for changes before the start, so the rows must confirm it.
            if !is_touched && previous_writes != Some(table.writes) {
                let changes = baseline.changes(connection, std::slice::from_ref(&table)).await?;
                is_touched = !changes.is_empty();
            }

            if is_touched {
                self.touched_at.insert(table.name, Instant::now());
            }
        }

        Ok(())
    }
}
