//! The trail: rows of `order_trail` that record when timeouts and events were sent, which the console displays.
//! In a burst some entries are left out, because sending must not wait for them.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use parking_lot::Mutex;
use sqlx::{Connection as _, PgConnection};
use time::OffsetDateTime;

/// Limits the rate of trail entries, and stops them for a while after an error. Clones share the limit.
#[derive(Clone)]
pub(crate) struct TrailLimit(Arc<Limit>);

struct Limit {
    rate: DefaultDirectRateLimiter,
    paused_until: Mutex<Option<Instant>>,
}

/// Entry of the trail.
pub(crate) struct TrailEntry {
    /// ID of an order or timer.
    pub(crate) subject: String,
    /// Description of what was sent.
    pub(crate) detail: String,
    /// Time at which the row was claimed, by the database's clock. The confirm would be too late for the history,
    /// because a consumer may receive the message before it.
    pub(crate) at: OffsetDateTime,
}

const ENTRIES_PER_SECOND: NonZeroU32 = NonZeroU32::new(100).unwrap();
const ENTRIES_PER_BURST: NonZeroU32 = NonZeroU32::new(1_000).unwrap();

/// Pause after an error, so that timeouts do not repeatedly wait for a locked table.
const PAUSE: Duration = Duration::from_secs(30);

impl Default for TrailLimit {
    fn default() -> Self {
        let rate = RateLimiter::direct(Quota::per_second(ENTRIES_PER_SECOND).allow_burst(ENTRIES_PER_BURST));
        Self(Arc::new(Limit {
            rate,
            paused_until: Mutex::default(),
        }))
    }
}

impl TrailLimit {
    /// Returns true if this number of entries may be written now: all of them, or none.
    pub(crate) fn admits(&self, count: usize) -> bool {
        if self.0.paused_until.lock().is_some_and(|until| Instant::now() < until) {
            return false;
        }

        let Some(count) = u32::try_from(count).ok().and_then(NonZeroU32::new) else {
            return false;
        };

        matches!(self.0.rate.check_n(count), Ok(Ok(())))
    }

    /// Stops all entries for a while, after an error.
    pub(crate) fn pause(&self) {
        *self.0.paused_until.lock() = Some(Instant::now() + PAUSE);
    }
}

/// Writes entries as a step of this name. It waits at most 100 ms for locks, and not for the disk.
pub(crate) async fn write(
    connection: &mut PgConnection,
    step: &str,
    entries: &[TrailEntry],
) -> Result<(), sqlx::Error> {
    if entries.is_empty() {
        return Ok(());
    }

    let subjects: Vec<&str> = entries.iter().map(|entry| entry.subject.as_str()).collect();
    let details: Vec<&str> = entries.iter().map(|entry| entry.detail.as_str()).collect();
    let times: Vec<OffsetDateTime> = entries.iter().map(|entry| entry.at).collect();
    let insert = "insert into order_trail (subject, step, actor, detail, at)
                  select subject, $1, 'relay', detail, at
                  from unnest($2::text[], $3::text[], $4::timestamptz[]) as entries (subject, detail, at)";

    let begin = "begin; set local lock_timeout = '100ms'; set local synchronous_commit = off";
    let mut transaction = connection.begin_with(begin).await?;
    sqlx::query(insert)
        .bind(step)
        .bind(subjects)
        .bind(details)
        .bind(times)
        .execute(&mut *transaction)
        .await?;

    transaction.commit().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_above_the_limit_are_left_out_as_a_whole() {
        let limit = TrailLimit::default();

        assert!(!limit.admits(0));
        assert!(limit.admits(900));
        assert!(!limit.admits(200), "only 100 entries of the burst are left");
        assert!(!limit.admits(8_192));
        assert!(limit.admits(90));
    }

    #[test]
    fn an_error_stops_the_trail_of_all_clones_for_a_while() {
        let limit = TrailLimit::default();
        limit.clone().pause();
        assert!(!limit.admits(1));

        *limit.0.paused_until.lock() = Some(Instant::now());
        assert!(limit.admits(1));
    }
}
