//! Errors of the helpdesk.

/// Failure to read Overdue's database. An unavailable shop is part of a result instead, which is then incomplete.
#[derive(Debug, thiserror::Error)]
pub enum HelpdeskError {
    /// Overdue's records could not be read.
    #[error(transparent)]
    Store(#[from] store::StoreError),
    /// An order could not be read.
    #[error(transparent)]
    Order(#[from] shop::OrderError),
}
