//! Database snapshots, for comparing two databases independently of `overdue shop compare`.

use std::collections::BTreeSet;

use regex::Regex;
use serde_json::{Map, Value};

use crate::database::Database;

type Row = Map<String, Value>;

/// All rows of a database, each with the name of its table.
pub(crate) struct Snapshot(Vec<(String, Row)>);

impl Snapshot {
    pub(crate) async fn take(database: &Database) -> Self {
        // Generates one query per table, each of which returns `[table, row]` as JSON.
        let queries = "
            select format('select json_build_array(%L, t)::text from %I t', tablename, tablename)
            from pg_tables where schemaname = 'public'";
        let all_rows = database.query_strings(queries).await.join(" union all ");

        let rows = database.query_strings(&all_rows).await;
        Self(rows.iter().map(|row| serde_json::from_str(row).unwrap()).collect())
    }

    /// Asserts that two later snapshots are equal, apart from new IDs, new times and the `ignored` columns.
    pub(crate) fn assert_same_changes(&self, expected: &Self, actual: &Self, ignored: &[&str]) {
        let expected = expected.lines(self, ignored);
        let actual = actual.lines(self, ignored);

        let missing = expected.difference(&actual).map(|line| format!("missing:    {line}\n"));
        let unexpected = actual.difference(&expected).map(|line| format!("unexpected: {line}\n"));
        let differences: String = missing.chain(unexpected).collect();
        assert!(differences.is_empty(), "{differences}");
    }

    /// Returns one line per row, without the `ignored` columns. IDs and times are masked if they are new since
    /// `before`, because they depend on when and in which sequence the orders end.
    fn lines(&self, before: &Self, ignored: &[&str]) -> BTreeSet<String> {
        let time = Regex::new(r"^\d{4}-\d\d-\d\dT").unwrap();
        let mut lines = BTreeSet::new();

        for (table, row) in &self.0 {
            let old_row = before.find(table, row.get("id"));
            let mut row = row.clone();
            row.retain(|column, _| !ignored.contains(&format!("{table}.{column}").as_str()));

            for (column, value) in &mut row {
                let is_generated = column == "id" || value.as_str().is_some_and(|text| time.is_match(text));
                if is_generated && old_row.is_none_or(|old| old[column] != *value) {
                    *value = "new".into();
                }
            }

            // A row that is inserted twice must count twice.
            let mut line = format!("{table} {}", Value::Object(row));
            while !lines.insert(line.clone()) {
                line.push_str(" again");
            }
        }

        lines
    }

    fn find(&self, table: &str, id: Option<&Value>) -> Option<&Row> {
        self.0
            .iter()
            .find(|(name, row)| name == table && row.get("id") == id)
            .map(|(_, row)| row)
    }
}
