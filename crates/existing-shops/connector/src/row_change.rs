//! Rows that a close changes.

use serde::Serialize;

/// Row that a close has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RowChange {
    /// Name of the table.
    pub table: String,
    /// Values of the primary key. Empty if the table has none, or if `columns` has only a summary.
    pub key: String,
    /// Kind of the change.
    pub kind: RowChangeKind,
    /// Columns that differ.
    pub columns: Vec<ColumnChange>,
}

/// Kind of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RowChangeKind {
    /// The row was there before and after.
    Changed,
    /// The row is new.
    Added,
    /// The row is gone.
    Deleted,
}

/// Change of one value. `None` means null, or that the row does not exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ColumnChange {
    /// Name of the column.
    pub column: String,
    /// Old value.
    pub before: Option<String>,
    /// New value.
    pub after: Option<String>,
}

impl RowChange {
    /// Describes the change of one of its columns, such as `4 -> 2`.
    #[must_use]
    pub fn describe(&self, change: &ColumnChange) -> String {
        let before = change.before.as_deref().unwrap_or("null");
        let after = change.after.as_deref().unwrap_or("null");

        match self.kind {
            RowChangeKind::Changed if !self.key.is_empty() => format!("{before} -> {after}"),
            RowChangeKind::Changed | RowChangeKind::Added => after.to_owned(),
            RowChangeKind::Deleted => before.to_owned(),
        }
    }
}
