//! Finding of `overdue doctor` about the difference between the clocks of this machine and of the database.

use std::time::{Duration, Instant};

use database::SqlxConnection;
use order::Deadline;
use support::finding::Finding;
use time::OffsetDateTime;

use crate::failure::Failure;

/// Difference between the clocks above which there is a finding. A difference of up to five minutes affects only the
/// times in logs. With a larger one, the process settles nothing (`order::compare_clocks`).
const SKEW_MAX: time::Duration = time::Duration::seconds(5);

/// Maximum number of comparisons of the clocks.
const COMPARISONS_MAX: u32 = 5;

/// Duration of a query of the clock that is short enough to make further comparisons unnecessary.
const SHORT_QUERY: Duration = Duration::from_millis(100);

/// Adds a finding if the clocks of this machine and of the database differ. Returns the database's time, and the
/// `Instant` at which it was read, from which the caller can compute the database's time later.
///
/// On a slow machine the two clocks are read seconds apart, so the shortest of several queries decides.
pub(super) async fn compare_clocks(
    connection: &mut SqlxConnection,
    findings: &mut Vec<Finding>,
) -> Result<(OffsetDateTime, Instant), Failure> {
    // Duration of the shortest query, this machine's time in the middle of it, and the database's time.
    let mut shortest: Option<(Duration, OffsetDateTime, OffsetDateTime)> = None;
    let mut last_reading = None;
    for _ in 0..COMPARISONS_MAX {
        let (before, started) = (OffsetDateTime::now_utc(), Instant::now());
        let now = database::read_clock(connection).await?;
        let took = started.elapsed();
        last_reading = Some((now, Instant::now()));
        if shortest.is_none_or(|(shortest, ..)| took < shortest) {
            // The database read its clock at some moment during the query; the middle is the best estimate.
            shortest = Some((took, before + took / 2, now));
        }
        if took < SHORT_QUERY {
            break;
        }
    }
    findings.extend(shortest.and_then(|(took, here, there)| skew(here, there, took / 2)));
    Ok(last_reading.unwrap_or_else(|| (OffsetDateTime::now_utc(), Instant::now())))
}

/// Returns a finding if this machine's time (`here`) and the database's (`there`) differ by more than `SKEW_MAX`.
/// `uncertainty` is the precision of the comparison.
fn skew(here: OffsetDateTime, there: OffsetDateTime, uncertainty: Duration) -> Option<Finding> {
    let skew: time::Duration = here - there;
    if skew.abs() <= SKEW_MAX + uncertainty {
        return None;
    }
    let (seconds, here_text, there_text) = (skew.whole_seconds(), Deadline::at(here), Deadline::at(there));
    let problem = format!("is {seconds} s off the database's: it shows {here_text}, and the database's {there_text}");
    let advice = match order::compare_clocks(there, here) {
        Ok(()) => "synchronize the clocks of all machines by NTP",
        Err(_) => "synchronize the clocks of all machines by NTP; until then, no order closes and no timer fires here",
    };
    Some(Finding::new("clock of this machine", problem, advice))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_clock_is_a_finding() {
        let now = OffsetDateTime::UNIX_EPOCH;
        for (offset_s, is_off) in [(0, false), (5, false), (-5, false), (6, true), (-6, true), (3600, true)] {
            let found = skew(now + time::Duration::seconds(offset_s), now, Duration::ZERO);
            assert_eq!(found.is_some(), is_off, "{offset_s} s");
            let imprecise = skew(now + time::Duration::seconds(offset_s), now, Duration::from_secs(2));
            assert_eq!(
                imprecise.is_some(),
                offset_s > 7,
                "{offset_s} s, with a query that took four"
            );
            let is_stopped = found
                .as_ref()
                .is_some_and(|finding| finding.advice.contains("no order closes"));
            assert_eq!(is_stopped, offset_s == 3600, "{offset_s} s");
            assert!(found.is_none_or(|finding| finding.problem.contains(&format!("is {offset_s} s off"))));
        }
    }
}
