//! The schedule by which open trades are queried before the deadline.

use std::time::Duration;

use clap::Args;
use store::money::EarlySchedule;

use crate::duration::{HumanDuration, duration};
use crate::env::{self, ArgExt as _};

/// Setting of early queries. Without it, the stored schedule stays.
#[derive(Debug, Clone, Default, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct EarlyQuerySettings {
    #[arg(long, variable = env::OVERDUE_EARLY_QUERIES, value_name = "on|off|DURATION,...", value_parser = schedule)]
    pub early_queries: Option<EarlySchedule>,
}

const AGES_MAX: usize = 64;
const AGE_MAX: Duration = Duration::from_hours(24 * 366);

/// Returns a schedule as the value of the setting.
pub fn schedule_text(schedule: &EarlySchedule) -> String {
    match schedule {
        EarlySchedule::Off => "off".to_owned(),
        EarlySchedule::Standard => "on".to_owned(),
        EarlySchedule::Ages(ages) => {
            let ages: Vec<String> = ages.iter().map(|age| HumanDuration(*age).to_string()).collect();
            ages.join(",").replace(' ', "")
        }
    }
}

fn schedule(text: &str) -> Result<EarlySchedule, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "on" | "true" | "yes" | "1" => Ok(EarlySchedule::Standard),
        "off" | "false" | "no" | "0" | "none" => Ok(EarlySchedule::Off),
        // In lower case, `5M` is five minutes and not five months.
        list => ages(list)
            .map(EarlySchedule::Ages)
            .map_err(|error| format!("{error}; write `on`, `off`, or ages of a trade such as `1m,5m,15m`")),
    }
}

fn ages(list: &str) -> Result<Vec<Duration>, String> {
    let mut ages = Vec::new();
    for part in list.trim_end_matches(',').split([',', '，']) {
        let age = duration(part.trim())?.0;
        if age.is_zero() || age > AGE_MAX || age.subsec_nanos() > 0 {
            return Err("an age must be whole seconds, from a second to a year".to_owned());
        }
        ages.push(age);
    }

    ages.sort_unstable();
    ages.dedup();
    if ages.len() > AGES_MAX {
        return Err(format!("at most {AGES_MAX} ages are allowed"));
    }
    Ok(ages)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_spellings_are_accepted() {
        for (text, expected) in [
            ("ON", "on"),
            (" Off", "off"),
            ("0", "off"),
            ("5M, 90s,5m,", "1m30s,5m"),
            ("1m，2m", "1m,2m"),
        ] {
            assert_eq!(schedule_text(&schedule(text).unwrap()), expected);
        }
    }

    #[test]
    fn an_invalid_schedule_is_rejected_with_an_example() {
        let too_many: String = (1..=65).map(|age| age.to_string() + "s,").collect();

        for text in ["30", "0s", "500ms", "2years", "on,1m", "-1m", &too_many] {
            assert!(schedule(text).unwrap_err().contains("1m,5m,15m"), "{text}");
        }
    }
}
