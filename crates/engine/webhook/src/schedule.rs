//! Delays between the attempts to deliver an event.

use std::time::Duration;

use support::retry::jittered_by;

/// Delays recommended by Standard Webhooks 1.0, section "Deliverability and reliability": ten attempts within 75 hours.
const DELAYS: [Duration; 9] = [
    Duration::from_secs(5),
    Duration::from_mins(5),
    Duration::from_mins(30),
    Duration::from_hours(2),
    Duration::from_hours(5),
    Duration::from_hours(10),
    Duration::from_hours(14),
    Duration::from_hours(20),
    Duration::from_hours(24),
];

/// Maximum number of attempts per event.
pub const ATTEMPTS_MAX: u32 = DELAYS.len() as u32 + 1;

/// Fraction by which delays vary at random, so that events that failed together are not retried at the same moment.
const JITTER: f64 = 0.2;

/// Maximum pause that a receiver can request.
pub(crate) const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);

/// Returns the delay after this number of failed attempts, or `None` if there is no further one. `retry_after` is the
/// pause that the receiver requested.
#[must_use]
pub fn delay_after(attempts: u32, retry_after: Option<Duration>) -> Option<Duration> {
    let index = usize::try_from(attempts.checked_sub(1)?).ok()?;
    let delay = jittered_by(*DELAYS.get(index)?, JITTER);

    let requested = retry_after.unwrap_or_default().min(RETRY_AFTER_MAX);
    Some(delay.max(requested))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_follow_the_schedule_with_jitter() {
        let delays: Vec<Duration> = (1..ATTEMPTS_MAX)
            .map(|attempts| delay_after(attempts, None).unwrap())
            .collect();
        for (delay, nominal) in delays.iter().zip(DELAYS) {
            assert!(
                *delay >= nominal.mul_f64(0.79) && *delay <= nominal.mul_f64(1.21),
                "{delay:?} for {nominal:?}"
            );
        }

        assert_eq!(delay_after(ATTEMPTS_MAX, None), None);
        assert_eq!(delay_after(0, None), None);
    }

    #[test]
    fn retry_after_extends_the_delay_up_to_a_limit() {
        assert_eq!(
            delay_after(1, Some(Duration::from_mins(1))),
            Some(Duration::from_mins(1))
        );
        assert_eq!(delay_after(1, Some(Duration::from_hours(999))), Some(RETRY_AFTER_MAX));
        assert!(delay_after(9, Some(Duration::from_secs(1))).unwrap() > Duration::from_hours(19));
    }
}
