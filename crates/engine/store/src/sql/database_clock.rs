//! Guard against a wrong clock in the database or in this process.

use std::sync::Arc;

use database::{Client, ServerTime};
use order::{ClocksDiffer, Deadline, agreeing_times, compare_clocks};
use parking_lot::Mutex;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;

/// `DatabaseClock` is the database's clock, compared with the clock of this process. If the two differ by more than
/// five minutes, one of them is wrong, for example after a start without NTP, and nothing may be treated as due.
///
/// Two checks ensure that. First, this process compares deadlines only with times that [`DatabaseClock::time_of_load`]
/// has accepted. Second, statements that close, pay or fire compare the clocks again, because a clock may be set
/// between load and change. Clones share their state.
#[derive(Clone, Default)]
pub struct DatabaseClock(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    latest: Option<ServerTime>,
    /// First comparison that failed since the clocks agreed. Later errors repeat its text, although the measured
    /// difference varies, so that the log can suppress them as repetitions.
    difference: Option<ClocksDiffer>,
}

/// Returns the earliest and latest database time that currently agree with the clock of this process, as a PostgreSQL
/// array literal. Statements change nothing if the database's clock is outside this range.
pub fn accepted_clock_range() -> String {
    let (first, last) = agreeing_times(OffsetDateTime::now_utc()).into_inner();
    format!("{{{},{}}}", Deadline::at(first), Deadline::at(last))
}

impl DatabaseClock {
    /// Returns the time at which these rows were read, which is their column `now`.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] if the clocks differ: no order or timer may be judged by this time.
    pub fn time_of_load(&self, rows: &[Row]) -> Result<ServerTime, StoreError> {
        // Each row has the time at which it was read, so the last row has the latest.
        match rows.last() {
            Some(row) => self.check(row.try_get("now")?),
            None => Ok(self.latest()),
        }
    }

    /// Returns the time of a change, or the latest known one if nothing was changed. `rows` is the reply of a statement
    /// that compares the clocks. If they differ, it returns a single row in which `key_column` is null.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] if the statement has changed nothing because the clocks differ.
    pub fn time_of_change(&self, rows: &[Row], key_column: &str) -> Result<ServerTime, StoreError> {
        let Some(row) = rows.last() else {
            return Ok(self.latest());
        };

        let checked = self.check(row.try_get("now")?);
        let is_rejected = row.try_get::<_, Option<&str>>(key_column)?.is_none();

        match checked {
            // The clocks agreed when the statement made its change, so the change counts. Only its time is unusable.
            Err(_) if !is_rejected => Ok(self.latest()),
            // The clocks differed when the statement ran, and agree now.
            Ok(_) if is_rejected => Err(StoreError::Unavailable(
                "the database's clock has just been set".to_owned(),
            )),
            checked => checked,
        }
    }

    /// Queries the database's time.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] if the clocks differ or the database does not respond.
    pub async fn query(&self, client: &Client) -> Result<ServerTime, StoreError> {
        self.check(client.query_value("select clock_timestamp()", &[]).await?)
    }

    /// Returns the latest known time, or the local time if the database has not returned one yet.
    pub fn latest(&self) -> ServerTime {
        self.0
            .lock()
            .latest
            .unwrap_or_else(|| ServerTime::from(OffsetDateTime::now_utc()))
    }

    /// Compares a time of the database with the clock of this process, and stores it as the latest if they agree.
    fn check(&self, now: OffsetDateTime) -> Result<ServerTime, StoreError> {
        let compared = compare_clocks(now, OffsetDateTime::now_utc());

        let mut state = self.0.lock();
        match compared {
            Ok(()) => {
                let time = ServerTime::from(now);
                *state = State {
                    latest: Some(time),
                    difference: None,
                };
                Ok(time)
            }
            Err(difference) => Err(StoreError::Unavailable(
                state.difference.get_or_insert(difference).to_string(),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_latest_time_is_kept_and_a_wrong_one_is_not() {
        let clock = DatabaseClock::default();
        let now = OffsetDateTime::now_utc();
        assert!(clock.latest().now() >= now, "the local clock is used at first");

        let ahead = now + Duration::from_mins(2);
        assert!(clock.check(ahead).unwrap().now() >= ahead);

        assert!(clock.check(now + Duration::from_hours(2)).is_err());
        assert!(clock.latest().now() >= ahead && clock.latest().now() < ahead + Duration::from_mins(2));
    }

    #[test]
    fn the_error_stays_the_same_until_the_clocks_agree() {
        let clock = DatabaseClock::default();
        let now = OffsetDateTime::now_utc();
        let difference = |hours| clock.check(now + Duration::from_hours(hours)).map(drop).unwrap_err();

        let first = difference(2);
        assert_eq!(difference(3), first);

        assert!(clock.check(now).is_ok());
        assert_ne!(difference(3), first);
    }
}
