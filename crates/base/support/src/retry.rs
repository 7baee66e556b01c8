//! Exponential back-off with jitter for retries. Start with [`Policy`]. This is the only crate that uses the library
//! `backoff`, which is unmaintained, so that it can be replaced in one place.

use std::time::Duration;

use backoff::ExponentialBackoff;
use backoff::backoff::Backoff as _;

/// Range of the delays between retries. They double from `initial` up to `max`, and each is changed at random by up to
/// half of itself, so that many clients do not retry at the same moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// First delay, before it is randomised.
    pub initial: Duration,
    /// Maximum delay, before it is randomised.
    pub max: Duration,
}

impl Policy {
    /// Policy for reconnecting to a server that is down: from a quarter of a second to ten seconds.
    pub const RECONNECT: Self = Self {
        initial: Duration::from_millis(250),
        max: Duration::from_secs(10),
    };

    /// Returns the delay before attempt number `attempt` (from 1), without randomisation.
    #[must_use]
    pub fn nominal(self, attempt: u32) -> Duration {
        let doublings = attempt.saturating_sub(1).min(31);
        self.initial.saturating_mul(1 << doublings).min(self.max)
    }

    /// Returns the delay before attempt number `attempt` (from 1).
    #[must_use]
    pub fn delay(self, attempt: u32) -> Duration {
        jittered(self.nominal(attempt))
    }

    /// Returns a new, endless sequence of delays.
    #[must_use]
    pub fn delays(self) -> Delays {
        Delays(ExponentialBackoff {
            current_interval: self.initial,
            initial_interval: self.initial,
            max_interval: self.max,
            multiplier: 2.0,
            randomization_factor: 0.5,
            // The default of the library gives up after 15 minutes, but an outage may last longer.
            max_elapsed_time: None,
            ..ExponentialBackoff::default()
        })
    }
}

/// Changes a delay at random by up to half of itself.
#[must_use]
pub fn jittered(delay: Duration) -> Duration {
    let policy = Policy {
        initial: delay,
        max: delay,
    };

    policy.delays().next_delay()
}

/// Changes a delay at random by up to this fraction of itself (0 to 1).
#[must_use]
pub fn jittered_by(delay: Duration, fraction: f64) -> Duration {
    let policy = Policy {
        initial: delay,
        max: delay,
    };
    let mut delays = policy.delays();
    delays.0.randomization_factor = fraction;

    delays.next_delay()
}

/// Endless sequence of growing delays.
#[derive(Debug)]
pub struct Delays(ExponentialBackoff);

impl Delays {
    /// Returns the next delay.
    pub fn next_delay(&mut self) -> Duration {
        // `None` would mean that the maximum total time has passed, but there is none.
        self.0.next_backoff().unwrap_or(self.0.max_interval)
    }

    /// Starts again with the first delay, after a success.
    pub fn reset(&mut self) {
        self.0.reset();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: Policy = Policy {
        initial: Duration::from_millis(100),
        max: Duration::from_secs(1),
    };

    #[track_caller]
    fn assert_within_jitter(delay: Duration, nominal_ms: u64) {
        let range = Duration::from_millis(nominal_ms / 2)..=Duration::from_millis(nominal_ms * 3 / 2);
        assert!(range.contains(&delay), "{delay:?} is not around {nominal_ms} ms");
    }

    #[test]
    fn delays_grow_to_the_maximum_and_stay_there_until_reset() {
        let mut delays = POLICY.delays();

        for nominal_ms in [100, 200, 400, 800] {
            assert_within_jitter(delays.next_delay(), nominal_ms);
        }
        for _ in 0..1_000 {
            assert_within_jitter(delays.next_delay(), 1_000);
        }

        delays.reset();
        assert_within_jitter(delays.next_delay(), 100);
    }

    #[test]
    fn a_zero_delay_has_no_jitter() {
        assert_eq!(jittered(Duration::ZERO), Duration::ZERO);
    }

    #[test]
    fn the_delay_follows_from_the_attempt_number() {
        for (attempt, nominal_ms) in [(0, 100), (1, 100), (2, 200), (4, 800), (5, 1_000), (u32::MAX, 1_000)] {
            assert_eq!(
                POLICY.nominal(attempt),
                Duration::from_millis(nominal_ms),
                "attempt {attempt}"
            );
            assert_within_jitter(POLICY.delay(attempt), nominal_ms);
        }
    }
}
