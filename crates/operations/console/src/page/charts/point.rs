//! Values of the charts, one point per interval.

use std::time::Duration;

use store::monitoring::{Count, Totals};
use time::OffsetDateTime;

use super::period::Period;

/// Values of one interval. `None` means that a value was not measured.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Point {
    /// Start of the interval, in UTC.
    pub(super) at: OffsetDateTime,
    /// Closed orders per minute. `None` means that no process has reported anything.
    pub(super) closed: Option<f64>,
    /// Paid orders per minute.
    pub(super) paid: Option<f64>,
    pub(super) p50: Option<Duration>,
    pub(super) p99: Option<Duration>,
    pub(super) max: Option<Duration>,
    pub(super) parked_messages: Option<Count>,
    pub(super) outbox_rows: Option<Count>,
}

/// Returns a point for every interval of the period, the oldest first. The last is the one that contains `now`.
pub(super) fn points(period: Period, totals: &[Totals], now: OffsetDateTime) -> Vec<Point> {
    let interval = period.interval();
    let now_s = now.unix_timestamp().unsigned_abs();
    let current_start = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(now_s - now_s % interval.as_secs());

    (0..=period.intervals())
        .rev()
        .map(|intervals_ago| point(current_start - interval * intervals_ago, interval, totals, now))
        .collect()
}

/// Returns the point for the interval that starts at `at`.
fn point(at: OffsetDateTime, interval: Duration, totals: &[Totals], now: OffsetDateTime) -> Point {
    let totals = totals.iter().find(|totals| totals.at == at);

    // Minutes without a process count, too, because nothing was closed in them. The current minute is not
    // extrapolated: its first seconds would make peaks.
    let elapsed_s = (now - at).as_seconds_f64().min(interval.as_secs_f64());
    let minutes = (elapsed_s / 60.0).max(1.0);
    let lateness = totals
        .map(|totals| &totals.lateness)
        .filter(|lateness| lateness.count() > 0);

    Point {
        at,
        closed: totals.map(|totals| totals.lateness.count() as f64 / minutes),
        paid: totals.and_then(|totals| totals.paid).map(|paid| paid as f64 / minutes),
        p50: lateness.and_then(|lateness| lateness.bound_of(0.5)),
        p99: lateness.and_then(|lateness| lateness.bound_of(0.99)),
        max: lateness.map(|lateness| lateness.max),
        parked_messages: totals.and_then(|totals| totals.parked_messages),
        outbox_rows: totals.and_then(|totals| totals.outbox_rows),
    }
}
