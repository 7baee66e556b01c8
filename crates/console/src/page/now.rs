//! The first page: whether anything is wrong, how orders flow, and how late they close.

use std::time::Duration;

use askama::Template;
use axum::response::Response;
use serde_json::json;
use store::Lateness;
use time::OffsetDateTime;

use crate::console::ConsoleState;
use crate::format::{count, duration, number};
use crate::layout::{Layout, render};
use crate::page::flow::{FlowFacts, FlowPicture};
use crate::page::problems::{Problem, problems};
use crate::snapshot::{DatabaseState, MINUTES};

#[derive(Template)]
#[template(path = "now.html")]
struct NowPage {
    l: Layout,
    problems: Vec<Problem>,
    flow: FlowPicture,
    /// True if the database has responded at least once.
    has_data: bool,
    latencies: Vec<Latency>,
    /// Points of the chart, as JSON.
    points: String,
    pending: Vec<PendingCount>,
}

/// `Latency` has the time from the deadline to the close, for the orders that were closed in one period.
struct Latency {
    period: &'static str,
    closed: String,
    per_second: f64,
    p50: String,
    p99: String,
    max: String,
}

/// `PendingCount` is one row of the table of waiting work, such as the orders that are due soon or the rows of the
/// outbox.
struct PendingCount {
    name: &'static str,
    count: String,
    oldest: Option<OffsetDateTime>,
}

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let (has_broker, has_remote_orders) = (console.snapshots.has_broker(), console.has_remote_orders());
    let problems = problems(&l);
    let database = l.snapshot.database.value();
    let latencies = database.map_or_else(Vec::new, |database| latencies(database, &l));
    let closed_per_second = latencies.first().map(|latest| latest.per_second);
    let flow = FlowPicture::new(&l, &problems, &FlowFacts { has_broker, has_remote_orders, closed_per_second });
    render(&NowPage {
        has_data: database.is_some(),
        points: database.map_or_else(String::new, |database| points(database, l.now)),
        pending: database.map_or_else(Vec::new, |database| pending(database, &l)),
        problems,
        flow,
        latencies,
        l,
    })
}

fn latencies(database: &DatabaseState, l: &Layout) -> Vec<Latency> {
    let periods = [(l.t.span_1, 1), (l.t.span_5, 5), (l.t.span_60, i64::from(MINUTES))];
    periods.map(|(period, minutes)| latency(database, l.now, period, minutes)).into()
}

/// Returns the latency in the last `minutes` full minutes and in the current one so far.
fn latency(database: &DatabaseState, now: OffsetDateTime, period: &'static str, minutes: i64) -> Latency {
    let begin = begin_of_minute(now) - time::Duration::minutes(minutes);
    let mut late = Lateness::default();
    for minute in database.minutes.iter().filter(|minute| minute.at >= begin) {
        late.add(&minute.lateness);
    }
    let seconds = (now - begin).as_seconds_f64().max(1.0);
    let quantile = |share| late.bound_of(share).map_or("–".to_owned(), duration);
    Latency {
        period,
        closed: number(late.count()),
        per_second: late.count() as f64 / seconds,
        p50: quantile(0.5),
        p99: quantile(0.99),
        max: if late.count() == 0 { "–".to_owned() } else { duration(late.max) },
    }
}

fn begin_of_minute(now: OffsetDateTime) -> OffsetDateTime {
    now - time::Duration::seconds(now.unix_timestamp().rem_euclid(60))
        - time::Duration::nanoseconds(now.nanosecond().into())
}

/// Returns the data of the chart as four JSON arrays with one element per minute: the minute in seconds since 1970,
/// then p50, p99 and the maximum in milliseconds. A minute in which nothing was closed has `null` in the last three.
fn points(database: &DatabaseState, now: OffsetDateTime) -> String {
    let last = begin_of_minute(now);
    let minutes: Vec<OffsetDateTime> =
        (0..=i64::from(MINUTES)).rev().map(|ago| last - time::Duration::minutes(ago)).collect();
    let row = |value: fn(&Lateness) -> Option<Duration>| -> Vec<Option<f64>> {
        let point = |minute: &OffsetDateTime| {
            let late = &database.minutes.iter().find(|other| other.at == *minute)?.lateness;
            value(late).map(|latency| latency.as_secs_f64() * 1_000.0)
        };
        minutes.iter().map(point).collect()
    };
    let max = |late: &Lateness| (late.count() > 0).then_some(late.max);
    let seconds: Vec<i64> = minutes.iter().map(|minute| minute.unix_timestamp()).collect();
    json!([seconds, row(|late| late.bound_of(0.5)), row(|late| late.bound_of(0.99)), row(max)]).to_string()
}

fn pending(database: &DatabaseState, l: &Layout) -> Vec<PendingCount> {
    let (t, overview) = (l.t, &database.overview);
    // `held_orders` counts the orders that a worker keeps in memory until they are due.
    let held: i64 = database.running_processes().map(|process| process.heartbeat.held_orders).sum();
    let row = |name, count, oldest| PendingCount { name, count, oldest };
    vec![
        row(t.due_in_minutes, count(overview.due_in_minutes, t), None),
        row(t.due_in_an_hour, count(overview.due_in_an_hour, t), None),
        row(t.timers_due, count(overview.timers_due, t), None),
        row(t.held_orders, number(held), None),
        row(t.outbox_timeouts, count(overview.timeouts.count, t), overview.timeouts.oldest),
        row(t.outbox_events, count(overview.events.count, t), overview.events.oldest),
    ]
}
