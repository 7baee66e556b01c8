//! Periods that the charts can cover, each divided into intervals of equal length.

use std::time::Duration;

use helpdesk::Locale;
use store::monitoring::TOTALS_RETENTION;
use time::OffsetDateTime;

use crate::snapshot::MINUTES;
use crate::text::charts::Texts;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Period {
    Hour,
    Day,
    Month,
}

impl Period {
    pub(super) const ALL: [Self; 3] = [Self::Hour, Self::Day, Self::Month];

    /// Returns the period with this name, or the hour.
    pub(super) fn parse(name: &str) -> Self {
        Self::ALL
            .into_iter()
            .find(|period| period.name().eq_ignore_ascii_case(name))
            .unwrap_or(Self::Hour)
    }

    /// Returns the value of the query parameter `period`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Hour => "hour",
            Self::Day => "day",
            Self::Month => "month",
        }
    }

    pub(super) fn title(self, texts: Texts) -> &'static str {
        match self {
            Self::Hour => texts.hour(),
            Self::Day => texts.day(),
            Self::Month => texts.month(),
        }
    }

    /// Returns the time that one point covers.
    pub(super) fn interval(self) -> Duration {
        Duration::from_mins(match self {
            Self::Hour => 1,
            Self::Day => 10,
            Self::Month => 6 * 60,
        })
    }

    /// Returns the number of intervals before the current one.
    pub(super) fn intervals(self) -> u32 {
        match self {
            Self::Hour => MINUTES,
            Self::Day => 24 * 6,
            // The oldest interval is left out, because some of its minutes are deleted already.
            Self::Month => (TOTALS_RETENTION.as_secs() / self.interval().as_secs()) as u32 - 1,
        }
    }

    /// Returns the label of a round local time within the interval that starts at `at`, if there is one, and its
    /// position in the interval, from 0 to 1.
    pub(super) fn tick(self, at: OffsetDateTime, locale: &Locale) -> Option<(f64, String)> {
        let (spacing_minutes, pattern) = match self {
            Self::Hour => (15, "%H:%M"),
            Self::Day => (6 * 60, "%H:%M"),
            Self::Month => (7 * 24 * 60, "%m-%d"),
        };

        let local_s = at.unix_timestamp() + i64::from(locale.offset_s(at));
        let until_tick = time::Duration::seconds((-local_s).rem_euclid(spacing_minutes * 60));
        let position = until_tick / self.interval();

        (position < 1.0).then(|| (position, locale.format(at + until_tick, pattern)))
    }

    /// Returns the start of an interval in as few characters as identify it within the period.
    pub(super) fn short_time(self, at: OffsetDateTime, locale: &Locale) -> String {
        locale.format(at, if self == Self::Hour { "%H:%M" } else { "%m-%d %H:%M" })
    }
}
