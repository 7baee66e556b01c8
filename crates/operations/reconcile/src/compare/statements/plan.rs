//! Divides the requested time into the periods of a gateway's statements.

use std::iter::successors;

use gateway_statements::{Period, Schedule};
use time::{Duration, OffsetDateTime};

/// Statements to download, and the requested times that they leave out.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// Periods of at most a day each.
    pub(crate) periods: Vec<Period>,
    /// Days that the gateway does not keep.
    pub(crate) expired: Option<Period>,
    /// Time after the latest statement that should be ready, if no end was requested.
    pub(crate) not_due: Option<Period>,
}

impl Plan {
    pub(crate) fn new(
        schedule: Schedule,
        since: OffsetDateTime,
        until: Option<OffsetDateTime>,
        now: OffsetDateTime,
    ) -> Self {
        let end = until.map_or(now, |until| until.min(now));
        let Schedule::Daily {
            zone,
            ready_after,
            kept_for,
        } = schedule
        else {
            let periods = days(since, end).filter_map(|day| between(day.since, day.until.min(end)));
            return Self {
                periods: periods.collect(),
                ..Self::default()
            };
        };

        let midnight_before = |time: OffsetDateTime| Period::day(time.to_offset(zone).date(), zone).since;
        let first = midnight_before(since.min(now));
        let oldest = midnight_before(now - kept_for);
        let ready = midnight_before(now - ready_after);

        // If no statement is due, the gateway is asked anyway, so that the report has its response.
        let last = if until.is_none() && first < ready { ready } else { end };

        Self {
            periods: days(first.max(oldest), last).collect(),
            expired: between(first, oldest.min(last)),
            not_due: between(last, end),
        }
    }
}

/// Returns the spans of 24 hours from `since` on that begin before `until`.
fn days(since: OffsetDateTime, until: OffsetDateTime) -> impl Iterator<Item = Period> {
    successors(Some(since), |start| start.checked_add(Duration::DAY))
        .take_while(move |start| *start < until)
        .map(|since| Period {
            since,
            until: since + Duration::DAY,
        })
}

fn between(since: OffsetDateTime, until: OffsetDateTime) -> Option<Period> {
    (since < until).then_some(Period { since, until })
}
