//! Durations in findings.

use std::time::Duration;

/// Formats a duration, rounded down to seconds, minutes or tenths of an hour.
pub(crate) fn rounded(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", (seconds / 360) as f64 / 10.0),
    }
}
