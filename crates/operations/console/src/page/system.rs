//! The system page: whether anything is wrong, how orders flow now and over time, and how late they close.

use askama::Template;
use axum::response::Response;
use store::monitoring::{Lateness, Totals};
use support::format::number;
use time::OffsetDateTime;

use crate::console::ConsoleState;
use crate::format::{count, duration_in};
use crate::layout::{Layout, render};
use crate::page::charts::Charts;
use crate::page::flow::{FlowDiagram, FlowFacts};
use crate::page::problems::{Listing, Problem, problems};
use crate::snapshot::{DatabaseState, MINUTES};

#[derive(Template)]
#[template(path = "system.html")]
struct SystemPage {
    layout: Layout,
    problems: Vec<Problem>,
    flow: FlowDiagram,
    /// True if the database has responded at least once.
    has_data: bool,
    latencies: Vec<Latency>,
    /// Section with the charts, as HTML.
    charts: String,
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

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let mut problems = problems(&layout);
    let database = layout.snapshot.database.value();

    let latencies = database.map_or_else(Vec::new, |database| latencies(database, &layout));
    let closed_per_second = latencies.first().map(|latest| latest.per_second);
    let paid_per_second = database.map(|database| paid_per_second(database, layout.now));
    let facts = FlowFacts {
        has_broker: console.snapshots.has_broker(),
        has_order_service: console.context.service.is_some(),
        closed_per_second,
        paid_per_second,
    };
    let flow = FlowDiagram::new(&layout, &problems, &facts);
    problems.retain(|problem| matches!(problem.listing, Listing::Everywhere | Listing::SystemPage));
    let charts = Charts::load(&console, &layout).await.to_string();

    render(&SystemPage {
        has_data: database.is_some(),
        charts,
        pending: database.map_or_else(Vec::new, |database| pending(database, &layout)),
        problems,
        flow,
        latencies,
        layout,
    })
}

fn latencies(database: &DatabaseState, layout: &Layout) -> Vec<Latency> {
    let periods = [
        (layout.texts.span_1(), 1),
        (layout.texts.span_5(), 5),
        (layout.texts.span_60(), i64::from(MINUTES)),
    ];
    periods
        .map(|(period, minutes)| latency(database, layout, period, minutes))
        .into()
}

/// Returns the latency in the last `minutes` full minutes and in the current one so far.
fn latency(database: &DatabaseState, layout: &Layout, period: &'static str, minutes: i64) -> Latency {
    let (totals, seconds) = recent(database, layout.now, minutes);
    let mut lateness = Lateness::default();
    for minute in totals {
        lateness.add(&minute.lateness);
    }

    let duration = |span| duration_in(span, layout.language());
    let quantile = |fraction| lateness.bound_of(fraction).map_or("–".to_owned(), duration);
    Latency {
        period,
        closed: number(lateness.count()),
        per_second: lateness.count() as f64 / seconds,
        p50: quantile(0.5),
        p99: quantile(0.99),
        max: if lateness.count() == 0 {
            "–".to_owned()
        } else {
            duration(lateness.max)
        },
    }
}

fn paid_per_second(database: &DatabaseState, now: OffsetDateTime) -> f64 {
    let (totals, seconds) = recent(database, now, 1);
    totals.filter_map(|minute| minute.paid).sum::<u64>() as f64 / seconds
}

/// Returns the totals of the last `minutes` full minutes and of the current one, and the seconds that they cover.
fn recent(database: &DatabaseState, now: OffsetDateTime, minutes: i64) -> (impl Iterator<Item = &Totals>, f64) {
    let start = start_of_minute(now) - time::Duration::minutes(minutes);
    let totals = database.minutes.iter().filter(move |minute| minute.at >= start);
    let seconds = (now - start).as_seconds_f64().max(1.0);
    (totals, seconds)
}

fn start_of_minute(now: OffsetDateTime) -> OffsetDateTime {
    now - time::Duration::seconds(now.unix_timestamp().rem_euclid(60))
        - time::Duration::nanoseconds(now.nanosecond().into())
}

fn pending(database: &DatabaseState, layout: &Layout) -> Vec<PendingCount> {
    let texts = layout.texts;
    let overview = &database.overview;
    let buffered: i64 = database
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
        href: Some(layout.link(&format!("/console/orders?show={filter}"))),
        ..row(name, count(counted, texts), None)
    };

    vec![
        orders(texts.due_in_minutes(), overview.due_in_minutes, "due-5m"),
        orders(texts.due_in_an_hour(), overview.due_in_an_hour, "due-1h"),
        row(texts.timers_due(), count(overview.timers_due, texts), None),
        row(texts.buffered_orders(), number(buffered), None),
        row(
            texts.outbox_timeouts(),
            count(overview.timeouts.count, texts),
            overview.timeouts.oldest,
        ),
        row(
            texts.outbox_events(),
            count(overview.events.count, texts),
            overview.events.oldest,
        ),
    ]
}
