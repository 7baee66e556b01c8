//! Arguments and results of a session's methods.

use shop_file::{Row, ShopFile, TableName, Value};

/// Behaviour of a statement that meets a locked row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockWait {
    /// The statement waits up to the session's limit.
    Wait,
    /// The statement fails immediately, as far as [`NoWait`] allows.
    Fail,
}

/// Statements for which a server supports [`LockWait::Fail`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoWait {
    /// Queries and changes.
    AllStatements,
    /// Only `select … for update`.
    Queries,
    /// None.
    Unsupported,
}

/// Result of a change.
#[derive(Debug, Clone)]
pub struct Executed {
    /// Number of matched rows, even if their values stayed the same.
    pub matched: u64,
    /// First ID that the server has generated.
    pub first_id: Option<u64>,
    /// Rows of a `returning` clause.
    pub returned: Vec<Row>,
}

/// Result of a rollback.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rollback {
    /// All changes are undone.
    Complete,
    /// Changes remain in a table without transactions.
    Incomplete,
}

/// Column of a query's result.
#[derive(Debug, Clone)]
pub struct ResultColumn {
    /// Name in lower case.
    pub name: String,
    /// Server's name of the type, for messages.
    pub type_name: String,
    /// Class of the type.
    pub kind: ColumnKind,
    /// Null of this type, with which a statement that uses the column can be described.
    pub null: Value,
}

/// Class of a column's type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnKind {
    /// Integer of any size.
    Integer,
    /// Character string.
    Text,
    /// UUID.
    Uuid,
    /// Date or time without a zone.
    LocalTime,
    /// Point in time, which the server converts to the session's zone.
    Instant,
    /// Any other type.
    Other,
}

/// Table that a statement reads from its first row to its last.
#[derive(Debug, Clone)]
pub struct FullRead {
    /// Name by which the statement refers to the table.
    pub alias: String,
    /// Estimated number of rows.
    pub rows: i64,
}

/// Current state of a server.
#[derive(Debug, Clone)]
pub struct ServerInfo {
    /// Version as the server reports it.
    pub version: String,
    /// True if the server rejects changes, as a replica does.
    pub is_read_only: bool,
    /// True if that applies to the whole server, and not only to one connection.
    pub may_be_replica: bool,
    /// Schemas in which statements and triggers find unqualified names, if the server has such a setting.
    pub search_path: Option<String>,
}

impl ServerInfo {
    /// Returns the reason why this file cannot use the server, as the end of a sentence about the server.
    pub(crate) fn unsuitability(&self, file: &ShopFile) -> Option<&'static str> {
        if file.changes_rows() {
            self.is_read_only.then_some("is read-only, as a replica is")
        } else {
            self.may_be_replica
                .then_some("is read-only, as a replica is, so its rows may be outdated")
        }
    }
}

/// User and database of a session.
#[derive(Debug, Clone)]
pub struct Account {
    /// User whose privileges apply.
    pub user: String,
    /// Database or first schema of unqualified table names.
    pub database: String,
}

/// Size and last change of a table, from the server's statistics.
#[derive(Debug, Clone)]
pub struct TableStatus {
    /// Name of the table, qualified only if the session needs that.
    pub name: TableName,
    /// Database or schema of the table.
    pub qualifier: String,
    /// Estimated number of rows.
    pub rows: u64,
    /// True if a snapshot hides later changes of this table.
    pub has_snapshots: bool,
    /// Unix time of the last committed change: 0 if there was none, and `None` if the server does not track it.
    pub changed_at: Option<i64>,
    /// Counter of written rows, for a server without that time. It lags, and includes changes that were rolled back.
    pub writes: Option<i64>,
}
