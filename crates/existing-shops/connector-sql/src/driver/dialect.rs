//! SQL that differs between databases.

use shop_file::{Column, Query, Syntax, TableName, TableUse};
use time::OffsetDateTime;

use super::types::ColumnKind;

/// Writer of non-standard SQL.
pub trait Dialect: Sync {
    /// Returns the variant of SQL.
    fn syntax(&self) -> Syntax;

    /// Returns true if a change locks all rows that it reads, not only those that it matches.
    fn locks_scanned_rows(&self) -> bool;

    /// Returns a query for the columns of the shop's tables: qualifier if one is needed, table, column, type, whether
    /// it is in the primary key, and comment.
    fn select_columns(&self) -> String;

    /// Returns an expression with the seconds since 1970.
    fn unix_time(&self) -> &'static str;

    /// Returns a human-readable string literal.
    fn string(&self, text: &str) -> String;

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

    /// Returns the SQL before a query that allows hash joins on columns without an index.
    fn hash_join_prefix(&self) -> &'static str;

    /// Returns the queries of a transaction that runs this one with a time limit. The last one returns its rows.
    fn with_time_limit(&self, query: Query, limit_s: u32) -> Vec<Query>;

    /// Returns the statement that indexes a column.
    fn create_index(&self, table: &TableName, column: &Column) -> String;
}
