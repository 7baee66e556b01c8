//! A span of time.

use time::macros::offset;
use time::{Date, Duration, OffsetDateTime, UtcOffset};

/// Zone of the times and days of WeChat Pay and Alipay.
pub const BEIJING: UtcOffset = offset!(+8);

/// Span of time that includes its start and excludes its end. The offset of `since` is the zone for displaying it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Period {
    /// Start.
    pub since: OffsetDateTime,
    /// End.
    pub until: OffsetDateTime,
}

impl Period {
    /// Returns a calendar day in this zone.
    #[must_use]
    pub fn day(date: Date, zone: UtcOffset) -> Self {
        let since = date.midnight().assume_offset(zone);

        Self {
            since,
            until: since.saturating_add(Duration::DAY),
        }
    }

    /// Returns the shortest period that includes both.
    #[must_use]
    pub fn through(self, other: Self) -> Self {
        Self {
            since: self.since.min(other.since),
            until: self.until.max(other.until),
        }
    }

    /// Returns true if all of the other period is in this one.
    #[must_use]
    pub fn encloses(self, other: Self) -> bool {
        self.since <= other.since && other.until <= self.until
    }

    /// Returns the span of an event whose time is known exactly.
    #[must_use]
    pub fn at(time: OffsetDateTime) -> Self {
        Self {
            since: time,
            until: time,
        }
    }

    /// Returns true if the time is in the period.
    #[must_use]
    pub fn contains(self, time: OffsetDateTime) -> bool {
        (self.since..self.until).contains(&time)
    }
}
