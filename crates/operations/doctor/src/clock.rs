//! Finding of `overdue doctor` about the difference between the clocks of this machine and of the database.

use std::time::{Duration, Instant};

use database::SqlxConnection;
use order::Deadline;
use support::finding::{Code, Finding};
use time::OffsetDateTime;

use crate::error::DoctorError;

/// Difference between the clocks above which there is a finding. A difference of up to five minutes affects only the
/// times in logs. With a larger one, the process settles nothing (`order::compare_clocks`).
const SKEW_MAX: time::Duration = time::Duration::seconds(5);

/// Maximum number of comparisons of the clocks.
const COMPARISONS_MAX: u32 = 5;

/// Duration of a query of the clock that is short enough to make further comparisons unnecessary.
const SHORT_QUERY: Duration = Duration::from_millis(100);

/// A reading of the database's clock, from which its later time can be computed.
#[derive(Clone, Copy)]
pub(crate) struct DatabaseClock {
    time: OffsetDateTime,
    read_at: Instant,
}

impl DatabaseClock {
    pub(crate) fn now(self) -> OffsetDateTime {
        self.time + self.read_at.elapsed()
    }
}

/// Readings of both clocks, taken during one query.
#[derive(Clone, Copy)]
struct Comparison {
    database: DatabaseClock,
    local_time: OffsetDateTime,
    round_trip: Duration,
}

/// Adds a finding if the clocks of this machine and of the database differ, and returns the database's clock.
///
/// On a slow machine the two clocks are read seconds apart, so the fastest of several queries decides.
pub(crate) async fn compare_clocks(
    connection: &mut SqlxConnection,
    findings: &mut Vec<Finding>,
) -> Result<DatabaseClock, DoctorError> {
    let mut latest = read_clocks(connection).await?;
    let mut fastest = latest;

    for _ in 1..COMPARISONS_MAX {
        if latest.round_trip < SHORT_QUERY {
            break;
        }

        latest = read_clocks(connection).await?;
        if latest.round_trip < fastest.round_trip {
            fastest = latest;
        }
    }

    findings.extend(skew(fastest.local_time, fastest.database.time, fastest.round_trip / 2));
    Ok(latest.database)
}

async fn read_clocks(connection: &mut SqlxConnection) -> Result<Comparison, DoctorError> {
    let sent_at = OffsetDateTime::now_utc();
    let started = Instant::now();
    let time = database::read_clock(connection).await?;
    let round_trip = started.elapsed();

    Ok(Comparison {
        database: DatabaseClock {
            time,
            read_at: Instant::now(),
        },
        // The database read its clock at some moment during the query; the middle is the best estimate.
        local_time: sent_at + round_trip / 2,
        round_trip,
    })
}

/// Returns a finding if this machine's time (`local`) and the database's (`database`) differ by more than `SKEW_MAX`.
/// `uncertainty` is the precision of the comparison.
fn skew(local: OffsetDateTime, database: OffsetDateTime, uncertainty: Duration) -> Option<Finding> {
    let skew: time::Duration = local - database;
    if skew.abs() <= SKEW_MAX + uncertainty {
        return None;
    }

    let problem = format!(
        "is {} s off the database's: it shows {}, and the database's {}",
        skew.whole_seconds(),
        Deadline::at(local),
        Deadline::at(database)
    );
    let advice = match order::compare_clocks(database, local) {
        Ok(()) => "synchronize the clocks of all machines by NTP",
        Err(_) => "synchronize the clocks of all machines by NTP; until then, no order closes and no timer fires here",
    };

    Some(Finding::new(Code::ClockSkew, "clock of this machine", problem, advice))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding_at_offset(offset_s: i64, uncertainty: Duration) -> Option<Finding> {
        let now = OffsetDateTime::UNIX_EPOCH;
        skew(now + time::Duration::seconds(offset_s), now, uncertainty)
    }

    #[test]
    fn skew_of_up_to_five_seconds_is_tolerated() {
        for offset_s in [0, 5, -5] {
            assert_eq!(finding_at_offset(offset_s, Duration::ZERO), None, "{offset_s} s");
        }
    }

    #[test]
    fn larger_skew_is_reported_with_its_consequence() {
        for (offset_s, stops_closing) in [(6, false), (-6, false), (3600, true)] {
            let finding = finding_at_offset(offset_s, Duration::ZERO).unwrap();

            assert!(finding.problem.contains(&format!("is {offset_s} s off")), "{finding}");
            assert_eq!(finding.advice.contains("no order closes"), stops_closing, "{finding}");
        }
    }

    #[test]
    fn slow_query_widens_the_tolerance() {
        let uncertainty = Duration::from_secs(2);

        for offset_s in [0, 5, -5, 6, -6] {
            assert_eq!(finding_at_offset(offset_s, uncertainty), None, "{offset_s} s");
        }
        assert!(finding_at_offset(3600, uncertainty).is_some());
    }
}
