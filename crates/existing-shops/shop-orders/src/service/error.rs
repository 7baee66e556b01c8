//! Failures of calls to the shop's service, and their conversion to `StoreError`, by which the worker decides how to
//! retry. An item is one order in the body of a request.

use store::StoreError;

/// Failure of an HTTP call to the shop's order service.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ServiceError {
    /// The service is not available now. The call may or may not have taken effect.
    #[error("the shop's service cannot be used now: {0}")]
    Unavailable(String),
    /// The service did not respond in time. The call may or may not have taken effect, and fewer items may be faster.
    #[error("the shop's service is too slow: {0}")]
    Slow(String),
    /// The request is larger than the service accepts, or the response is larger than Overdue reads.
    #[error("a request to the shop's service, or its response, is too large")]
    TooLarge,
    /// The service returned this error status for this path. One of the items may be the cause, and some may have been
    /// handled.
    #[error("the shop's service returned HTTP {0} for {1}")]
    Failed(u16, String),
    /// The signed response does not follow the contract. One of the items may be the cause.
    #[error("the shop's service does not follow the contract: {0}")]
    InvalidResponse(String),
    /// The responding server does not implement this contract with this secret.
    #[error("the settings of the shop's service are wrong: {0}")]
    Misconfigured(String),
}

impl ServiceError {
    /// Returns true if the call may succeed with fewer or other items.
    pub(crate) fn may_be_due_to_items(&self) -> bool {
        !matches!(self, Self::Unavailable(_) | Self::Misconfigured(_))
    }
}

impl From<ServiceError> for StoreError {
    fn from(error: ServiceError) -> Self {
        let message = error.to_string();
        match error {
            ServiceError::Unavailable(_) => Self::Unavailable(message),
            ServiceError::Failed(400 | 422, _) | ServiceError::TooLarge => Self::Rejected(message),
            // `StoreError::Slow` makes the caller repeat the request with fewer orders, which shows whether a single
            // order is the cause. It is therefore also used for errors that have nothing to do with time.
            ServiceError::Failed(..) | ServiceError::InvalidResponse(_) | ServiceError::Slow(_) => Self::Slow(message),
            ServiceError::Misconfigured(_) => Self::Misconfigured(message),
        }
    }
}
