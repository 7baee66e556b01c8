use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use time::format_description::well_known::Rfc3339;
use time::{OffsetDateTime, UtcOffset};

/// Time until which an order can be paid: an absolute instant in UTC, in whole microseconds as in PostgreSQL. Retries,
/// moves between lanes and restarts do not change it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Deadline(OffsetDateTime);

/// Error for a string that is not an instant in RFC 3339 form.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an instant in RFC 3339 form, such as 2026-11-22T08:30:00Z")]
pub struct BadDeadline(String);

impl Deadline {
    /// Deadline of an order that never falls due.
    pub const NEVER: Self = Self(time::macros::datetime!(9000-01-01 0:00 UTC));

    /// Returns the deadline at `instant`, truncated to whole microseconds.
    #[must_use]
    pub fn at(instant: OffsetDateTime) -> Self {
        // At the edges of the calendar there may be no such instant in UTC; then it stays as it is.
        let utc = instant.checked_to_offset(UtcOffset::UTC).unwrap_or(instant);
        let nanosecond = utc.nanosecond() / 1_000 * 1_000;
        Self(utc.replace_nanosecond(nanosecond).unwrap_or(utc))
    }

    /// Returns the deadline as a plain instant.
    #[must_use]
    pub fn instant(self) -> OffsetDateTime {
        self.0
    }

    /// Returns the time left until the deadline, or zero if it has passed.
    #[must_use]
    pub fn remaining(self, now: OffsetDateTime) -> Duration {
        Duration::try_from(self.0 - now).unwrap_or(Duration::ZERO)
    }

    /// Returns true if the order never falls due: databases return a missing or infinite deadline as the year 9000.
    #[must_use]
    pub fn is_never(self) -> bool {
        self.0.year() >= 9000
    }

    /// Returns true if the deadline has passed at `now`.
    #[must_use]
    pub fn is_past(self, now: OffsetDateTime) -> bool {
        now >= self.0
    }
}

impl FromStr for Deadline {
    type Err = BadDeadline;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        OffsetDateTime::parse(text, &Rfc3339)
            .map(Self::at)
            .map_err(|_| BadDeadline(text.to_owned()))
    }
}

impl fmt::Display for Deadline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Years outside 0 to 9999 have no RFC 3339 form; `time` writes them in its own.
        match self.0.format(&Rfc3339) {
            Ok(text) => f.write_str(&text),
            Err(_) => write!(f, "{}", self.0),
        }
    }
}

impl fmt::Debug for Deadline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_time_ends_at_zero() {
        let deadline: Deadline = "2026-11-22T08:30:00.5Z".parse().unwrap();
        let now = deadline.instant();

        assert_eq!(
            deadline.remaining(now - Duration::from_millis(1500)),
            Duration::from_millis(1500)
        );
        assert_eq!(deadline.remaining(now), Duration::ZERO);
        assert_eq!(deadline.remaining(now + Duration::from_hours(1)), Duration::ZERO);

        assert!(deadline.is_past(now));
        assert!(!deadline.is_past(now - Duration::from_micros(1)));
    }

    #[test]
    fn deadlines_are_converted_to_utc_and_truncated_to_microseconds() {
        let deadline: Deadline = "2026-11-22T09:30:00.123456789+01:00".parse().unwrap();

        assert_eq!(deadline.to_string(), "2026-11-22T08:30:00.123456Z");
    }

    #[test]
    fn parsing_requires_only_valid_rfc_3339() {
        assert!("22.11.2026".parse::<Deadline>().is_err());

        // The instant has no representation in UTC, where it would lie in the year 10000.
        assert!("9999-12-31T23:59:59-23:59".parse::<Deadline>().is_ok());
    }

    #[test]
    fn a_deadline_in_the_year_9000_never_falls_due() {
        let is_never = |text: &str| text.parse::<Deadline>().unwrap().is_never();

        assert!(is_never("9000-01-01T00:00:00Z"));
        assert!(!is_never("8999-12-31T23:59:59Z"));
    }
}
