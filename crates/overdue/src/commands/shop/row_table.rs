//! Formats changed rows of the shop's database as a table.

use connector::{RowChange, RowChangeKind};
use terminal::output::plain_table;

/// Returns a line per changed column. New rows start with `+`, and deleted ones with `-`.
pub(super) fn row_table(rows: &[RowChange]) -> String {
    let mut lines = Vec::new();

    for row in rows {
        let sign = match row.kind {
            RowChangeKind::Changed => ' ',
            RowChangeKind::Added => '+',
            RowChangeKind::Deleted => '-',
        };

        // Only the first line of a row shows its title.
        let mut title = format!("{sign} {} {}", row.table, row.key);
        for change in &row.columns {
            lines.push([std::mem::take(&mut title), change.column.clone(), row.describe(change)]);
        }
    }

    plain_table(&[], lines).trim_fmt()
}
