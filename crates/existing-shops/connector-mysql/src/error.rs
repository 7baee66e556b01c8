//! Classifies the errors of driver and server.

use connector::ErrorKind;
use connector_sql::{Cause, SqlError};
use sqlx::mysql::MySqlDatabaseError;

use crate::codes;

pub(crate) fn sql_error(error: sqlx::Error) -> SqlError {
    let Some(server) = server_error(&error) else {
        let kind = match error {
            sqlx::Error::ColumnDecode { .. } | sqlx::Error::Decode(_) | sqlx::Error::Encode(_) => ErrorKind::Rejected,
            _ => ErrorKind::Unreachable,
        };

        return SqlError::new(kind, trace::causes(&error));
    };

    let code = server.number();
    let advice = match code {
        // The server prefers an anonymous user of this host to a named user of any host (`%`).
        codes::ACCESS_DENIED => ": correct the password; if it is right, create the user for exactly this host",
        codes::DATABASE_ACCESS_DENIED => {
            ": a user needs privileges on its tables; for a start, `grant select on DATABASE.* to USER`"
        }
        codes::UNKNOWN_TIME_ZONE => {
            ": set `time_zone` to an offset such as `+08:00`, or load the server's time zone tables"
        }
        _ => "",
    };

    let text = format!("{} (error {code}){advice}", server.message());
    SqlError::new(kind(code), text).with_cause(cause(code))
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
        codes::ACCESS_DENIED | codes::ACCESS_DENIED_NO_PASSWORD => Cause::Login,
        codes::DATABASE_ACCESS_DENIED => Cause::DatabaseAccess,
        codes::TABLE_ACCESS_DENIED | codes::COLUMN_ACCESS_DENIED => Cause::TablePrivilege,
        codes::SPECIFIC_ACCESS_DENIED | codes::ROUTINE_ACCESS_DENIED => Cause::OtherPrivilege,
        codes::MARIADB_STATEMENT_TIMEOUT | codes::MYSQL_STATEMENT_TIMEOUT => Cause::Timeout,
        codes::UNKNOWN_COLUMN => Cause::UnknownColumn,
        codes::ILLEGAL_MIX_OF_COLLATIONS | codes::CANNOT_CONVERT_STRING | codes::IMPOSSIBLE_STRING_CONVERSION => {
            Cause::CharacterSet
        }
        _ => Cause::Server,
    }
}

/// Errors with which a server rolls a commit back.
const ROLLED_BACK: [u16; 6] = [
    codes::DEADLOCK,
    codes::READ_ONLY_OPTION,
    codes::XA_ROLLBACK,
    codes::XA_TIMEOUT,
    codes::XA_DEADLOCK,
    codes::GROUP_REPLICATION_CONFLICT,
];

/// Errors that affect every order until the shop file, the privileges or the server's settings are fixed.
const MISCONFIGURED: [u16; 22] = [
    codes::DATABASE_ACCESS_DENIED,
    codes::ACCESS_DENIED,
    codes::NO_DATABASE_SELECTED,
    codes::UNKNOWN_DATABASE,
    codes::BAD_TABLE,
    codes::AMBIGUOUS_COLUMN,
    codes::UNKNOWN_COLUMN,
    codes::SYNTAX_ERROR,
    codes::UPDATED_TABLE_IN_SUBQUERY,
    codes::UNKNOWN_TABLE,
    codes::TABLE_ACCESS_DENIED,
    codes::COLUMN_ACCESS_DENIED,
    codes::NO_SUCH_TABLE,
    codes::UNKNOWN_VARIABLE,
    codes::SPECIFIC_ACCESS_DENIED,
    codes::WRONG_VALUE_FOR_VARIABLE,
    codes::ILLEGAL_MIX_OF_COLLATIONS,
    codes::UNKNOWN_TIME_ZONE,
    codes::UNKNOWN_ROUTINE,
    codes::ROUTINE_ACCESS_DENIED,
    codes::NEEDS_ROW_BASED_BINLOG,
    codes::ACCESS_DENIED_NO_PASSWORD,
];

fn kind(code: u16) -> ErrorKind {
    match code {
        codes::TOO_MANY_CONNECTIONS
        | codes::NODE_NOT_READY
        | codes::SERVER_SHUTDOWN
        | codes::TOO_MANY_USER_CONNECTIONS
        | codes::USER_LIMIT_REACHED
        | codes::READ_ONLY_OPTION
        | codes::READ_ONLY_TRANSACTION
        | codes::READ_ONLY_MODE
        | codes::CONNECTION_KILLED
        | codes::REPLICATION_HOOK_FAILED => ErrorKind::Unreachable,
        codes::ROW_CHANGED_SINCE_READ
        | codes::DEADLOCK
        | codes::TABLE_DEFINITION_CHANGED
        | codes::TOO_MANY_PREPARED_STATEMENTS
        | codes::NEEDS_REPREPARE
        | codes::GROUP_REPLICATION_CONFLICT => ErrorKind::Busy,
        codes::LOCK_WAIT_TIMEOUT
        | codes::QUERY_INTERRUPTED
        | codes::MARIADB_STATEMENT_TIMEOUT
        | codes::MYSQL_STATEMENT_TIMEOUT
        | codes::LOCK_NOWAIT => ErrorKind::Slow,
        code if MISCONFIGURED.contains(&code) => ErrorKind::Misconfigured,
        _ => ErrorKind::Rejected,
    }
}
