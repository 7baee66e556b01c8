//! Classifies the errors of driver and server (<https://www.postgresql.org/docs/current/errcodes-appendix.html>).

use connector::ErrorKind;
use connector_sql::{Cause, SqlError};
use database::{DatabaseError, means_busy};
use sqlx::postgres::PgDatabaseError;

const IDLE_IN_TRANSACTION: &str = "25P03";
const SERIALIZATION_FAILURE: &str = "40001";
const DEADLOCK_DETECTED: &str = "40P01";
const INSUFFICIENT_PRIVILEGE: &str = "42501";
const UNDEFINED_COLUMN: &str = "42703";
const AMBIGUOUS_FUNCTION: &str = "42725";
const DATATYPE_MISMATCH: &str = "42804";
const UNDEFINED_FUNCTION: &str = "42883";
const UNDEFINED_TABLE: &str = "42P01";
const INDETERMINATE_DATATYPE: &str = "42P18";
const LOCK_NOT_AVAILABLE: &str = "55P03";
const QUERY_CANCELED: &str = "57014";

// The class of an error is the first two characters of its code.
const CLASS_INVALID_SCHEMA: &str = "3F";
const CLASS_SYNTAX_OR_ACCESS: &str = "42";
const CLASS_INTERNAL: &str = "XX";

pub(crate) fn sql_error(error: sqlx::Error) -> SqlError {
    let Some(server) = error.as_database_error().and_then(|error| error.try_downcast_ref()) else {
        return SqlError::unreachable(trace::causes(&error));
    };

    SqlError::new(kind(server), message(server)).with_cause(cause(server))
}

pub(crate) fn login_error(error: DatabaseError) -> SqlError {
    match error {
        DatabaseError::Unreachable { reason, .. } => SqlError::unreachable(reason),
        DatabaseError::Rejected { reason, .. } => SqlError::misconfigured(reason).with_cause(Cause::Login),
        other => SqlError::misconfigured(other.to_string()),
    }
}

/// Leaves out the error's detail, which may quote a whole row with personal data.
fn message(error: &PgDatabaseError) -> String {
    let mut text = format!("{} (SQLSTATE {})", error.message(), error.code());
    if let Some(outermost) = error.r#where().and_then(|context| context.lines().last()) {
        text += &format!(", context: {outermost}");
    }

    let advice = if cause(error) == Cause::RowSecurity {
        Some("Overdue must see all rows, so its user needs BYPASSRLS")
    } else if error.code() == UNDEFINED_TABLE && error.hint().is_none() {
        Some("check the name and its case, the URL's search_path, and the user's privilege USAGE on the schema")
    } else if error.code() == IDLE_IN_TRANSACTION {
        Some(
            "Overdue took too long between two statements, so the database undid the transaction; check whether a \
             query of the shop file returns far too many rows, or Overdue's machine is overloaded",
        )
    } else {
        error.hint()
    };
    if let Some(advice) = advice {
        text += &format!(": {advice}");
    }

    text
}

fn kind(error: &PgDatabaseError) -> ErrorKind {
    let is_in_function = error.r#where().is_some();
    let class = error.code().get(..2).unwrap_or_default();
    let is_invalid_statement = matches!(class, CLASS_SYNTAX_OR_ACCESS | CLASS_INVALID_SCHEMA);

    match error.code() {
        SERIALIZATION_FAILURE | DEADLOCK_DETECTED => ErrorKind::Busy,
        LOCK_NOT_AVAILABLE | QUERY_CANCELED => ErrorKind::Slow,
        // Poolers report their own failures as internal errors.
        code if means_busy(code) || class == CLASS_INTERNAL => ErrorKind::Unreachable,
        // Within a trigger, an invalid statement may affect only some orders.
        _ if is_invalid_statement && !is_in_function => ErrorKind::Misconfigured,
        _ => ErrorKind::Rejected,
    }
}

fn cause(error: &PgDatabaseError) -> Cause {
    match error.code() {
        INSUFFICIENT_PRIVILEGE if error.routine() == Some("check_enable_rls") => Cause::RowSecurity,
        INSUFFICIENT_PRIVILEGE => Cause::TablePrivilege,
        AMBIGUOUS_FUNCTION | DATATYPE_MISMATCH | UNDEFINED_FUNCTION | INDETERMINATE_DATATYPE => Cause::AmbiguousType,
        QUERY_CANCELED => Cause::Timeout,
        UNDEFINED_COLUMN => Cause::UnknownColumn,
        _ => Cause::Server,
    }
}
