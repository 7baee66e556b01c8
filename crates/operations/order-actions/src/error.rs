//! Errors of a change.

use database::DatabaseError;
use helpdesk::{ActionError, HelpdeskError};
use shop::OrderError;
use store::StoreError;
use worker::CheckError;

/// Reason why an order was not extended or closed, or a decision about its payment was not stored.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    /// The deployment or the shop's order does not allow the change.
    #[error(transparent)]
    Rejected(#[from] ActionError),
    /// The order in Overdue's database does not allow the change, or a statement has failed.
    #[error(transparent)]
    Order(#[from] OrderError),
    /// The order or its records cannot be read.
    #[error(transparent)]
    Read(#[from] CheckError),
    /// No connection to the database is available.
    #[error(transparent)]
    Connection(#[from] DatabaseError),
}

impl From<sqlx::Error> for ChangeError {
    fn from(error: sqlx::Error) -> Self {
        Self::Order(error.into())
    }
}

impl From<StoreError> for ChangeError {
    fn from(error: StoreError) -> Self {
        Self::Read(error.into())
    }
}

impl From<HelpdeskError> for ChangeError {
    fn from(error: HelpdeskError) -> Self {
        match error {
            HelpdeskError::Store(error) => error.into(),
            HelpdeskError::Order(error) => error.into(),
        }
    }
}
