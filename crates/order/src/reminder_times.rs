use std::time::Duration;

/// Times before the deadline at which an unpaid order gets a reminder. The default is none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReminderTimes(Vec<i32>);

/// Error for invalid [`ReminderTimes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadReminderTimes {
    /// There are more than eight different times.
    #[error("an order can have at most {TIMES_MAX} reminders")]
    TooMany,
    /// A time is too short, too long, or has a fraction of a second.
    #[error("a reminder comes a whole number of seconds before the deadline, from one second to ten years")]
    OutOfRange,
}

/// Maximum number of times, and the longest time (ten years). The table `order_options` has the same limits.
const TIMES_MAX: usize = 8;
const SECONDS_MAX: i32 = 3653 * 24 * 3600;

impl ReminderTimes {
    /// Sorts the times, and removes duplicates.
    ///
    /// # Errors
    /// [`BadReminderTimes`] names the limit that they exceed.
    pub fn new(times: impl IntoIterator<Item = Duration>) -> Result<Self, BadReminderTimes> {
        let mut seconds = times.into_iter().map(whole_seconds).collect::<Result<Vec<i32>, _>>()?;
        seconds.sort_unstable();
        seconds.dedup();

        if seconds.len() > TIMES_MAX {
            Err(BadReminderTimes::TooMany)
        } else {
            Ok(Self(seconds))
        }
    }

    /// Returns the times in seconds, starting with the one nearest to the deadline.
    #[must_use]
    pub fn seconds(&self) -> &[i32] {
        &self.0
    }

    /// Returns how long before the deadline the first reminder comes, or `None` if there are no reminders.
    #[must_use]
    pub fn longest(&self) -> Option<Duration> {
        self.0
            .last()
            .map(|seconds| Duration::from_secs(seconds.unsigned_abs().into()))
    }
}

fn whole_seconds(time: Duration) -> Result<i32, BadReminderTimes> {
    match i32::try_from(time.as_secs()) {
        Ok(seconds @ 1..=SECONDS_MAX) if time.subsec_nanos() == 0 => Ok(seconds),
        _ => Err(BadReminderTimes::OutOfRange),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from_ms(milliseconds: &[u64]) -> Result<ReminderTimes, BadReminderTimes> {
        ReminderTimes::new(milliseconds.iter().copied().map(Duration::from_millis))
    }

    #[test]
    fn times_are_sorted_and_deduplicated() {
        assert_eq!(from_ms(&[600_000, 1_000, 600_000]).unwrap().seconds(), [1, 600]);
    }

    #[test]
    fn fractional_and_out_of_range_times_are_rejected() {
        for wrong in [0, 500, 1_500, 3654 * 86_400_000, u64::MAX] {
            assert_eq!(from_ms(&[wrong]), Err(BadReminderTimes::OutOfRange), "{wrong}");
        }
    }

    #[test]
    fn at_most_eight_times_are_allowed() {
        let nine: Vec<u64> = (1..=9).map(|seconds| seconds * 1000).collect();

        assert!(from_ms(&nine[..8]).is_ok());
        assert_eq!(from_ms(&nine), Err(BadReminderTimes::TooMany));
    }
}
