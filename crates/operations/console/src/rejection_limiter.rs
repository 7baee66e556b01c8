//! Rate limit for recording rejected actions.

use std::num::NonZeroU32;

use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};

/// Limits how many rejected actions of each operator are stored in `operator_actions`, so that a read-only user cannot
/// fill that table.
pub(crate) struct RejectionLimiter(DefaultKeyedRateLimiter<String>);

const PER_MINUTE: NonZeroU32 = NonZeroU32::new(6).unwrap();
const BURST: NonZeroU32 = NonZeroU32::new(60).unwrap();

impl Default for RejectionLimiter {
    fn default() -> Self {
        Self(RateLimiter::keyed(Quota::per_minute(PER_MINUTE).allow_burst(BURST)))
    }
}

impl RejectionLimiter {
    /// Returns true if one more rejected action of this operator may be recorded.
    pub(crate) fn allows(&self, operator: &str) -> bool {
        self.0.retain_recent();
        self.0.check_key(&operator.to_owned()).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_operator_has_a_separate_limit() {
        let limiter = RejectionLimiter::default();
        assert_eq!((0..100).filter(|_| limiter.allows("bob")).count(), 60);
        assert!(limiter.allows("carol"));
    }
}
