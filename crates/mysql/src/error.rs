//! Classifies the errors of driver and server.

use connector::ErrorKind;
use sql_connector::{Cause, SqlError};
use sqlx::mysql::MySqlDatabaseError;

pub(crate) fn sql_error(error: sqlx::Error) -> SqlError {
    let Some(server) = server_error(&error) else {
        let kind = match error {
            sqlx::Error::ColumnDecode { .. } | sqlx::Error::Decode(_) | sqlx::Error::Encode(_) => ErrorKind::Refused,
            _ => ErrorKind::Unreachable,
        };
        return SqlError::new(kind, trace::causes(&error));
    };

    let code = server.number();
    let advice = match code {
        // The server prefers an anonymous user of this host to a named user of any host (`%`).
        1045 => ": correct the password; if it is right, create the user for exactly this host",
        1044 => ": a user needs rights on its tables; for a start, `grant select on DATABASE.* to USER`",
        1298 => ": set `time_zone` to an offset such as `+08:00`, or load the server's time zone tables",
        _ => "",
    };

    let mut error = SqlError::new(kind(code), format!("{} (error {code}){advice}", server.message()));
    error.cause = cause(code);
    error
}

/// Returns the failure of a commit. Its result is uncertain unless the code means a rollback, because a proxy that
/// loses the server after the commit also responds with an error.
pub(crate) fn commit_error(error: sqlx::Error) -> SqlError {
    match error_code(&error) {
        Some(code) if ROLLED_BACK.contains(&code) => sql_error(error),
        _ => SqlError::uncertain(sql_error(error).text),
    }
}

pub(crate) fn error_code(error: &sqlx::Error) -> Option<u16> {
    server_error(error).map(MySqlDatabaseError::number)
}

fn server_error(error: &sqlx::Error) -> Option<&MySqlDatabaseError> {
    error.as_database_error()?.try_downcast_ref()
}

fn cause(code: u16) -> Cause {
    match code {
        1045 | 1698 => Cause::Login,
        1044 => Cause::DatabaseAccess,
        1142 | 1143 => Cause::TablePrivilege,
        1227 | 1370 => Cause::OtherPrivilege,
        1969 | 3024 => Cause::Timeout,
        _ => Cause::Server,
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
fn kind(code: u16) -> ErrorKind {
    match code {
        // Too many connections; the node is not ready; the server stops or has ended the connection; the server or the
        // transaction is read-only.
        1040 | 1047 | 1053 | 1203 | 1226 | 1290 | 1792 | 1836 | 1927 | 3100 => ErrorKind::Unreachable,
        // Deadlock; the row or the table has changed since the snapshot; too many prepared statements.
        1020 | 1213 | 1412 | 1461 | 1615 | 3101 => ErrorKind::Busy,
        // Lock wait timeout; the statement took too long.
        1205 | 1317 | 1969 | 3024 | 3572 => ErrorKind::Slow,
        code if MISCONFIGURED.contains(&code) => ErrorKind::Misconfigured,
        _ => ErrorKind::Refused,
    }
}
