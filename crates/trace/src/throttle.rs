use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Limits repeated warnings: each reason is logged at most every ten seconds. Clones share their counts.
#[derive(Debug, Clone, Default)]
pub struct Throttle {
    warnings: Arc<Mutex<HashMap<String, LastWarning>>>,
}

/// Last time at which a reason was logged, and the number of warnings suppressed since.
#[derive(Debug)]
struct LastWarning {
    at: Instant,
    suppressed: u64,
}

/// Minimum time between two warnings for the same reason.
const INTERVAL_MIN: Duration = Duration::from_secs(10);

/// Maximum number of reasons that are logged within [`INTERVAL_MIN`]. Without this limit, a reason that contains an
/// order's ID would be logged once per order.
const REASONS_MAX: usize = 5;

/// Time after which the count of suppressed warnings is forgotten.
const FORGOTTEN_AFTER: Duration = Duration::from_mins(10);

impl Throttle {
    /// Returns `Some` if a warning for this reason is to be logged now, with the number of warnings suppressed since
    /// the last one.
    #[must_use]
    pub fn lets_through(&self, reason: &str) -> Option<u64> {
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        warnings.retain(|_, last| last.at.elapsed() < FORGOTTEN_AFTER);

        let recent_reasons = warnings
            .values()
            .filter(|last| last.at.elapsed() < INTERVAL_MIN)
            .count();

        match warnings.get_mut(reason) {
            Some(last) if last.at.elapsed() < INTERVAL_MIN || recent_reasons >= REASONS_MAX => {
                last.suppressed += 1;
                None
            }
            None if recent_reasons >= REASONS_MAX => None,
            last => {
                let suppressed = last.map_or(0, |last| last.suppressed);
                warnings.insert(
                    reason.to_owned(),
                    LastWarning {
                        at: Instant::now(),
                        suppressed: 0,
                    },
                );
                Some(suppressed)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_reasons_and_reasons_over_the_limit_are_suppressed() {
        let throttle = Throttle::default();

        assert_eq!(throttle.lets_through("0"), Some(0));
        assert_eq!(throttle.lets_through("0"), None);

        for number in 1..REASONS_MAX {
            assert_eq!(throttle.lets_through(&number.to_string()), Some(0));
        }

        assert_eq!(throttle.lets_through("one more"), None);
    }

    #[test]
    fn suppressed_warnings_are_counted() {
        let throttle = Throttle::default();
        for _ in 0..4 {
            let _ = throttle.lets_through("again");
        }

        throttle.warnings.lock().unwrap().get_mut("again").unwrap().at = Instant::now() - INTERVAL_MIN;
        assert_eq!(throttle.lets_through("again"), Some(3));
    }
}
