//! Geometry of one chart. Heights are in pixels. Horizontal places are in intervals for lines, which stretch with the
//! page, and in per cent for labels and dots, which keep their size.

use super::axis::{Axis, Unit};
use super::period::Period;
use super::point::Point;
use crate::layout::Layout;
use crate::text::{curves, fill};

/// Name of a curve, and the function that returns its value.
pub(super) type Series = (&'static str, fn(&Point) -> Option<f64>);

pub(super) struct Chart {
    pub(super) title: &'static str,
    /// Description for screen readers: the highest value of each curve.
    pub(super) summary: String,
    pub(super) curves: Vec<Curve>,
    /// Height and label of each horizontal line.
    pub(super) value_ticks: Vec<(f64, String)>,
    /// Place in per cent, and label, of each vertical line.
    pub(super) time_ticks: Vec<(f64, String)>,
    /// First interval and number of intervals of each time without data.
    pub(super) gaps: Vec<(usize, usize)>,
    /// Interval, and the text that appears while the pointer rests on it.
    pub(super) tips: Vec<(usize, String)>,
}

pub(super) struct Curve {
    pub(super) name: &'static str,
    /// Path through the completed intervals. It is interrupted where a value is missing.
    pub(super) path: String,
    /// Values without a neighbour, which make no line, as place in per cent and height.
    pub(super) dots: Vec<(f64, f64)>,
    /// Value of the current interval. It stands apart, because a line to an incomplete count would always fall.
    pub(super) current: Option<(f64, f64)>,
}

/// Height of the area of the curves.
pub(super) const HEIGHT: f64 = 120.0;

impl Chart {
    pub(super) fn new(
        l: &Layout,
        period: Period,
        points: &[Point],
        title: &'static str,
        unit: Unit,
        series: &[Series],
    ) -> Self {
        let axis = Axis::new(
            unit,
            series.iter().flat_map(|(_, value)| points.iter().filter_map(value)),
        );
        let format = |value| unit.format(value, l.language());
        let time_tick =
            |(place, point): (usize, &Point)| Some((per_cent(place as f64, points), period.tick(point.at)?));
        let tip = |(place, point): (usize, &Point)| {
            let named = |(name, value): &Series| Some(format!("{name}: {}", format(value(point)?)));
            let values: Vec<String> = series.iter().filter_map(named).collect();
            (!values.is_empty()).then(|| {
                (
                    place,
                    format!("{} UTC\n{}", period.short_time(point.at), values.join("\n")),
                )
            })
        };
        let highest = |(name, value): &Series| {
            let valued = points.iter().filter_map(|point| Some((value(point)?, point.at)));
            let (value, at) = valued.max_by(|one, other| one.0.total_cmp(&other.0))?;
            Some(fill(
                curves::texts(l.language()).highest,
                &[name, &format(value), &period.short_time(at)],
            ))
        };
        let summary: Vec<String> = std::iter::once(title.to_owned())
            .chain(series.iter().filter_map(highest))
            .collect();
        Self {
            title,
            summary: summary.join(". "),
            curves: series.iter().map(|series| Curve::new(series, points, &axis)).collect(),
            value_ticks: axis
                .ticks
                .iter()
                .map(|tick| (height(&axis, *tick), format(*tick)))
                .collect(),
            time_ticks: points.iter().enumerate().filter_map(time_tick).collect(),
            gaps: gaps(points),
            tips: points.iter().enumerate().filter_map(tip).collect(),
        }
    }
}

impl Curve {
    fn new(&(name, value): &Series, points: &[Point], axis: &Axis) -> Self {
        // A value stands in the middle of its interval.
        let place = |(place, point): (usize, &Point)| Some((place as f64 + 0.5, height(axis, value(point)?)));
        let mut places: Vec<Option<(f64, f64)>> = points.iter().enumerate().map(place).collect();
        let dot = |(x, y): (f64, f64)| (per_cent(x, points), y);
        let current = places.pop().flatten().map(dot);
        let (mut path, mut dots) = (String::new(), Vec::new());
        for run in places.split(Option::is_none) {
            if let [Some(single)] = run {
                dots.push(dot(*single));
                continue;
            }
            for (step, (x, y)) in run.iter().flatten().enumerate() {
                path += &format!("{}{x} {y}", if step == 0 { 'M' } else { 'L' });
            }
        }
        Self {
            name,
            path,
            dots,
            current,
        }
    }
}

/// Returns the completed intervals in which no process has reported anything.
fn gaps(points: &[Point]) -> Vec<(usize, usize)> {
    let completed = &points[..points.len() - 1];
    let (mut gaps, mut first) = (Vec::new(), 0);
    for run in completed.chunk_by(|one, other| one.closed.is_none() == other.closed.is_none()) {
        if run[0].closed.is_none() {
            gaps.push((first, run.len()));
        }
        first += run.len();
    }
    gaps
}

/// Returns the distance of a value from the top.
fn height(axis: &Axis, value: f64) -> f64 {
    rounded(HEIGHT * (1.0 - axis.share(value)))
}

fn per_cent(intervals: f64, points: &[Point]) -> f64 {
    rounded(100.0 * intervals / points.len() as f64)
}

fn rounded(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}
