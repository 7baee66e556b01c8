//! Charts on the system page, drawn as SVG without a script. `period.rs` has the periods that a reader can choose,
//! `point.rs` turns their totals into values, and `chart.rs` computes the drawing with the scales of `axis.rs`. A
//! table below the charts has every value as text.

mod axis;
mod chart;
mod period;
mod point;
#[cfg(test)]
mod tests;

use std::time::Duration;

use askama::Template;
use store::monitoring::{AmountTotals, Count, Totals};
use support::format::number;
use time::OffsetDateTime;

use self::axis::Unit;
use self::chart::{Chart, Series};
use self::period::Period;
use self::point::Point;
use crate::console::Console;
use crate::format::{count, duration_in, money};
use crate::layout::Layout;
use crate::menu::MenuEntry;
use crate::text::charts;

/// Section of the system page with the charts and their table.
#[derive(Template)]
#[template(path = "charts.html")]
pub(super) struct Charts<'a> {
    layout: &'a Layout,
    texts: charts::Texts,
    period: Period,
    charts: Vec<Chart>,
    /// Intervals of the period, the oldest first.
    points: Vec<Point>,
    /// Recovered payments of the whole period.
    recovered: AmountTotals,
    /// Reason why the totals are missing or old.
    error: Option<String>,
}

impl<'a> Charts<'a> {
    /// Loads and draws the period that the URL names.
    pub(super) async fn load(console: &Console, layout: &'a Layout) -> Self {
        let period = Period::parse(layout.request.query.get("period"));
        let database = &layout.snapshot.database;

        // The snapshot already has the totals of the last hour.
        if let (Period::Hour, Some(state)) = (period, database.value()) {
            return Self::new(layout, period, &state.minutes, state.overview.now);
        }

        let query = async {
            let totals =
                store::monitoring::totals(&console.context.client, period.interval(), period.intervals()).await;
            totals.map(|totals| (totals, layout.now))
        };
        let loaded = console.totals.get(&layout.snapshot, period.interval(), query).await;

        let empty = (Vec::new(), layout.now);
        let (totals, read_at) = loaded.value().unwrap_or(&empty);
        Self {
            error: loaded.error().map(str::to_owned),
            ..Self::new(layout, period, totals, *read_at)
        }
    }

    /// Draws the totals that were read at `read_at`.
    fn new(layout: &'a Layout, period: Period, totals: &[Totals], read_at: OffsetDateTime) -> Self {
        let texts = charts::Texts::of(layout.language());
        let points = point::points(period, totals, read_at);

        let closed = Series::new(layout.texts.closed(), |point| point.closed);
        let paid = Series::new(texts.paid(), |point| point.paid);
        let p50 = Series::new(layout.texts.p50(), |point| seconds(point.p50));
        let p99 = Series::new(layout.texts.p99(), |point| seconds(point.p99));
        let parked = Series::new(texts.parked(), |point| backlog_size(point.parked_messages));
        let outbox = Series::new(texts.outbox(), |point| backlog_size(point.outbox_rows));

        let charts = vec![
            Chart::new(layout, period, &points, texts.orders(), Unit::Number, &[closed, paid]),
            Chart::new(layout, period, &points, texts.delay(), Unit::Seconds, &[p50, p99]),
            Chart::new(layout, period, &points, texts.parked(), Unit::Number, &[parked]),
            Chart::new(layout, period, &points, texts.outbox(), Unit::Number, &[outbox]),
        ];

        let mut recovered = AmountTotals::default();
        for interval in totals {
            recovered.add(&interval.recovered);
        }

        Self {
            layout,
            texts,
            period,
            charts,
            points,
            recovered,
            error: None,
        }
    }

    fn periods(&self) -> Vec<MenuEntry> {
        let entry = |period: Period| MenuEntry {
            href: format!("{}#curves", self.layout.request.here_with("period", period.name())),
            text: period.title(self.texts),
            is_current: period == self.period,
        };
        Period::ALL.map(entry).into()
    }

    /// Returns the sentence about the recovered payments.
    fn recoveries(&self) -> String {
        let amounts = self.recovered.amounts_minor.iter();
        let sums: Vec<String> = amounts.map(|(currency, minor)| money(*minor, currency)).collect();
        self.texts.recovered(number(self.recovered.count), sums.join(" + "))
    }

    fn help(&self) -> String {
        match self.period {
            Period::Hour => self.texts.help_of_minutes().to_owned(),
            period => self
                .texts
                .help_of_intervals(duration_in(period.interval(), self.layout.language())),
        }
    }

    /// Returns the cells of a row of the table.
    fn cells(&self, point: &Point) -> [String; 7] {
        let rate = |value| Unit::Number.format(value, self.layout.language());
        let delay = |value| duration_in(value, self.layout.language());
        let backlog = |value| count(value, self.layout.texts);

        [
            point.closed.map(rate),
            point.paid.map(rate),
            point.p50.map(delay),
            point.p99.map(delay),
            point.max.map(delay),
            point.parked_messages.map(backlog),
            point.outbox_rows.map(backlog),
        ]
        .map(|cell| cell.unwrap_or_else(|| "–".to_owned()))
    }
}

fn seconds(delay: Option<Duration>) -> Option<f64> {
    delay.map(|delay| delay.as_secs_f64())
}

fn backlog_size(backlog: Option<Count>) -> Option<f64> {
    backlog.map(|backlog| backlog.number as f64)
}
