//! The first page: whether anything is wrong, how orders flow, and how late they close.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{Extension, State};
use axum::response::Response;
use serde_json::json;
use store::Lateness;
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::{count, duration, number};
use crate::layout::{Layout, render};
use crate::page::flow::{FlowFacts, FlowPicture};
use crate::page::problems::{Problem, problems};
use crate::page_request::PageRequest;
use crate::snapshot::{Books, MINUTES};

#[derive(Template)]
#[template(path = "now.html")]
struct NowPage {
    l: Layout,
    problems: Vec<Problem>,
    flow: FlowPicture,
    /// True if the database has answered at least once.
    has_books: bool,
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

struct PendingCount {
    name: &'static str,
    count: String,
    oldest: Option<OffsetDateTime>,
}

pub(crate) async fn show(State(console): State<Arc<Console>>, Extension(request): Extension<PageRequest>) -> Response {
    let title = request.texts().now;
    let l = Layout::new(&console, request, title).await;
    render(&page(l, console.snapshots.knows_queues(), console.has_remote_orders()))
}

fn page(l: Layout, has_broker: bool, has_remote_orders: bool) -> NowPage {
    let problems = problems(&l);
    let books = l.snapshot.books.value();
    let latencies = books.map_or_else(Vec::new, |books| latencies(books, &l));
    let closed_per_second = latencies.first().map(|latest| latest.per_second);
    let flow = FlowPicture::new(&l, &problems, &FlowFacts { has_broker, has_remote_orders, closed_per_second });
    NowPage {
        has_books: books.is_some(),
        points: books.map_or_else(String::new, |books| points(books, l.now)),
        pending: books.map_or_else(Vec::new, |books| pending(books, &l)),
        problems,
        flow,
        latencies,
        l,
    }
}

fn latencies(books: &Books, l: &Layout) -> Vec<Latency> {
    let periods = [(l.t.span_1, 1), (l.t.span_5, 5), (l.t.span_60, i64::from(MINUTES))];
    periods.map(|(period, minutes)| latency(books, l.now, period, minutes)).into()
}

/// Returns the latency in the last `minutes` full minutes and in the current one so far.
fn latency(books: &Books, now: OffsetDateTime, period: &'static str, minutes: i64) -> Latency {
    let begin = begin_of_minute(now) - time::Duration::minutes(minutes);
    let mut late = Lateness::default();
    for minute in books.minutes.iter().filter(|minute| minute.at >= begin) {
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

/// Returns four rows for the chart: the minutes in seconds since 1970, then p50, p99 and the maximum in milliseconds. A
/// minute in which nothing was closed has `null` in the last three.
fn points(books: &Books, now: OffsetDateTime) -> String {
    let last = begin_of_minute(now);
    let minutes: Vec<OffsetDateTime> =
        (0..=i64::from(MINUTES)).rev().map(|ago| last - time::Duration::minutes(ago)).collect();
    let row = |value: fn(&Lateness) -> Option<Duration>| -> Vec<Option<f64>> {
        let point = |minute: &OffsetDateTime| {
            let late = &books.minutes.iter().find(|other| other.at == *minute)?.lateness;
            value(late).map(|latency| latency.as_secs_f64() * 1_000.0)
        };
        minutes.iter().map(point).collect()
    };
    let max = |late: &Lateness| (late.count() > 0).then_some(late.max);
    let seconds: Vec<i64> = minutes.iter().map(|minute| minute.unix_timestamp()).collect();
    json!([seconds, row(|late| late.bound_of(0.5)), row(|late| late.bound_of(0.99)), row(max)]).to_string()
}

fn pending(books: &Books, l: &Layout) -> Vec<PendingCount> {
    let (t, overview) = (l.t, &books.overview);
    let held: i64 = books
        .processes
        .iter()
        .filter(|process| !process.is_silent())
        .map(|process| process.heartbeat.held_orders)
        .sum();
    let pending = |name, count, oldest| PendingCount { name, count, oldest };
    vec![
        pending(t.due_in_minutes, count(overview.due_in_minutes, t), None),
        pending(t.due_in_an_hour, count(overview.due_in_an_hour, t), None),
        pending(t.timers_due, count(overview.timers_due, t), None),
        pending(t.held_orders, number(held), None),
        pending(t.outbox_timeouts, count(overview.timeouts.count, t), overview.timeouts.oldest),
        pending(t.outbox_events, count(overview.events.count, t), overview.events.oldest),
    ]
}
