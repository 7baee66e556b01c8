//! Protection against replayed responses and notifications: their timestamp must be recent, and their nonce new.

use std::collections::{HashSet, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use time::OffsetDateTime;

/// Maximum difference between the clocks of both sides. It is the limit in WeChat Pay's own SDKs.
pub const SKEW_MAX: Duration = Duration::from_secs(300);

/// Maximum number of stored nonces. Above it, the oldest are removed. A response whose nonce was removed could be
/// replayed within [`SKEW_MAX`]. That risk is accepted, because the response would still be genuine, and describe a
/// state that the trade really had.
const NONCES_MAX: usize = 262_144;

/// Store of recent nonces, which detects responses that were received before.
#[derive(Debug, Default)]
pub struct ReplayGuard {
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    nonces: HashSet<String>,
    by_age: VecDeque<(OffsetDateTime, String)>,
}

impl ReplayGuard {
    /// Stores a nonce. Returns true if it is new.
    pub fn is_new(&self, nonce: &str, now: OffsetDateTime) -> bool {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        // A timestamp is accepted from `SKEW_MAX` before its time until `SKEW_MAX` after it. A nonce can therefore be
        // removed after twice that time, when `is_fresh` rejects its response anyway.
        while seen.by_age.front().is_some_and(|(at, _)| now - *at > 2 * SKEW_MAX) || seen.by_age.len() > NONCES_MAX {
            if let Some((_, oldest)) = seen.by_age.pop_front() {
                seen.nonces.remove(&oldest);
            }
        }
        if !seen.nonces.insert(nonce.to_owned()) {
            return false;
        }
        seen.by_age.push_back((now, nonce.to_owned()));
        true
    }
}

/// Returns true if a timestamp (seconds since 1970, as text) is close to the current time.
#[must_use]
pub fn is_fresh(timestamp: &str, now: OffsetDateTime) -> bool {
    let signed_at = timestamp.parse::<i64>().ok();
    signed_at.is_some_and(|at| now.unix_timestamp().abs_diff(at) < SKEW_MAX.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nonce_counts_once_until_it_is_too_old_to_be_replayed() {
        let guard = ReplayGuard::default();
        let now = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000);
        assert!(guard.is_new("a", now) && guard.is_new("b", now));
        assert!(!guard.is_new("a", now + SKEW_MAX));
        assert!(guard.is_new("c", now + 3 * SKEW_MAX));
        assert_eq!(guard.seen.lock().unwrap().nonces.len(), 1);
    }

    #[test]
    fn five_minutes_are_too_far_apart() {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000);
        assert!(is_fresh("1000299", now) && is_fresh("999701", now));
        for stale in ["1000300", "999700", "-1", "", "soon", "99999999999999999999"] {
            assert!(!is_fresh(stale, now), "{stale}");
        }
    }
}
