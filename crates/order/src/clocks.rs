//! Detects clock skew between the database and this process, so that a wrong clock does not close orders early.

use std::ops::RangeInclusive;

use time::{Duration, OffsetDateTime};

use crate::Deadline;

/// Maximum difference between two clocks that may decide whether a deadline has passed. Synchronized clocks differ by
/// much less. The limit is generous because a statement may wait for a lock between the readings of the two clocks.
const DIFFERENCE_MAX: Duration = Duration::minutes(5);

/// The clocks of the database and of this process are too far apart. One of them is wrong, and it is unknown which.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the database's clock shows {}, and the clock of this process {}: synchronize both machines by NTP; \
     until the clocks agree, no order closes and no timer fires here",
    whole_seconds(*.database),
    whole_seconds(*.process)
)]
pub struct ClocksDiffer {
    /// Time of the database.
    pub database: OffsetDateTime,
    /// Time of this process.
    pub process: OffsetDateTime,
}

/// Compares the clocks of the database and of this process.
///
/// # Errors
/// [`ClocksDiffer`] if they differ by more than five minutes. No deadline may be judged by either then.
pub fn compare_clocks(database: OffsetDateTime, process: OffsetDateTime) -> Result<(), ClocksDiffer> {
    if agreeing_times(process).contains(&database) {
        Ok(())
    } else {
        Err(ClocksDiffer { database, process })
    }
}

/// Returns the range in which the database's time agrees with this time of the process. Callers pass the range to an
/// SQL statement, which then compares the clocks itself at the moment of its change.
#[must_use]
pub fn agreeing_times(process: OffsetDateTime) -> RangeInclusive<OffsetDateTime> {
    process.saturating_sub(DIFFERENCE_MAX)..=process.saturating_add(DIFFERENCE_MAX)
}

fn whole_seconds(at: OffsetDateTime) -> Deadline {
    Deadline::at(at.replace_nanosecond(0).unwrap_or(at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_agree_up_to_five_minutes_in_both_directions() {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::milliseconds(1_700_000_000_500);

        for (skew_s, agree) in [
            (0, true),
            (300, true),
            (-300, true),
            (301, false),
            (-301, false),
            (7200, false),
        ] {
            assert_eq!(
                compare_clocks(now + Duration::seconds(skew_s), now).is_ok(),
                agree,
                "{skew_s} s"
            );
        }
    }

    #[test]
    fn the_error_shows_both_clocks_and_the_fix() {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::milliseconds(1_700_000_000_500);

        let text = compare_clocks(now + Duration::hours(2), now).unwrap_err().to_string();

        for part in [
            "database's clock shows 2023-11-15T00:13:20Z",
            "this process 2023-11-14T22:13:20Z",
            "NTP",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }
}
