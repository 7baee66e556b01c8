//! Durations in flags and variables, and the value parsers that check their range for clap.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// Duration that is written and parsed in the form `30s` or `1h 30m`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct HumanDuration(pub Duration);

impl fmt::Display for HumanDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_duration(self.0).fmt(f)
    }
}

impl FromStr for HumanDuration {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        humantime::parse_duration(text).map(Self).map_err(|error| match error {
            humantime::DurationError::UnknownUnit { unit, value, .. } if unit.is_empty() => {
                format!(
                    "add a unit: {value}s for seconds, {value}m for minutes, {value}h for hours or {value}d for days"
                )
            }
            error => error.to_string(),
        })
    }
}

/// Parses a duration, which may be zero.
pub fn duration(text: &str) -> Result<HumanDuration, String> {
    text.parse()
}

/// Parses a duration that must be above zero.
pub fn positive(text: &str) -> Result<HumanDuration, String> {
    let duration = duration(text)?;
    if duration.0 < Duration::from_millis(1) {
        Err("must be at least a millisecond".to_owned())
    } else {
        Ok(duration)
    }
}

pub(crate) fn up_to_a_day(text: &str) -> Result<HumanDuration, String> {
    let duration = duration(text)?;
    if duration.0 > Duration::from_hours(24) {
        Err("must not exceed a day".to_owned())
    } else {
        Ok(duration)
    }
}

pub(crate) fn positive_up_to_a_day(text: &str) -> Result<HumanDuration, String> {
    positive(text)?;
    up_to_a_day(text)
}
