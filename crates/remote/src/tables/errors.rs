//! Errors of the shop's database as errors of an order store.

use mysql::{ShopError, ShopFault};
use store::StoreError;

pub(crate) fn store_error(error: ShopError) -> StoreError {
    let text = error.to_string();
    match error.fault {
        ShopFault::Unreachable => StoreError::Unavailable(text),
        ShopFault::Misconfigured => StoreError::Misconfigured(text),
        ShopFault::Busy => StoreError::Busy(text),
        ShopFault::Slow => StoreError::Slow(text),
        ShopFault::Refused => StoreError::Refused(text),
    }
}
