//! Errors of statements, with the details by which a close decides whether to retry, divide its orders, or give up.

use connector::{ConnectorError, ErrorKind};
use order::OrderId;
use shop_file::{Operation, Query, ShopFile};

/// Failure of a statement or connection.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{text}")]
pub struct SqlError {
    /// Consequence of the failure.
    pub kind: ErrorKind,
    /// Origin of the failure.
    pub cause: Cause,
    /// Message for the operator.
    pub text: String,
    pub(crate) blame: Box<Blame>,
}

/// Origin of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The network, the driver or Overdue itself.
    Client,
    /// A `must_change` statement matched no row.
    NoMatch,
    /// A trial has stopped a change that would lock a whole table.
    FullRead,
    /// A statement has returned or matched more rows than an order may have.
    TooManyRows,
    /// The server rejected user or password.
    Login,
    /// The user may not use the database.
    DatabaseAccess,
    /// The user lacks a privilege on a table or column.
    TablePrivilege,
    /// The user lacks another privilege, such as one on a function.
    OtherPrivilege,
    /// Row-level security would hide rows from the user.
    RowSecurity,
    /// The server cannot reconcile or infer the types in an expression.
    AmbiguousType,
    /// The statement names a column that does not exist.
    UnknownColumn,
    /// The character sets or collations of two strings do not allow their comparison.
    CharacterSet,
    /// The statement exceeded its time limit.
    Timeout,
    /// Any other error of the server.
    Server,
}

/// Row that another transaction has locked, identified by a change and the values in its condition.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LockedRow {
    pub(crate) change: Operation,
    pub(crate) values: Vec<String>,
}

/// Details of a failed close, as far as they are known.
#[derive(Debug, Clone, Default)]
pub(crate) struct Blame {
    /// Orders that caused the failure. The others of the transaction may succeed without them.
    pub(crate) orders: Vec<OrderId>,
    /// Row that another transaction had locked, if that is the cause.
    pub(crate) locked_row: Option<LockedRow>,
    /// Query that locks this row.
    pub(crate) lock_query: Option<Query>,
    /// True if the transaction should restart immediately: either a row was locked and the statement was not allowed
    /// to wait for it, or an update of many rows failed and must be repeated row by row.
    pub(crate) is_conflict: bool,
    /// True if the transaction may have been committed.
    pub(crate) is_uncertain: bool,
}

impl SqlError {
    /// Returns an error that did not come from the server.
    pub fn new(kind: ErrorKind, text: String) -> Self {
        Self {
            kind,
            cause: Cause::Client,
            text,
            blame: Box::default(),
        }
    }

    /// Returns an error of the kind [`ErrorKind::Unreachable`].
    pub fn unreachable(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unreachable, text.into())
    }

    /// Returns an error of the kind [`ErrorKind::Misconfigured`].
    pub fn misconfigured(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Misconfigured, text.into())
    }

    /// Returns an error that the values of one order may have caused.
    pub fn rejected(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Rejected, text.into())
    }

    /// Returns an error after which the transaction may or may not be committed.
    pub fn uncertain(text: String) -> Self {
        let mut error = Self::new(ErrorKind::Unreachable, text);
        error.blame.is_uncertain = true;
        error
    }

    pub(crate) fn missing_parameter(name: String) -> Self {
        Self::misconfigured(format!("`rows` has no column {name} for `:{name}`"))
    }

    /// Sets the origin of the failure.
    #[must_use]
    pub fn with_cause(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }

    /// Puts `context` before the message.
    #[must_use]
    pub fn within(self, context: &str) -> Self {
        Self {
            text: format!("{context}: {}", self.text),
            ..self
        }
    }

    /// Puts file and line before the message.
    pub(crate) fn at(self, file: &ShopFile, line: usize) -> Self {
        self.within(&file.place(line))
    }

    /// Returns true if the failure may be due to some of the orders, or to their number.
    pub(crate) fn is_about_orders(&self) -> bool {
        !matches!(self.kind, ErrorKind::Unreachable | ErrorKind::Misconfigured)
    }

    /// Returns true if another transaction's lock has stopped the statement.
    pub(crate) fn is_locked(&self) -> bool {
        self.kind == ErrorKind::Slow && self.cause != Cause::Timeout
    }
}

impl From<SqlError> for ConnectorError {
    fn from(SqlError { kind, cause, text, .. }: SqlError) -> Self {
        Self {
            kind,
            is_access_denied: matches!(cause, Cause::Login | Cause::DatabaseAccess),
            text,
        }
    }
}
