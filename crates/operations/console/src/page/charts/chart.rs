//! Geometry of one line chart. Vertical coordinates are in pixels. Horizontal ones are in intervals for lines, which
//! stretch with the page, and in percent for labels and dots, which keep their size.

use helpdesk::Locale;

use super::axis::{Axis, Unit};
use super::period::Period;
use super::point::Point;
use crate::layout::Layout;
use crate::text::charts;

/// Data for one line of a chart.
pub(super) struct Series {
    name: &'static str,
    /// Extracts this series' value from a point.
    value: fn(&Point) -> Option<f64>,
}

impl Series {
    pub(super) fn new(name: &'static str, value: fn(&Point) -> Option<f64>) -> Self {
        Self { name, value }
    }

    fn value_at(&self, point: &Point) -> Option<f64> {
        (self.value)(point)
    }
}

pub(super) struct Chart {
    pub(super) title: &'static str,
    /// Description for screen readers: the highest value of each series.
    pub(super) summary: String,
    pub(super) lines: Vec<Line>,
    /// Y coordinate and label of each horizontal grid line.
    pub(super) value_ticks: Vec<(f64, String)>,
    /// X coordinate in percent and label of each vertical grid line.
    pub(super) time_ticks: Vec<(f64, String)>,
    /// Start and length, in intervals, of each stretch without data.
    pub(super) gaps: Vec<(usize, usize)>,
    /// Index and tooltip of each interval that has a value.
    pub(super) tooltips: Vec<(usize, String)>,
}

pub(super) struct Line {
    pub(super) name: &'static str,
    /// Path through the completed intervals. It is interrupted where a value is missing.
    pub(super) path: String,
    /// Coordinates of isolated values, which have no neighbour to connect to.
    pub(super) dots: Vec<(f64, f64)>,
    /// Coordinates of the current interval's value. It is not connected, because its count is still incomplete.
    pub(super) current: Option<(f64, f64)>,
}

/// Height of the plot area.
pub(super) const HEIGHT: f64 = 120.0;

impl Chart {
    pub(super) fn new(
        layout: &Layout,
        period: Period,
        points: &[Point],
        title: &'static str,
        unit: Unit,
        series: &[Series],
    ) -> Self {
        let values = series.iter().flat_map(|series| points.iter().filter_map(series.value));
        let axis = Axis::new(unit, values);
        let labels = Labels {
            unit,
            period,
            locale: layout.locale(),
        };

        let mut time_ticks = Vec::new();
        let mut tooltips = Vec::new();
        for (index, point) in points.iter().enumerate() {
            if let Some((position, label)) = period.tick(point.at, &labels.locale) {
                time_ticks.push((x_percent(index as f64 + position, points), label));
            }
            if let Some(tooltip) = labels.tooltip(series, point) {
                tooltips.push((index, tooltip));
            }
        }

        let mut summary = vec![title.to_owned()];
        summary.extend(series.iter().filter_map(|series| labels.peak(series, points)));

        Self {
            title,
            summary: summary.join(". "),
            lines: series.iter().map(|series| Line::new(series, points, &axis)).collect(),
            value_ticks: axis
                .ticks
                .iter()
                .map(|tick| (y_pixels(&axis, *tick), labels.value(*tick)))
                .collect(),
            time_ticks,
            gaps: gaps(points),
            tooltips,
        }
    }
}

/// Formats the labels of one chart.
struct Labels {
    unit: Unit,
    period: Period,
    locale: Locale,
}

impl Labels {
    fn value(&self, value: f64) -> String {
        self.unit.format(value, self.locale.language)
    }

    /// Lists the time and values of a point, unless it has no values.
    fn tooltip(&self, all_series: &[Series], point: &Point) -> Option<String> {
        let mut values = Vec::new();
        for series in all_series {
            if let Some(value) = series.value_at(point) {
                values.push(format!("{}: {}", series.name, self.value(value)));
            }
        }
        if values.is_empty() {
            return None;
        }

        let time = self.period.short_time(point.at, &self.locale);
        Some(format!("{time}\n{}", values.join("\n")))
    }

    /// Describes the highest value of a series.
    fn peak(&self, series: &Series, points: &[Point]) -> Option<String> {
        let (value, at) = points
            .iter()
            .filter_map(|point| Some((series.value_at(point)?, point.at)))
            .max_by(|(a, _), (b, _)| a.total_cmp(b))?;

        let texts = charts::Texts::of(self.locale.language);
        let time = self.period.short_time(at, &self.locale);
        Some(texts.highest(series.name, self.value(value), &time))
    }
}

impl Line {
    fn new(series: &Series, points: &[Point], axis: &Axis) -> Self {
        let mut coordinates = Vec::new();
        for (index, point) in points.iter().enumerate() {
            // A value is plotted in the middle of its interval.
            let x = index as f64 + 0.5;
            coordinates.push(series.value_at(point).map(|value| (x, y_pixels(axis, value))));
        }

        let to_dot = |(x, y): (f64, f64)| (x_percent(x, points), y);
        let current = coordinates.pop().flatten().map(to_dot);

        let mut path = String::new();
        let mut dots = Vec::new();
        for run in coordinates.split(Option::is_none) {
            if let [Some(single)] = run {
                dots.push(to_dot(*single));
                continue;
            }

            for (index, (x, y)) in run.iter().flatten().enumerate() {
                // In an SVG path, `M` moves to a point and `L` draws a line to it.
                let command = if index == 0 { 'M' } else { 'L' };
                path += &format!("{command}{x} {y}");
            }
        }

        Self {
            name: series.name,
            path,
            dots,
            current,
        }
    }
}

/// Returns the completed intervals in which no process has reported anything.
fn gaps(points: &[Point]) -> Vec<(usize, usize)> {
    let completed = &points[..points.len() - 1];

    let mut gaps = Vec::new();
    let mut first = 0;
    for run in completed.chunk_by(|one, other| one.closed.is_none() == other.closed.is_none()) {
        if run[0].closed.is_none() {
            gaps.push((first, run.len()));
        }
        first += run.len();
    }
    gaps
}

/// Returns the distance of a value from the top.
fn y_pixels(axis: &Axis, value: f64) -> f64 {
    round_to_hundredths(HEIGHT * (1.0 - axis.fraction(value)))
}

fn x_percent(intervals: f64, points: &[Point]) -> f64 {
    round_to_hundredths(100.0 * intervals / points.len() as f64)
}

fn round_to_hundredths(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}
