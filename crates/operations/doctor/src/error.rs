use broker::BrokerError;
use database::DatabaseError;
use shop::SqlError;
use store::StoreError;

/// SQLSTATE of a missing privilege.
const INSUFFICIENT_PRIVILEGE: &str = "42501";

/// Error that aborts a check.
#[derive(Debug, thiserror::Error)]
pub enum DoctorError {
    /// This database is a copy of one that uses the same services.
    #[error("{0}")]
    CopiedDatabase(String),
    /// Another deployment owns the virtual host.
    #[error("{0}")]
    ForeignVhost(String),
    /// Marking the virtual host as owned by this database is not safe.
    #[error("{0}")]
    CannotMark(String),
    /// A request to RabbitMQ failed.
    #[error(transparent)]
    Broker(#[from] BrokerError),
    /// Connecting to PostgreSQL failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// A query through sqlx failed.
    #[error("{}", describe_sql_error(.0))]
    Sql(#[from] SqlError),
    /// A query through the store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Describes a failed statement for operators, with advice if a privilege is missing.
pub fn describe_sql_error(error: &SqlError) -> String {
    let Some(server_error) = error.as_database_error() else {
        return format!("database: {error}");
    };

    // Only the message is used, because sqlx appends a line number of PostgreSQL's source code.
    let message = server_error.message();
    if server_error.code().as_deref() == Some(INSUFFICIENT_PRIVILEGE) {
        format!("database: {message}; docs/database-roles.sql lists the privileges that each role needs")
    } else {
        format!("database: {message}")
    }
}
