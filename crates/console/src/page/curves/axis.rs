//! Vertical axis of a chart: its range, its labels, and the height of a value.

use std::time::Duration;

use crate::format::{duration_in, number, rate};
use crate::text::Language;

/// Unit of a chart's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    /// Counts and rates, on a linear axis that begins at zero.
    Number,
    /// Delays, on a logarithmic axis, so that an outage of minutes does not hide a change of milliseconds.
    Seconds,
}

/// Axis that has room for all values of a chart.
pub(super) struct Axis {
    unit: Unit,
    /// Values with a line and a label, in ascending order. The first and the last are the ends of the axis.
    pub(super) ticks: Vec<f64>,
}

/// Possible ticks for delays: from a millisecond to a year.
const SECONDS: [f64; 11] = [
    0.001,
    0.01,
    0.1,
    1.0,
    10.0,
    60.0,
    600.0,
    7_200.0,
    172_800.0,
    2_592_000.0,
    31_536_000.0,
];

/// Maximum number of labels on an axis.
const TICKS_MAX: usize = 6;

impl Unit {
    pub(super) fn format(self, value: f64, language: Language) -> String {
        match self {
            Self::Number if value.fract() == 0.0 && value < 1e7 => number(value as u64),
            Self::Number => rate(value, language),
            // Rounding undoes the error of the conversion to seconds, which could turn 25 ms into 24.
            Self::Seconds => duration_in(Duration::from_millis((value * 1e3).round() as u64), language),
        }
    }
}

impl Axis {
    pub(super) fn new(unit: Unit, values: impl Iterator<Item = f64>) -> Self {
        let range = values
            .map(|value| (value, value))
            .reduce(|(low, high), (a, b)| (low.min(a), high.max(b)));
        let ticks = match unit {
            Unit::Number => linear(range.map_or(0.0, |(_, high)| high)),
            Unit::Seconds => logarithmic(range.unwrap_or((0.01, 0.01))),
        };
        Self { unit, ticks }
    }

    /// Returns the place of a value between the lower end of the axis, 0, and the upper one, 1.
    pub(super) fn share(&self, value: f64) -> f64 {
        let (low, high) = (self.ticks[0], self.ticks[self.ticks.len() - 1]);
        let value = value.clamp(low, high);
        match self.unit {
            Unit::Number => value / high,
            Unit::Seconds => (value / low).ln() / (high / low).ln(),
        }
    }
}

/// Returns zero, a round number above `high`, and the middle between them.
fn linear(high: f64) -> Vec<f64> {
    let mut round = (0..20).flat_map(|power| [2.0, 4.0, 6.0, 10.0].map(|tenths| tenths * 10_f64.powi(power) / 10.0));
    let top = round.find(|top| *top > high).filter(|_| high > 0.0).unwrap_or(2.0);
    vec![0.0, top / 2.0, top]
}

/// Returns the ticks from below `low` to above `high`. Of too many, every second one is left out.
fn logarithmic((low, high): (f64, f64)) -> Vec<f64> {
    let last = SECONDS
        .iter()
        .position(|tick| *tick > high)
        .unwrap_or(SECONDS.len() - 1)
        .max(2);
    let first = SECONDS.iter().rposition(|tick| *tick < low).unwrap_or(0).min(last - 2);
    let step = if last - first < TICKS_MAX { 1 } else { 2 };
    (first..last - (step - 1))
        .step_by(step)
        .chain([last])
        .map(|place| SECONDS[place])
        .collect()
}
