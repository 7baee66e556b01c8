//! Errors of the schema check and of `overdue migrate`.

use crate::encoding::OtherEncoding;

/// Reason why this program cannot work with the schema.
#[derive(Debug, thiserror::Error)]
pub enum SchemaError {
    /// The schema lacks migrations that this program contains.
    #[error(
        "the database's schema is behind: it has version {found}, this program needs {needed}; run `overdue migrate`"
    )]
    Behind {
        /// Newest migration in the database, or 0.
        found: i64,
        /// Newest migration that this program contains.
        needed: i64,
    },

    /// The SQL functions are older than those of this program.
    #[error("the database's schema is behind: its SQL functions are older than this program's; run `overdue migrate`")]
    OldFunctions,

    /// The schema has newer migrations, and this program cannot work with them.
    #[error(
        "the database's schema is ahead: it has version {found}, but this program only supports {needed}; run a newer \
         overdue"
    )]
    Ahead {
        /// Newest migration in the database.
        found: i64,
        /// Newest migration that this program contains.
        needed: i64,
    },

    /// The tables are in a schema that is not in the search path.
    #[error(
        "Overdue's tables are in the schema {schema}, which is not in the search path ({search_path}): add \
         `?search_path={schema}` to the database URL"
    )]
    NotInSearchPath {
        /// Schema with the tables.
        schema: String,
        /// Search path of the session.
        search_path: String,
    },

    /// The database's encoding is not UTF-8.
    #[error(
        "the database stores text in {}, but Overdue needs UTF-8, and a database keeps its encoding; nothing was \
         changed. Run `create database {} template template0 encoding 'UTF8' locale 'C'`, and name that database in \
         the URL",
        .0.encoding,
        .0.new_database
    )]
    Encoding(OtherEncoding),

    /// The search path leads to another table first, such as an empty copy.
    #[error(
        "the search path ({search_path}) resolves to the table {found}, but Overdue's table is {own}: name only its \
         schema in the database URL (`?search_path={schema}`), or rename the other table"
    )]
    Shadowed {
        /// Table that statements would use.
        found: String,
        /// Table in the schema of `overdue_migrations`.
        own: String,
        /// Schema of Overdue's tables.
        schema: String,
        /// Search path of the session.
        search_path: String,
    },

    /// A migration was only applied in part, or its content differs from that in this program.
    #[error("the database's schema does not match this program: {0}; restore the migrations with which it was created")]
    Mismatch(String),

    /// The schema has a table or view `orders` that is not Overdue's.
    #[error(
        "the database has a table or view `orders` of its own, and Overdue has not created its tables here yet. There \
         are two options. Keep Overdue's tables apart in a schema: run `create schema overdue`, and add the parameter \
         `search_path=overdue` to the database URL of every process. Or let Overdue work on your own orders: create \
         its tables in such a schema first, then replace `orders`, `order_items` and `inventory` by views, as \
         docs/reference/own-tables.md describes"
    )]
    ForeignOrders,

    /// A migration failed and was rolled back.
    #[error(
        "migration {version} could not be applied and was rolled back: {reason}; correct the cause, then run `overdue \
         migrate` again"
    )]
    NotApplied {
        /// Number of the migration.
        version: i64,
        /// Error message of the database.
        reason: String,
    },

    /// The SQL functions could not be replaced, for this reason.
    #[error(
        "the SQL functions could not be replaced and stay as they were: {0}; correct the cause, then run `overdue \
         migrate` again"
    )]
    FunctionsNotApplied(String),

    /// The database returned an error.
    #[error("cannot read the schema's version: {0}")]
    Database(#[from] sqlx::Error),
}
