//! SQL that differs between databases.

use shop_file::{Column, Query, TableName, TableUse};
use time::OffsetDateTime;

use super::types::{Account, ColumnKind};

/// Writer of non-standard SQL.
pub trait Dialect: Sync {
    /// Returns a query for the current time in UTC.
    fn select_now(&self) -> &'static str;

    /// Returns a query for the session's offset from UTC, in minutes.
    fn select_offset_minutes(&self) -> &'static str;

    /// Converts an expression of this kind to one that [`shop_file::Value::instant`] can read.
    fn instant(&self, expression: &str, kind: ColumnKind) -> String;

    /// Converts a local time to UTC, choosing its second occurrence when clocks are put back. It may yield null.
    fn last_occurrence(&self, local: &str) -> String;

    /// Appends this time in the session's zone, in whole seconds.
    fn add_local_time(&self, time: OffsetDateTime, query: &mut Query);

    /// Returns an expression with the readable value of a column of the table `alias`.
    fn readable(&self, alias: &str, column: &Column) -> String;

    /// Returns an expression with a non-negative 32-bit hash of these columns.
    fn hash(&self, columns: &[&Column]) -> String;

    /// Returns the end of a query that locks its rows in these tables.
    fn for_update(&self, tables: &[&TableUse]) -> String;

    /// Returns the addition to `for update` that fails instead of waiting.
    fn nowait(&self) -> &'static str;

    /// Returns a table hint that keeps an update of many keys from scanning and locking other rows.
    fn primary_key_hint(&self) -> &'static str;

    /// Returns the statement that indexes a column.
    fn create_index(&self, table: &TableName, column: &Column) -> String;

    /// Returns the statement that grants these comma-separated privileges.
    fn grant(&self, privileges: &str, table: &TableName, account: &Account) -> String;
}
