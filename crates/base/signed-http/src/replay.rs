//! Protection against replayed responses and notifications: their timestamp must be recent, and their nonce new.

use std::collections::{HashSet, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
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
    recent: Mutex<RecentNonces>,
}

#[derive(Debug, Default)]
struct RecentNonces {
    nonces: HashSet<String>,
    /// The same nonces with the time of their arrival, oldest first.
    by_age: VecDeque<(OffsetDateTime, String)>,
}

impl ReplayGuard {
    /// Stores a nonce. Returns true if it is new.
    pub fn is_new(&self, nonce: &str, now: OffsetDateTime) -> bool {
        let mut recent = self.recent.lock();

        recent.evict(now);

        if !recent.nonces.insert(nonce.to_owned()) {
            return false;
        }
        recent.by_age.push_back((now, nonce.to_owned()));
        true
    }
}

impl RecentNonces {
    /// Removes expired nonces, and the oldest ones above `NONCES_MAX`.
    fn evict(&mut self, now: OffsetDateTime) {
        while let Some((received_at, oldest)) = self.by_age.front() {
            // A timestamp is accepted from `SKEW_MAX` before its time until `SKEW_MAX` after it. A nonce can therefore
            // be removed after twice that time, when `is_fresh` rejects its response anyway.
            let is_expired = now - *received_at > 2 * SKEW_MAX;
            if !is_expired && self.by_age.len() <= NONCES_MAX {
                break;
            }

            self.nonces.remove(oldest);
            self.by_age.pop_front();
        }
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
    fn nonces_are_accepted_once_and_evicted_when_they_expire() {
        let guard = ReplayGuard::default();
        let now = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000);

        assert!(guard.is_new("a", now));
        assert!(guard.is_new("b", now));
        assert!(!guard.is_new("a", now + SKEW_MAX));

        assert!(guard.is_new("c", now + 3 * SKEW_MAX));
        assert_eq!(guard.recent.lock().nonces.len(), 1);
    }

    #[test]
    fn timestamps_are_fresh_within_five_minutes() {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000);

        assert!(is_fresh("1000299", now));
        assert!(is_fresh("999701", now));
        for stale in ["1000300", "999700", "-1", "", "soon", "99999999999999999999"] {
            assert!(!is_fresh(stale, now), "{stale}");
        }
    }
}
