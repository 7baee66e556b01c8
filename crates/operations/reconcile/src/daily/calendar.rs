//! The days of the daily reconciliation, which all accounts share.

use gateway_statements::{Period, Schedule};
use time::{Date, Duration, OffsetDateTime, UtcOffset};

/// Minimum wait after the end of a day, in which the shop records its last payments.
const READY_AFTER_MIN: Duration = Duration::HOUR;

/// Age of the oldest day that is compared after an outage.
const CATCH_UP_MAX: Duration = Duration::days(90);

pub(super) struct Calendar {
    /// Zone of the daily statements, if an account has them.
    zone: Option<UtcOffset>,
    ready_after: Duration,
}

impl Calendar {
    pub(super) fn new(schedules: impl IntoIterator<Item = Schedule>) -> Self {
        let mut calendar = Self {
            zone: None,
            ready_after: READY_AFTER_MIN,
        };

        for schedule in schedules {
            if let Schedule::Daily { zone, ready_after, .. } = schedule {
                calendar.zone = Some(zone);
                calendar.ready_after = calendar.ready_after.max(ready_after);
            }
        }
        calendar
    }

    /// Returns the day that follows `latest`, if its statements are ready. The first day is the last one that is ready.
    pub(super) fn next_day(&self, latest: Option<Date>, now: OffsetDateTime) -> Option<Date> {
        let last_ready = (now - self.ready_after).to_offset(self.zone()).date().previous_day()?;
        let next = latest.map_or(Some(last_ready), Date::next_day)?;

        (next <= last_ready).then(|| next.max(last_ready - CATCH_UP_MAX))
    }

    /// Returns the period of a day. It includes the hours since `previous_end` that the change to UTC would skip after
    /// the last account with daily statements was removed.
    pub(super) fn period(&self, day: Date, previous_end: Option<OffsetDateTime>) -> Period {
        let mut period = Period::day(day, self.zone());

        if let (None, Some(end)) = (self.zone, previous_end) {
            period.since = period.since.min(end);
        }
        period
    }

    fn zone(&self) -> UtcOffset {
        self.zone.unwrap_or(UtcOffset::UTC)
    }
}

#[cfg(test)]
mod tests {
    use time::macros::{date, datetime, offset};

    use super::*;

    const DAILY: Schedule = Schedule::Daily {
        zone: offset!(+8),
        ready_after: Duration::hours(10),
        kept_for: Duration::days(90),
    };

    #[test]
    fn days_follow_each_other_when_all_statements_are_ready() {
        let calendar = Calendar::new([DAILY, Schedule::Continuous]);
        let ready = datetime!(2026-11-10 02:00 UTC);

        for (latest, now, expected) in [
            (None, ready, Some(date!(2026 - 11 - 09))),
            (None, ready - Duration::SECOND, Some(date!(2026 - 11 - 08))),
            (Some(date!(2026 - 11 - 09)), ready, None),
            (Some(date!(2026 - 11 - 01)), ready, Some(date!(2026 - 11 - 02))),
            (Some(date!(2025 - 11 - 01)), ready, Some(date!(2026 - 08 - 11))),
        ] {
            assert_eq!(calendar.next_day(latest, now), expected, "{latest:?} {now}");
        }
    }

    #[test]
    fn a_change_of_the_zone_skips_no_hours() {
        let before = Calendar::new([DAILY]).period(date!(2026 - 11 - 01), None);

        let after = Calendar::new([Schedule::Continuous]).period(date!(2026 - 11 - 02), Some(before.until));

        assert_eq!(after.since, datetime!(2026-11-01 16:00 UTC));
        assert_eq!(after.until, datetime!(2026-11-03 00:00 UTC));
    }
}
