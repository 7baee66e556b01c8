//! The results of the benchmark, their statistics, and their formatting as tables and JSON.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use comfy_table::{Cell, CellAlignment, Table, presets};
use serde::Serialize;
use serde_json::{Value, json};

use crate::ratio::{Ratio, format_number, with_commas};
use crate::servers::Cpu;

/// Percentiles of a delay, usually from an order's deadline to its close.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Lateness {
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) max_ms: f64,
}

impl Lateness {
    /// Computes the percentiles of samples in milliseconds. Without samples, they are NaN.
    pub(crate) fn of(mut late_ms: Vec<f64>) -> Self {
        late_ms.sort_unstable_by(f64::total_cmp);
        let last_index = late_ms.len().saturating_sub(1);
        let quantile = |share: f64| {
            let index = (last_index as f64 * share) as usize;
            late_ms.get(index).copied().unwrap_or(f64::NAN)
        };

        Self {
            p50_ms: quantile(0.5),
            p99_ms: quantile(0.99),
            max_ms: quantile(1.0),
        }
    }
}

/// The results of one run. Each measurement fills in only those that apply to it.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Run {
    /// Orders per second.
    pub(crate) rate: Option<f64>,
    /// The rate of the baseline, measured together with this run.
    pub(crate) limit: Option<f64>,
    pub(crate) lateness: Option<Lateness>,
    pub(crate) cpu: Option<Cpu>,
    /// Time of the calibration around this run, relative to its best time.
    pub(crate) slowdown: Option<f64>,
    /// Further values, by a label that includes their unit. Quotients belong in [`Measurement::with_ratio`].
    #[serde(rename = "more")]
    pub(crate) extra: BTreeMap<&'static str, f64>,
}

/// All runs of one scenario.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Measurement {
    /// A short, stable name.
    pub(crate) name: String,
    #[serde(rename = "what")]
    pub(crate) description: String,
    /// Describes how [`Run::limit`] was measured. Empty if there is no limit.
    #[serde(rename = "beside")]
    pub(crate) baseline: &'static str,
    pub(crate) runs: Vec<Run>,
    #[serde(skip)]
    ratios: Vec<(&'static str, Ratio)>,
}

impl Measurement {
    pub(crate) fn new(name: impl Into<String>, description: impl Into<String>, runs: Vec<Run>) -> Self {
        Self {
            name: name.into(),
            description: description.into(),
            baseline: "",
            runs,
            ratios: Vec::new(),
        }
    }

    /// Sets the description of the baseline.
    pub(crate) fn compared_with(self, baseline: &'static str) -> Self {
        Self { baseline, ..self }
    }

    /// Adds a ratio of medians to the details.
    pub(crate) fn with_ratio(mut self, label: &'static str, ratio: Ratio) -> Self {
        self.ratios.push((label, ratio));
        self
    }

    /// Adds the ratio of two values of [`Run::extra`] to the details.
    pub(crate) fn with_ratio_of(self, label: &'static str, numerator: &str, denominator: &str) -> Self {
        let ratio = self.ratio_of(numerator, denominator);
        self.with_ratio(label, ratio)
    }

    pub(crate) fn rate(&self) -> f64 {
        self.median(|run| run.rate)
    }

    pub(crate) fn limit(&self) -> f64 {
        self.median(|run| run.limit)
    }

    /// Returns the median rate divided by the median limit.
    pub(crate) fn ratio(&self) -> Ratio {
        Ratio::of(self.rate(), self.limit())
    }

    /// Divides the medians of two values of [`Run::extra`].
    pub(crate) fn ratio_of(&self, numerator: &str, denominator: &str) -> Ratio {
        Ratio::of(self.extra(numerator), self.extra(denominator))
    }

    pub(crate) fn extra(&self, name: &str) -> f64 {
        self.median(|run| run.extra.get(name).copied())
    }

    pub(crate) fn p50_ms(&self) -> f64 {
        self.median(|run| Some(run.lateness?.p50_ms))
    }

    pub(crate) fn p99_ms(&self) -> f64 {
        self.median(|run| Some(run.lateness?.p99_ms))
    }

    /// Returns the median over the runs that have the value, or NaN if none has it.
    pub(crate) fn median(&self, value_of: impl Fn(&Run) -> Option<f64>) -> f64 {
        median(&mut self.values(value_of))
    }

    fn values(&self, value_of: impl Fn(&Run) -> Option<f64>) -> Vec<f64> {
        self.runs.iter().filter_map(value_of).collect()
    }

    fn spread(&self, value_of: impl Fn(&Run) -> Option<f64>) -> String {
        spread(self.values(value_of))
    }

    fn lateness_text(&self) -> String {
        if self.p50_ms().is_nan() {
            return String::new();
        }

        let max_ms = self.median(|run| Some(run.lateness?.max_ms));
        [self.p50_ms(), self.p99_ms(), max_ms].map(with_commas).join(" / ")
    }

    fn cpu_text(&self) -> String {
        let overdue = self.median(|run| Some(run.cpu?.overdue));
        if overdue.is_nan() {
            return String::new();
        }

        let broker = self.median(|run| Some(run.cpu?.broker));
        let database = self.median(|run| Some(run.cpu?.database));
        format!("{overdue:.1} / {broker:.1} / {database:.1}")
    }

    fn extra_text(&self) -> String {
        let Some(first) = self.runs.first() else {
            return String::new();
        };

        let baseline = (!self.baseline.is_empty()).then(|| format!("limit: {}", self.baseline));
        let values = first
            .extra
            .keys()
            .map(|name| format!("{name}: {}", format_number(self.extra(name))));
        let ratios = self.ratios.iter().map(|(label, ratio)| format!("{label}: {ratio}"));

        baseline
            .into_iter()
            .chain(values)
            .chain(ratios)
            .collect::<Vec<_>>()
            .join("; ")
    }
}

/// Sorts the values, and returns their median, or NaN if there are none.
fn median(values: &mut [f64]) -> f64 {
    if values.is_empty() {
        return f64::NAN;
    }

    values.sort_unstable_by(f64::total_cmp);
    f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2])
}

/// Formats the median, followed by the range if there are several values.
pub(crate) fn spread(mut values: Vec<f64>) -> String {
    let median = format_number(median(&mut values));

    match values[..] {
        [] => String::new(),
        [_] => median,
        [low, .., high] => format!("{median} ({} to {})", format_number(low), format_number(high)),
    }
}

pub(crate) fn table(measurements: &[Measurement]) -> String {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header([
        "Measurement",
        "Runs",
        "Per second",
        "Limit",
        "Ratio",
        "Latency (ms)",
        "CPU (s)",
        "Details",
    ]);

    for measurement in measurements {
        let ratio = measurement.ratio().value();
        table.add_row([
            Cell::new(&measurement.description),
            Cell::new(measurement.runs.len()),
            Cell::new(measurement.spread(|run| run.rate)).set_alignment(CellAlignment::Right),
            Cell::new(measurement.spread(|run| run.limit)).set_alignment(CellAlignment::Right),
            Cell::new(if ratio.is_nan() {
                String::new()
            } else {
                format_number(ratio)
            })
            .set_alignment(CellAlignment::Right),
            Cell::new(measurement.lateness_text()),
            Cell::new(measurement.cpu_text()),
            Cell::new(measurement.extra_text()),
        ]);
    }

    table.to_string()
}

pub(crate) fn json(machine: &Value, measurements: &[Measurement]) -> Value {
    json!({ "machine": machine, "measurements": measurements })
}

/// Formats a measurement as one line of progress output.
pub(crate) fn line(measurement: &Measurement) -> String {
    let mut line = measurement.description.clone();
    let mut add = |name: &str, text: String| {
        if !text.is_empty() {
            let _ = write!(line, "; {name}{text}");
        }
    };

    add("orders/s ", measurement.spread(|run| run.rate));
    add("limit ", measurement.spread(|run| run.limit));
    add("late ms ", measurement.lateness_text());
    add("CPU s ", measurement.cpu_text());
    add("", measurement.extra_text());
    line
}

pub(crate) fn machine_line(machine: &Value) -> String {
    let text = |name: &str| {
        machine[name]
            .as_str()
            .map_or_else(|| machine[name].to_string(), str::to_owned)
    };
    let redis = machine["redis"]
        .as_str()
        .map_or(String::new(), |version| format!(", Redis {version}"));

    format!(
        "{} x {}, {} of memory, Linux {}; RabbitMQ {} on Erlang {}, PostgreSQL {}{redis}; commit {}. \
         Servers, program and bench share the machine.",
        text("cores"),
        text("cpu"),
        text("memory"),
        text("kernel"),
        text("rabbitmq"),
        text("erlang"),
        text("postgresql"),
        text("commit"),
    )
}

#[expect(clippy::print_stdout, reason = "the results are the output of the benchmark")]
pub(crate) fn print(text: &str) {
    println!("{text}");
}
