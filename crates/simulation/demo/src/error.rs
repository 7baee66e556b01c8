use database::DatabaseError;
use shop::{OrderError, SqlError};
use store::StoreError;

/// Error that aborts the demo. Wrong results of a completed demo are listed in its [`crate::Report`] instead.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// The demo cannot run with these settings. The message includes the fix.
    #[error("{0}")]
    Settings(String),
    /// The shop's database cannot be reached.
    #[error("{0}")]
    ShopUnreachable(String),
    /// Connecting to Overdue's database failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// A statement of the simulated shop failed.
    #[error(transparent)]
    Sql(#[from] SqlError),
    /// An order could not be created or changed.
    #[error(transparent)]
    Order(#[from] OrderError),
    /// A query of Overdue's state failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Any other error.
    #[error(transparent)]
    Other(#[from] anyhow::Error),
}
