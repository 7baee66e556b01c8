//! Vertical axis of a chart: its range, its labels, and the height of a value.

use std::time::Duration;

use support::format::number;

use crate::format::{duration_in, rate};
use crate::text::Language;

/// Unit of a chart's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    /// Counts and rates, on a linear axis that starts at zero.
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
const DELAY_TICKS_S: [f64; 11] = [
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

/// Range of a delay axis without values, in seconds.
const EMPTY_DELAY_RANGE: (f64, f64) = (0.01, 0.01);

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
            Unit::Number => linear_ticks(range.map_or(0.0, |(_, high)| high)),
            Unit::Seconds => logarithmic_ticks(range.unwrap_or(EMPTY_DELAY_RANGE)),
        };
        Self { unit, ticks }
    }

    /// Returns the position of a value on the axis, from 0 at the bottom to 1 at the top.
    pub(super) fn fraction(&self, value: f64) -> f64 {
        let low = self.ticks[0];
        let high = self.ticks[self.ticks.len() - 1];
        let value = value.clamp(low, high);

        match self.unit {
            Unit::Number => value / high,
            Unit::Seconds => (value / low).ln() / (high / low).ln(),
        }
    }
}

/// Returns zero, a round number above `high`, and the middle between them.
fn linear_ticks(high: f64) -> Vec<f64> {
    const DEFAULT_TOP: f64 = 2.0;

    // 0.2, 0.4, 0.6, 1, 2, 4, 6, 10, 20, …
    let mut round_numbers =
        (0..20).flat_map(|power| [2.0, 4.0, 6.0, 10.0].map(|tenths| tenths * 10_f64.powi(power) / 10.0));
    let top = if high > 0.0 {
        round_numbers.find(|top| *top > high).unwrap_or(DEFAULT_TOP)
    } else {
        DEFAULT_TOP
    };

    vec![0.0, top / 2.0, top]
}

/// Returns the ticks from below `low` to above `high`. If there are too many, every second one is skipped.
fn logarithmic_ticks((low, high): (f64, f64)) -> Vec<f64> {
    let above = DELAY_TICKS_S.iter().position(|tick| *tick > high);
    let below = DELAY_TICKS_S.iter().rposition(|tick| *tick < low);

    // The axis has at least three ticks.
    let last = above.unwrap_or(DELAY_TICKS_S.len() - 1).max(2);
    let first = below.unwrap_or(0).min(last - 2);

    // The top tick is always included, at least one full step above its neighbour.
    let step = if last - first < TICKS_MAX { 1 } else { 2 };
    let mut ticks: Vec<f64> = DELAY_TICKS_S[first..=last - step]
        .iter()
        .copied()
        .step_by(step)
        .collect();
    ticks.push(DELAY_TICKS_S[last]);
    ticks
}
