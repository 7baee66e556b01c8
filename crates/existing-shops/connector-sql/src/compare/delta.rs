//! Differences between two states of a table.

use std::collections::BTreeMap;

use connector::{ColumnChange, RowChange, RowChangeKind};
use shop_file::{Table, TableName};

/// Readable values of a row, in the order of its table's columns. `None` is null.
pub(super) type Values = Vec<Option<String>>;

/// Changes by table. Unchanged tables are missing.
pub(super) type Changes = BTreeMap<TableName, TableDelta>;

/// Changed rows of one table.
pub(super) struct TableDelta {
    pub(super) definition: Table,
    pub(super) rows: Vec<RowDelta>,
}

/// Two states of one row. `None` means that the row does not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RowDelta {
    pub(super) before: Option<Values>,
    pub(super) after: Option<Values>,
}

impl TableDelta {
    /// Pairs old and new rows by primary key. Without one, an update appears as a deleted and an added row.
    pub(super) fn between(definition: Table, before: Vec<Values>, after: Vec<Values>) -> Self {
        let identity = identity_columns(&definition);
        let key = |row: &Values| identity.iter().map(|&column| row[column].clone()).collect::<Values>();

        let mut old: BTreeMap<Values, Vec<Values>> = BTreeMap::new();
        for row in before {
            old.entry(key(&row)).or_default().push(row);
        }

        let mut rows = Vec::new();
        for row in after {
            let before = old.get_mut(&key(&row)).and_then(Vec::pop);
            if before.as_ref() != Some(&row) {
                rows.push(RowDelta {
                    before,
                    after: Some(row),
                });
            }
        }

        // The old rows that are left were deleted.
        rows.extend(old.into_values().flatten().map(|row| RowDelta {
            before: Some(row),
            after: None,
        }));
        Self { definition, rows }
    }

    /// Discards the updates of the columns whose name meets a condition, and the rows that have no other change.
    pub(super) fn discard_columns(&mut self, is_discarded: impl Fn(&str) -> bool) {
        let columns = self.definition.columns.iter().enumerate();

        for (column, _) in columns.filter(|(_, column)| is_discarded(&column.name)) {
            for RowDelta { before, after } in &mut self.rows {
                if let (Some(before), Some(after)) = (before, after) {
                    after[column].clone_from(&before[column]);
                }
            }
        }

        self.rows.retain(|row| row.before != row.after);
    }
}

/// Returns the changed rows of one table.
pub(super) fn changed_rows<'a>(changes: &'a Changes, table: &TableName) -> &'a [RowDelta] {
    changes.get(table).map_or(&[], |delta| &delta.rows)
}

/// Returns the positions of the columns that identify a row: the primary key, or else all.
pub(super) fn identity_columns(table: &Table) -> Vec<usize> {
    let key = table.primary_key();
    let identifies = |column: &usize| key.is_empty() || key.contains(&table.columns[*column].name.to_lowercase());

    (0..table.columns.len()).filter(identifies).collect()
}

impl RowDelta {
    pub(super) fn kind(&self) -> RowChangeKind {
        match (&self.before, &self.after) {
            (Some(_), Some(_)) => RowChangeKind::Changed,
            (None, _) => RowChangeKind::Added,
            (_, None) => RowChangeKind::Deleted,
        }
    }

    pub(super) fn old_value(&self, column: usize) -> Option<&str> {
        self.before.as_ref()?[column].as_deref()
    }

    pub(super) fn new_value(&self, column: usize) -> Option<&str> {
        self.after.as_ref()?[column].as_deref()
    }

    pub(super) fn changes(&self, column: usize) -> bool {
        self.old_value(column) != self.new_value(column)
    }

    /// Returns those of these columns whose value differs.
    pub(super) fn changed_among(&self, columns: &[usize]) -> Vec<usize> {
        columns.iter().copied().filter(|&column| self.changes(column)).collect()
    }

    /// Returns these columns of the row for the report, or `None` if there are none.
    pub(super) fn report(&self, name: &TableName, table: &Table, columns: &[usize]) -> Option<RowChange> {
        if columns.is_empty() {
            return None;
        }

        let change = |&column: &usize| ColumnChange {
            column: table.columns[column].name.clone(),
            before: self.old_value(column).map(str::to_owned),
            after: self.new_value(column).map(str::to_owned),
        };

        Some(RowChange {
            table: name.to_string(),
            key: self.describe_key(table),
            kind: self.kind(),
            columns: columns.iter().map(change).collect(),
        })
    }

    /// Returns the values of the primary key, or an empty string if the table has none.
    fn describe_key(&self, table: &Table) -> String {
        if table.primary_key().is_empty() {
            return String::new();
        }

        let values: Vec<_> = identity_columns(table)
            .into_iter()
            .filter_map(|column| self.old_value(column).or(self.new_value(column)))
            .collect();

        values.join(", ")
    }
}
