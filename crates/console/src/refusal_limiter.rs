use std::num::NonZeroU32;

use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};

/// Limits how many refused actions of each operator are stored in `operator_actions`, so that a user without the right
/// to act cannot fill that table.
pub(crate) struct RefusalLimiter(DefaultKeyedRateLimiter<String>);

const PER_MINUTE: NonZeroU32 = NonZeroU32::new(6).unwrap();
const BURST: NonZeroU32 = NonZeroU32::new(60).unwrap();

impl Default for RefusalLimiter {
    fn default() -> Self {
        Self(RateLimiter::keyed(Quota::per_minute(PER_MINUTE).allow_burst(BURST)))
    }
}

impl RefusalLimiter {
    /// Returns true if one more refused action of this operator may be recorded.
    pub(crate) fn allows(&self, operator: &str) -> bool {
        self.0.retain_recent();
        self.0.check_key(&operator.to_owned()).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_operators_refusals_do_not_hide_those_of_others() {
        let limiter = RefusalLimiter::default();
        assert_eq!((0..100).filter(|_| limiter.allows("bob")).count(), 60);
        assert!(limiter.allows("carol"));
    }
}
