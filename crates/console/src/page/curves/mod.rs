//! Curves on the first page, drawn as SVG without a script. `period.rs` has the periods that a reader can choose,
//! `point.rs` turns their totals into values, and `chart.rs` computes the drawing with the scales of `axis.rs`. A
//! table below the charts has every value as text.

mod axis;
mod chart;
mod period;
mod point;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use store::{Count, Totals};
use time::OffsetDateTime;

use self::axis::Unit;
use self::chart::{Chart, Series};
use self::period::Period;
use self::point::Point;
use crate::console::Console;
use crate::format::{count, duration_in};
use crate::layout::{Layout, MenuEntry};
use crate::text::{curves, fill};

/// Section of the first page with the charts and their table.
#[derive(Template)]
#[template(path = "curves.html")]
pub(super) struct Curves<'a> {
    l: &'a Layout,
    texts: &'static curves::Texts,
    period: Period,
    charts: Vec<Chart>,
    /// Intervals of the period, the oldest first.
    points: Vec<Point>,
    /// Reason why the totals are missing or old.
    error: Option<String>,
}

impl<'a> Curves<'a> {
    /// Loads and draws the period that the URL names.
    pub(super) async fn load(console: &Console, l: &'a Layout) -> Self {
        let (period, database) = (Period::parse(l.request.query.get("period")), &l.snapshot.database);
        if let (Period::Hour, Some(state)) = (period, database.value()) {
            return Self::new(l, period, &state.minutes, state.overview.now);
        }
        // A database that does not respond is not queried, so that the page does not wait for it.
        let client = database.outage.is_none().then_some(&console.context.client);
        let loaded = console
            .totals
            .get(client, (period.interval(), period.intervals()), l.now)
            .await;
        let (totals, read_at) = loaded.last.unwrap_or((Arc::default(), l.now));
        Self {
            error: loaded.error,
            ..Self::new(l, period, &totals, read_at)
        }
    }

    /// Draws the totals that were read at `read_at`.
    fn new(l: &'a Layout, period: Period, totals: &[Totals], read_at: OffsetDateTime) -> Self {
        let (texts, points) = (curves::texts(l.language()), point::points(period, totals, read_at));
        let chart = |title, unit, series: &[Series]| Chart::new(l, period, &points, title, unit, series);
        let charts = vec![
            chart(
                texts.orders,
                Unit::Number,
                &[(l.t.closed, |it| it.closed), (texts.paid, |it| it.paid)],
            ),
            chart(
                texts.delay,
                Unit::Seconds,
                &[(l.t.p50, |it| seconds(it.p50)), (l.t.p99, |it| seconds(it.p99))],
            ),
            chart(
                texts.parked,
                Unit::Number,
                &[(texts.parked, |it| counted(it.parked_messages))],
            ),
            chart(
                texts.outbox,
                Unit::Number,
                &[(texts.outbox, |it| counted(it.outbox_rows))],
            ),
        ];
        Self {
            l,
            texts,
            period,
            charts,
            points,
            error: None,
        }
    }

    fn periods(&self) -> Vec<MenuEntry> {
        let entry = |period: Period| MenuEntry {
            href: format!("{}#curves", self.l.request.here_with("period", period.name())),
            text: period.title(self.texts),
            is_current: period == self.period,
        };
        Period::ALL.map(entry).into()
    }

    fn help(&self) -> String {
        match self.period {
            Period::Hour => self.texts.help_of_minutes.to_owned(),
            period => fill(
                self.texts.help_of_intervals,
                &[&duration_in(period.interval(), self.l.language())],
            ),
        }
    }

    /// Returns the cells of a row of the table.
    fn cells(&self, point: &Point) -> [String; 7] {
        let rate = |value: Option<f64>| value.map(|value| Unit::Number.format(value, self.l.language()));
        let delay = |value: Option<Duration>| value.map(|value| duration_in(value, self.l.language()));
        let backlog = |value: Option<Count>| value.map(|value| count(value, self.l.t));
        let Point {
            closed,
            paid,
            p50,
            p99,
            max,
            parked_messages,
            outbox_rows,
            ..
        } = *point;
        [
            rate(closed),
            rate(paid),
            delay(p50),
            delay(p99),
            delay(max),
            backlog(parked_messages),
            backlog(outbox_rows),
        ]
        .map(|cell| cell.unwrap_or_else(|| "–".to_owned()))
    }
}

fn seconds(delay: Option<Duration>) -> Option<f64> {
    delay.map(|delay| delay.as_secs_f64())
}

fn counted(backlog: Option<Count>) -> Option<f64> {
    backlog.map(|backlog| backlog.number as f64)
}
