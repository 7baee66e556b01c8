//! Errors of the shop's database as errors of an order store.

use connector::{ConnectorError, ErrorKind};
use store::StoreError;

/// Converts an error of the shop's database.
#[must_use]
pub fn store_error(error: ConnectorError) -> StoreError {
    let message = error.to_string();
    match error.kind {
        ErrorKind::Unreachable => StoreError::Unavailable(message),
        ErrorKind::Misconfigured => StoreError::Misconfigured(message),
        ErrorKind::Busy => StoreError::Busy(message),
        ErrorKind::Slow => StoreError::Slow(message),
        ErrorKind::Rejected => StoreError::Rejected(message),
    }
}
