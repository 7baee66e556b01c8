//! The first page: whether anything is wrong, how orders flow now and over time, and how late they close.

use askama::Template;
use axum::response::Response;
use store::{Lateness, Totals};
use time::OffsetDateTime;

use crate::console::ConsoleState;
use crate::format::{count, duration, number};
use crate::layout::{Layout, render};
use crate::page::curves::Curves;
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
    /// Section with the curves, as HTML.
    curves: String,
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
    /// Link to the list of what is counted.
    href: Option<String>,
    oldest: Option<OffsetDateTime>,
}

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let (has_broker, has_remote_orders) = (console.snapshots.has_broker(), console.has_remote_orders());
    let problems = problems(&l);
    let database = l.snapshot.database.value();
    let latencies = database.map_or_else(Vec::new, |database| latencies(database, &l));
    let closed_per_second = latencies.first().map(|latest| latest.per_second);
    let paid_per_second = database.map(|database| paid_per_second(database, l.now));
    let facts = FlowFacts {
        has_broker,
        has_remote_orders,
        closed_per_second,
        paid_per_second,
    };
    let flow = FlowPicture::new(&l, &problems, &facts);
    let curves = Curves::load(&console, &l).await.to_string();
    render(&NowPage {
        has_data: database.is_some(),
        curves,
        pending: database.map_or_else(Vec::new, |database| pending(database, &l)),
        problems,
        flow,
        latencies,
        l,
    })
}

fn latencies(database: &DatabaseState, l: &Layout) -> Vec<Latency> {
    let periods = [(l.t.span_1, 1), (l.t.span_5, 5), (l.t.span_60, i64::from(MINUTES))];
    periods
        .map(|(period, minutes)| latency(database, l.now, period, minutes))
        .into()
}

/// Returns the latency in the last `minutes` full minutes and in the current one so far.
fn latency(database: &DatabaseState, now: OffsetDateTime, period: &'static str, minutes: i64) -> Latency {
    let (totals, seconds) = recent(database, now, minutes);
    let mut late = Lateness::default();
    totals.for_each(|minute| late.add(&minute.lateness));
    let quantile = |share| late.bound_of(share).map_or("–".to_owned(), duration);
    Latency {
        period,
        closed: number(late.count()),
        per_second: late.count() as f64 / seconds,
        p50: quantile(0.5),
        p99: quantile(0.99),
        max: if late.count() == 0 {
            "–".to_owned()
        } else {
            duration(late.max)
        },
    }
}

fn paid_per_second(database: &DatabaseState, now: OffsetDateTime) -> f64 {
    let (totals, seconds) = recent(database, now, 1);
    totals.filter_map(|minute| minute.paid).sum::<u64>() as f64 / seconds
}

/// Returns the totals of the last `minutes` full minutes and of the current one, and the seconds that they cover.
fn recent(database: &DatabaseState, now: OffsetDateTime, minutes: i64) -> (impl Iterator<Item = &Totals>, f64) {
    let begin = begin_of_minute(now) - time::Duration::minutes(minutes);
    (
        database.minutes.iter().filter(move |minute| minute.at >= begin),
        (now - begin).as_seconds_f64().max(1.0),
    )
}

fn begin_of_minute(now: OffsetDateTime) -> OffsetDateTime {
    now - time::Duration::seconds(now.unix_timestamp().rem_euclid(60))
        - time::Duration::nanoseconds(now.nanosecond().into())
}

fn pending(database: &DatabaseState, l: &Layout) -> Vec<PendingCount> {
    let (t, overview) = (l.t, &database.overview);
    // `held_orders` counts the orders that a worker keeps in memory until they are due.
    let held: i64 = database
        .running_processes()
        .map(|process| process.heartbeat.held_orders)
        .sum();
    let row = |name, count, oldest| PendingCount {
        name,
        count,
        href: None,
        oldest,
    };
    let orders = |name, counted, filter| PendingCount {
        href: Some(l.link(&format!("/console/orders?show={filter}"))),
        ..row(name, count(counted, t), None)
    };
    vec![
        orders(t.due_in_minutes, overview.due_in_minutes, "due-5m"),
        orders(t.due_in_an_hour, overview.due_in_an_hour, "due-1h"),
        row(t.timers_due, count(overview.timers_due, t), None),
        row(t.held_orders, number(held), None),
        row(
            t.outbox_timeouts,
            count(overview.timeouts.count, t),
            overview.timeouts.oldest,
        ),
        row(t.outbox_events, count(overview.events.count, t), overview.events.oldest),
    ]
}
