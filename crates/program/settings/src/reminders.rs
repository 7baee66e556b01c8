//! Times before an order's deadline at which Overdue sends a reminder event.

use clap::Args;
use order::ReminderTimes;

use crate::duration::{HumanDuration, duration};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Settings of reminders.
#[derive(Debug, Clone, Default, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct ReminderSettings {
    #[arg(long, variable = env::OVERDUE_REMIND_BEFORE, value_delimiter = ',', value_name = "DURATION,...")]
    #[arg(value_parser = reminder_time)]
    pub remind_before: Vec<HumanDuration>,
}

impl ReminderSettings {
    /// Returns the validated times of the reminders.
    pub fn times(&self) -> Result<ReminderTimes, Failure> {
        ReminderTimes::new(self.remind_before.iter().map(|time| time.0))
            .map_err(|error| Failure::settings(format!("--remind-before (OVERDUE_REMIND_BEFORE): {error}")))
    }
}

fn reminder_time(text: &str) -> Result<HumanDuration, String> {
    let time = duration(text)?;
    ReminderTimes::new([time.0])
        .map(|_| time)
        .map_err(|error| error.to_string())
}

/// Parses the reminder times of a single order: `none`, or durations separated by commas.
pub fn reminder_times(text: &str) -> Result<ReminderTimes, String> {
    if text.trim().eq_ignore_ascii_case("none") {
        return Ok(ReminderTimes::default());
    }

    let times = text
        .split(',')
        .map(|part| duration(part).map(|time| time.0))
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| format!("{error}; write `none`, or times such as `1h,10m`"))?;
    ReminderTimes::new(times).map_err(|error| error.to_string())
}
