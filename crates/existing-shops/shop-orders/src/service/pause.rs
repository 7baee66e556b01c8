//! Honors the `Retry-After` header of the shop's service.

use std::time::{Duration, Instant};

use http::HeaderMap;
use http::header::RETRY_AFTER;
use parking_lot::Mutex;

use crate::service::error::ServiceError;

/// End of the pause that the shop's service has requested by `Retry-After`. Until then, calls fail without being sent.
#[derive(Default)]
pub(crate) struct Pause(Mutex<Option<Instant>>);

/// Maximum pause that the service can request.
const PAUSE_MAX: Duration = Duration::from_mins(1);

impl Pause {
    /// Returns an error while the pause lasts.
    pub(crate) fn check(&self) -> Result<(), ServiceError> {
        let until = *self.0.lock();
        match until.and_then(|until| until.checked_duration_since(Instant::now())) {
            Some(left) => Err(ServiceError::Unavailable(format!(
                "it requested a pause, for {} s more",
                left.as_secs() + 1
            ))),
            None => Ok(()),
        }
    }

    /// Extends the pause to at least this time from now.
    pub(crate) fn extend(&self, wait: Duration) {
        let mut until = self.0.lock();
        let requested = Instant::now() + wait.min(PAUSE_MAX);
        *until = (*until).max(Some(requested));
    }
}

/// Returns the pause in `Retry-After` if it is a number of seconds. Dates are ignored, because they depend on both
/// clocks.
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}
