//! Changed rows as text.

use comfy_table::{Table, presets};
use connector::{RowChange, RowChangeKind};

use crate::output::escape;

/// Returns a line per changed column. New rows start with `+`, and deleted ones with `-`.
pub(super) fn row_table(rows: &[RowChange]) -> String {
    let mut table = Table::new();
    table.load_preset(presets::NOTHING);

    for row in rows {
        let sign = match row.kind {
            RowChangeKind::Changed => ' ',
            RowChangeKind::Added => '+',
            RowChangeKind::Deleted => '-',
        };

        let mut title = format!("{sign} {} {}", row.table, row.key);
        for change in &row.columns {
            table
                .add_row([&std::mem::take(&mut title), &change.column, &row.describe(change)].map(|text| escape(text)));
        }
    }
    table.trim_fmt()
}
