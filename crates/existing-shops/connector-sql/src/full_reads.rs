//! Describes the tables that a statement of the file reads in full.

use shop_file::{Catalog, Statement, TableUse};
use support::plural::counted;

use crate::driver::{Dialect, FullRead};

/// Size from which a table is too large to be read in full for each batch or search.
pub(crate) const LARGE_TABLE_ROWS: i64 = 10_000;

/// Returns the `create index` that avoids a full read. It may be for another table: if no index leads into a join, the
/// server can start with any of its tables.
pub(crate) fn missing_index(
    read: &FullRead,
    statement: &Statement,
    catalog: &Catalog,
    dialect: &dyn Dialect,
) -> Option<String> {
    let index_for = |table: &TableUse| {
        let column = statement.unindexed_column(table, catalog)?;
        Some(dialect.create_index(&table.name, column))
    };

    // A table without any index may be a view.
    let has_indexes = |table: &&TableUse| catalog.get(&table.name).is_some_and(|table| !table.indexes.is_empty());

    index_for(table_of(read, statement)?).or_else(|| statement.tables().iter().filter(has_indexes).find_map(index_for))
}

/// Returns the name and size of a table that is read in full.
pub(crate) fn describe(read: &FullRead, statement: &Statement) -> String {
    let name = table_of(read, statement).map_or(&read.alias, |table| &table.name.table);
    format!("{name} (about {})", counted(read.rows, "row"))
}

/// Returns `None` if the statement does not name the table, as with a table behind a view.
pub(crate) fn table_of<'a>(read: &FullRead, statement: &'a Statement) -> Option<&'a TableUse> {
    statement
        .tables()
        .iter()
        .find(|table| table.alias.eq_ignore_ascii_case(&read.alias))
}
