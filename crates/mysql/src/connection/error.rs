//! Errors of calls to the shop's database. The server's error codes are sorted into kinds (`ShopFault`), by which
//! `orders/close.rs` decides whether to retry a transaction, to divide its orders, or to give up.

use order::OrderId;
use sqlx::mysql::MySqlDatabaseError;

/// Kind of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShopFault {
    /// The database cannot be reached, or does not accept changes now.
    Unreachable,
    /// The file, the tables and the user's rights do not fit each other. This concerns every order.
    Misconfigured,
    /// The server has ended the transaction, for example because of a deadlock. A retry soon succeeds.
    Busy,
    /// Another transaction holds a row, or the statement takes too long. Fewer orders may succeed.
    Slow,
    /// The server refuses a statement, probably because of the values of one order.
    Refused,
}

/// Failure of a call to the shop's database. Nothing was changed, unless the commit failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct ShopError {
    /// Kind of the failure.
    pub fault: ShopFault,
    /// Error code of the server, if it has responded.
    pub(crate) code: Option<u16>,
    pub(crate) text: String,
    pub(crate) blame: Blame,
}

/// Row that a statement could not change because another transaction holds it: the line of the statement, and the
/// values in its condition.
pub(crate) type HeldRow = (usize, Vec<String>);

/// Cause of a failed close, as far as it is known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Blame {
    /// Orders at fault. The others of the transaction may succeed without them.
    pub(crate) orders: Vec<OrderId>,
    /// Row that another transaction had locked, if that is the cause.
    pub(crate) held_row: Option<HeldRow>,
    /// True if the close should repeat its transaction at once: either a row was locked and the statement was not
    /// allowed to wait for it, or an update of many rows failed and must be repeated row by row.
    pub(crate) is_conflict: bool,
    /// True if the transaction may have been committed.
    pub(crate) is_uncertain: bool,
}

impl ShopError {
    pub(crate) fn new(fault: ShopFault, text: String) -> Self {
        Self { fault, code: None, text, blame: Blame::default() }
    }

    /// Returns the error with `context`, such as a file and line, before its text.
    pub(crate) fn within(self, context: &str) -> Self {
        Self { text: format!("{context}: {}", self.text), ..self }
    }

    /// Returns the failure of a commit. Its result is uncertain unless the code means a rollback, because a proxy that
    /// loses the server after the commit also responds with an error.
    pub(crate) fn of_commit(error: sqlx::Error) -> Self {
        let error = Self::from(error);
        if error.code.is_some_and(|code| ROLLED_BACK.contains(&code)) {
            return error;
        }

        Self { fault: ShopFault::Unreachable, blame: Blame { is_uncertain: true, ..Blame::default() }, ..error }
    }

    /// Returns true if the failure may be due to some of the orders, or to their number.
    pub(crate) fn is_about_orders(&self) -> bool {
        !matches!(self.fault, ShopFault::Unreachable | ShopFault::Misconfigured)
    }

    /// Returns true if the server has refused the user or the password.
    pub(crate) fn is_refused_login(&self) -> bool {
        matches!(self.code, Some(1045 | 1698))
    }

    /// Returns true if the server has refused access to the database.
    #[must_use]
    pub fn is_refused_access(&self) -> bool {
        self.is_refused_login() || self.code == Some(1044)
    }

    /// Returns true if a statement took longer than the server allows.
    pub(crate) fn is_timeout(&self) -> bool {
        matches!(self.code, Some(1969 | 3024))
    }

    /// Returns true if the user lacks a right on a table.
    pub(crate) fn is_missing_right(&self) -> bool {
        matches!(self.code, Some(1044 | 1142 | 1143 | 1227 | 1370))
    }
}

impl From<sqlx::Error> for ShopError {
    fn from(error: sqlx::Error) -> Self {
        let server = error.as_database_error().and_then(|error| error.try_downcast_ref::<MySqlDatabaseError>());
        let Some(server) = server else {
            let fault = match error {
                sqlx::Error::ColumnDecode { .. } | sqlx::Error::Decode(_) | sqlx::Error::Encode(_) => {
                    ShopFault::Refused
                }
                _ => ShopFault::Unreachable,
            };
            return Self::new(fault, trace::causes(&error));
        };
        let advice = match server.number() {
            // The server prefers an anonymous user of this host to a named user of any host (`%`).
            1045 => ": correct the password; if it is right, create the user for exactly this host",
            1044 => ": a user needs rights on its tables; for a start, `grant select on DATABASE.* to USER`",
            1298 => ": set `time_zone` to an offset such as `+08:00`, or load the server's time zone tables",
            _ => "",
        };
        let text = format!("{} (error {}){advice}", server.message(), server.number());
        Self { fault: fault(server.number()), code: Some(server.number()), text, blame: Blame::default() }
    }
}

/// Errors with which a server rolls a commit back: a deadlock or Galera conflict, a server that has become read-only,
/// the three XA rollbacks, and a conflict in Group Replication.
const ROLLED_BACK: [u16; 6] = [1213, 1290, 1402, 1613, 1614, 3101];

/// Errors about rights; databases, tables and columns that do not exist; syntax; time zones.
const MISCONFIGURED: [u16; 22] = [
    1044, 1045, 1046, 1049, 1051, 1052, 1054, 1064, 1093, 1109, 1142, 1143, 1146, 1193, 1227, 1231, 1267, 1298, 1305,
    1370, 1665, 1698,
];

/// Returns the kind of an error (<https://mariadb.com/docs/server/reference/error-codes>).
fn fault(code: u16) -> ShopFault {
    match code {
        // Too many connections; the node is not ready; the server stops or has ended the connection; the server or the
        // transaction is read-only.
        1040 | 1047 | 1053 | 1203 | 1226 | 1290 | 1792 | 1836 | 1927 | 3100 => ShopFault::Unreachable,
        // Deadlock; the row or the table has changed since the snapshot; too many prepared statements.
        1020 | 1213 | 1412 | 1461 | 1615 | 3101 => ShopFault::Busy,
        // Lock wait timeout; the statement took too long.
        1205 | 1317 | 1969 | 3024 | 3572 => ShopFault::Slow,
        code if MISCONFIGURED.contains(&code) => ShopFault::Misconfigured,
        _ => ShopFault::Refused,
    }
}
