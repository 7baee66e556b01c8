//! Evaluated goals, and their formatting as a table.

use comfy_table::{Table, presets};

use crate::ratio::{Ratio, format_number};

/// A measured figure and the bound that it should meet.
pub(crate) struct Goal {
    description: String,
    bound: String,
    measured: String,
    is_met: bool,
}

/// A number or a [`Ratio`], with its printed form.
pub(crate) struct Figure {
    value: f64,
    text: String,
}

impl Goal {
    pub(crate) fn at_least(bound: f64, description: &str, figure: Figure) -> Self {
        Self {
            description: description.to_owned(),
            bound: format!("at least {}", format_number(bound)),
            measured: figure.text,
            is_met: figure.value >= bound,
        }
    }

    pub(crate) fn at_most(bound: f64, description: &str, figure: Figure) -> Self {
        Self {
            description: description.to_owned(),
            bound: format!("at most {}", format_number(bound)),
            measured: figure.text,
            is_met: figure.value <= bound,
        }
    }
}

impl From<f64> for Figure {
    fn from(value: f64) -> Self {
        Self {
            value,
            text: format_number(value),
        }
    }
}

impl From<Ratio> for Figure {
    fn from(ratio: Ratio) -> Self {
        Self {
            value: ratio.value(),
            text: ratio.to_string(),
        }
    }
}

pub(crate) fn table(goals: &[Goal]) -> String {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header(["Goal", "Bound", "Measured", "Met"]);

    for goal in goals {
        let is_met = if goal.is_met { "yes" } else { "no" };
        table.add_row([goal.description.as_str(), &goal.bound, &goal.measured, is_met]);
    }

    table.to_string()
}
