//! Combines the updates of a step that differ only in their key into one statement, `… where id in (…)`. The server
//! needs a fifth of the time of single statements, so the SKUs that customers wait for are locked more briefly.

use std::collections::{BTreeMap, HashMap};

use sqlx::mysql::MySqlConnection;

use super::values::Values;
use crate::connection::ShopError;
use crate::file::{Change, Step};
use crate::statement::{KeyedUpdate, Query};
use crate::value::{Row, Value};

/// Changes of a close that can be combined, by the text of their statement. Each chooses its row by an integer primary
/// key. A key then matches one row at most, so the number of matched rows shows whether a row is missing.
#[derive(Debug)]
pub(super) struct BulkUpdates(HashMap<String, KeyedUpdate>);

/// Statement for several rows.
pub(super) struct BulkUpdate {
    pub(super) query: Query,
    pub(super) rows: usize,
}

/// Maximum number of keys in a statement.
const KEYS_MAX: usize = 128;

impl BulkUpdates {
    /// Finds the changes of these steps that can be combined.
    pub(super) async fn read(connection: &mut MySqlConnection, steps: &[Step]) -> Result<Self, ShopError> {
        let mut updates = HashMap::new();
        for change in steps.iter().flat_map(|step| &step.changes) {
            if let Some(update) = KeyedUpdate::of(&change.statement)
                && update.table.integer_key(connection).await? == Some(update.column.to_lowercase())
            {
                updates.insert(change.statement.text.clone(), update);
            }
        }
        Ok(Self(updates))
    }

    /// Returns combined statements that have the same effect as running `change` for each of `rows`. Returns `None` if
    /// the change cannot be combined, or if that would save no statement.
    pub(super) fn of(&self, change: &Change, rows: &[&Row]) -> Option<Vec<BulkUpdate>> {
        let update = self.0.get(&change.statement.text)?;
        // `in (…)` changes a row only once, even if its key is listed twice. So the first use of each key belongs to
        // round 0, the second to round 1, and so on. Rows share a statement if round and other parameters are equal.
        let mut rounds: HashMap<i64, usize> = HashMap::new();
        let mut groups = BTreeMap::new();
        for &row in rows {
            let values = Values { orders: &[], row: Some(row) };
            let &[Value::Int(key)] = values.get(&update.parameter)? else { return None };
            // A null ends the combining, so that `Change::query` reports it for the single row.
            let literal = |name| values.get(name)?.first().filter(|value| **value != Value::Null).map(Value::literal);
            let others: Vec<String> = update.other_parameters().map(literal).collect::<Option<_>>()?;
            let round = *rounds.entry(key).and_modify(|round| *round += 1).or_default();
            let (_, keys) = groups.entry((round, others)).or_insert((values, Vec::new()));
            keys.push(Value::Int(key));
        }
        let mut updates = Vec::new();
        for (values, keys) in groups.values() {
            for keys in keys.chunks(KEYS_MAX) {
                updates.push(BulkUpdate { query: update.query(keys, |name| values.get(name))?, rows: keys.len() });
            }
        }
        (updates.len() < rows.len()).then_some(updates)
    }
}
