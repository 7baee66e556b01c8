//! Differences between the SQL of the supported databases that matter for reading a statement.

mod mysql;
mod postgres;

use sqlparser::dialect::{Dialect, MySqlDialect, PostgreSqlDialect};

pub(crate) use self::mysql::{COMPOUND_UNITS, EXECUTABLE_COMMENTS, MODIFIERS, ROW_COUNT};

/// Variant of SQL in which a shop file is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Syntax {
    /// MySQL and MariaDB.
    MySql,
    /// PostgreSQL.
    Postgres,
}

/// Inputs of a function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FunctionKind {
    /// Only its arguments and the clock.
    Scalar,
    /// Several rows.
    Aggregate,
    /// Possibly the state of the session or of tables, which it does not change.
    ReadOnly,
    /// Anything: it may be a stored function that reads and changes tables.
    Unknown,
}

impl Syntax {
    /// Recognizes the database by the scheme of its URL, which may have additions as in `jdbc:mysql` or
    /// `postgresql+psycopg`.
    pub fn of_url(url: &str) -> Option<Self> {
        let url = url.trim().to_lowercase();

        match url.trim_start_matches("jdbc:").split([':', '+']).next()? {
            "mysql" | "mariadb" | "mysql2" | "trilogy" => Some(Self::MySql),
            "postgres" | "postgresql" | "pgsql" | "postgis" => Some(Self::Postgres),
            _ => None,
        }
    }

    /// Returns a name as a quoted identifier.
    pub fn quoted(self, name: &str) -> String {
        match self {
            Self::MySql => format!("`{}`", name.replace('`', "``")),
            Self::Postgres => format!("\"{}\"", name.replace('"', "\"\"")),
        }
    }

    pub(crate) fn grammar(self) -> &'static dyn Dialect {
        match self {
            Self::MySql => &MySqlDialect {},
            Self::Postgres => &PostgreSqlDialect {},
        }
    }

    /// Classifies a call by its name in lower case, including any quotes and database.
    pub(crate) fn function_kind(self, name: &str, has_arguments: bool) -> FunctionKind {
        let is_among = |names: &str| names.split(' ').any(|known| known == name);

        match self {
            Self::MySql if is_among(mysql::SCALARS) => FunctionKind::Scalar,
            Self::MySql if is_among(mysql::AGGREGATES) => FunctionKind::Aggregate,
            Self::MySql if is_among(mysql::NEWER_SCALARS) => FunctionKind::ReadOnly,
            Self::MySql if matches!(name, ROW_COUNT | "last_insert_id") && !has_arguments => FunctionKind::ReadOnly,
            Self::Postgres if is_among(postgres::SCALARS) => FunctionKind::Scalar,
            Self::Postgres if is_among(postgres::AGGREGATES) => FunctionKind::Aggregate,
            _ => FunctionKind::Unknown,
        }
    }
}
