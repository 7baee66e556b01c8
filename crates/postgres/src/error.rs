//! Classifies the errors of driver and server (<https://www.postgresql.org/docs/current/errcodes-appendix.html>).

use connector::ErrorKind;
use database::{DatabaseError, means_busy};
use sql_connector::{Cause, SqlError};
use sqlx::postgres::PgDatabaseError;

pub(crate) fn sql_error(error: sqlx::Error) -> SqlError {
    let Some(server) = error.as_database_error().and_then(|error| error.try_downcast_ref()) else {
        return SqlError::new(ErrorKind::Unreachable, trace::causes(&error));
    };

    let mut error = SqlError::new(kind(server), message(server));
    error.cause = cause(server);
    error
}

pub(crate) fn login_error(error: DatabaseError) -> SqlError {
    match error {
        DatabaseError::Unreachable { reason, .. } => SqlError::new(ErrorKind::Unreachable, reason),
        DatabaseError::Refused { reason, .. } => {
            let mut error = SqlError::new(ErrorKind::Misconfigured, reason);
            error.cause = Cause::Login;
            error
        }
        other => SqlError::new(ErrorKind::Misconfigured, other.to_string()),
    }
}

/// Leaves out the error's detail, which may quote a whole row with personal data.
fn message(error: &PgDatabaseError) -> String {
    let mut text = format!("{} (SQLSTATE {})", error.message(), error.code());
    if let Some(outermost) = error.r#where().and_then(|context| context.lines().last()) {
        text += &format!(", context: {outermost}");
    }

    let advice = match error.code() {
        _ if cause(error) == Cause::RowSecurity => Some("Overdue must see all rows, so its user needs BYPASSRLS"),
        "42P01" if error.hint().is_none() => {
            Some("check the name and its case, the URL's search_path, and the user's privilege USAGE on the schema")
        }
        _ => error.hint(),
    };
    if let Some(advice) = advice {
        text += &format!(": {advice}");
    }
    text
}

fn kind(error: &PgDatabaseError) -> ErrorKind {
    let is_in_function = error.r#where().is_some();

    match (error.code(), error.code().get(..2).unwrap_or_default()) {
        // Serialization failure; deadlock.
        ("40001" | "40P01", _) => ErrorKind::Busy,
        // A lock or the statement has timed out.
        ("55P03" | "57014", _) => ErrorKind::Slow,
        // Poolers report their own failures as internal errors.
        (code, class) if means_busy(code) || class == "XX" => ErrorKind::Unreachable,
        // Syntax, names, types and privileges. Within a trigger, such an error may concern only some orders.
        (_, "42" | "3F") if !is_in_function => ErrorKind::Misconfigured,
        _ => ErrorKind::Refused,
    }
}

fn cause(error: &PgDatabaseError) -> Cause {
    match error.code() {
        "42501" if error.routine() == Some("check_enable_rls") => Cause::RowSecurity,
        "42501" => Cause::TablePrivilege,
        "42725" | "42804" | "42883" | "42P18" => Cause::AmbiguousType,
        "57014" => Cause::Timeout,
        _ => Cause::Server,
    }
}
