//! Errors of the shop's database as errors of an order store.

use connector::{ConnectorError, ErrorKind};
use store::StoreError;

pub(crate) fn store_error(error: ConnectorError) -> StoreError {
    let text = error.to_string();
    match error.kind {
        ErrorKind::Unreachable => StoreError::Unavailable(text),
        ErrorKind::Misconfigured => StoreError::Misconfigured(text),
        ErrorKind::Busy => StoreError::Busy(text),
        ErrorKind::Slow => StoreError::Slow(text),
        ErrorKind::Refused => StoreError::Refused(text),
    }
}
