//! Table of timers. Commands arm and cancel timers (`command`), pipelines and the sweep load and fire them (`fire`),
//! and the sweep deletes them some time after they have ended.
//!
//! A timer that fires only writes an event, and the service that receives it does the work. Timers have no callback
//! URL, because any client that may arm one could then send requests from inside the network. They do not repeat: the
//! receiver arms the next one.

mod command;
mod fire;

use std::collections::HashMap;
use std::time::Duration;

use database::driver::Row;
use database::{Client, ServerTime};
use order::{Deadline, TimerFacts, TimerId, TimerState};
use store::StoreError;
use store::orders::{ItemReply, PageCursor, PageRequest, Reply};
use store::sql::{DatabaseClock, bigint};

pub use self::command::TimerCommand;
pub use self::fire::{FireRequest, FiredTimer};

/// Timers of a database.
#[derive(Clone)]
pub struct Timers {
    client: Client,
    clock: DatabaseClock,
}

/// Result of a call about timers.
pub type TimerReply<T> = Result<Reply<T, TimerId>, StoreError>;

/// Timers that are armed past their due time, by ascending due time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimerPage {
    /// Names of the timers.
    pub ids: Vec<TimerId>,
    /// Start of the next page. `None` means that this is the last page.
    pub next: Option<PageCursor>,
}

impl Timers {
    /// Returns the timers of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            clock: DatabaseClock::default(),
        }
    }

    /// Loads timers.
    pub async fn load(&self, ids: &[TimerId]) -> TimerReply<TimerFacts> {
        let (kinds, subjects) = kinds_and_subjects(ids.iter());
        let statement = include_str!("load.sql");
        let rows = self.client.query(statement, &[&kinds, &subjects]).await?;
        let time = self.clock.time_of_load(&rows)?;

        let mut items = HashMap::with_capacity(rows.len());
        for row in &rows {
            let Some(id) = timer_id(row)? else { continue };
            items.insert(id, timer_item(row)?);
        }

        Ok(Reply { time, items })
    }

    /// Returns a page of armed timers whose due time and last change are both longer ago than the grace.
    pub async fn overdue(&self, page: &PageRequest) -> Result<TimerPage, StoreError> {
        let (due, id_after) = PageCursor::start(page.after.as_ref());
        // Only the first page's ID has no colon, because it is empty.
        let (kind, subject) = id_after.split_once(':').unwrap_or_default();
        let grace = page.grace.as_secs_f64();
        let count_max = bigint(page.orders_max);

        let statement = "select due_at::text as exact_deadline, kind || ':' || subject as id, kind, subject from timers
                 where state = 'armed' and due_at < statement_timestamp() - $1 * interval '1 second'
                   and changed_at < statement_timestamp() - $1 * interval '1 second'
                   and (due_at, kind, subject) > ($2::text::timestamptz, $3, $4)
                 order by timers.due_at, kind, subject limit $5";

        let rows = self
            .client
            .query(statement, &[&grace, &due, &kind, &subject, &count_max])
            .await?;

        let ids = rows
            .iter()
            .filter_map(|row| timer_id(row).transpose())
            .collect::<Result<_, _>>()?;
        Ok(TimerPage {
            ids,
            next: PageCursor::end(&rows, page.orders_max)?,
        })
    }

    /// Deletes up to `count_max` timers that fired or were cancelled longer ago than `kept_for`. Returns their number.
    pub async fn delete_ended(&self, kept_for: Duration, count_max: usize) -> Result<usize, StoreError> {
        let kept_s = kept_for.as_secs_f64();
        let count_max = bigint(count_max);
        let statement = "delete from timers where ctid = any(array(
                     select ctid from timers
                     where state <> 'armed' and changed_at < statement_timestamp() - $1 * interval '1 second'
                     order by changed_at limit $2 for update skip locked))";

        let deleted = self.client.execute(statement, &[&kept_s, &count_max]).await?;
        Ok(usize::try_from(deleted).unwrap_or(usize::MAX))
    }

    /// Checks that timers can be loaded and fired. Changes nothing. Returns the database's time.
    ///
    /// # Errors
    /// [`StoreError::Misconfigured`] names a problem that concerns every timer, and [`StoreError::Unavailable`] means
    /// that the database does not respond.
    pub async fn ready(&self) -> Result<ServerTime, StoreError> {
        let checks = async {
            self.load(&[]).await?;
            self.fire_free(&[], None).await?;
            self.clock.query(&self.client).await
        };

        checks.await.map_err(StoreError::into_misconfigured)
    }
}

/// Returns the kinds and the subjects of timers.
fn kinds_and_subjects<'a>(ids: impl Iterator<Item = &'a TimerId> + Clone) -> (Vec<&'a str>, Vec<&'a str>) {
    (
        ids.clone().map(TimerId::kind).collect(),
        ids.map(TimerId::subject).collect(),
    )
}

/// Returns the name of a row's timer, or `None` if it is not valid.
fn timer_id(row: &Row) -> Result<Option<TimerId>, database::driver::Error> {
    Ok(TimerId::new(row.try_get("kind")?, row.try_get("subject")?).ok())
}

/// Converts a row of `load.sql`.
fn timer_item(row: &Row) -> Result<ItemReply<TimerFacts>, database::driver::Error> {
    let Some(state) = row.try_get::<_, Option<&str>>("state")? else {
        return Ok(ItemReply::Unknown);
    };
    let state = match state.parse::<TimerState>() {
        Ok(state) => state,
        Err(error) => return Ok(ItemReply::Rejected(error.to_string())),
    };

    Ok(ItemReply::Done(TimerFacts {
        state,
        due: Deadline::at(row.try_get("due_at")?),
        revision: row.try_get("revision")?,
    }))
}

fn locked_reply<T>() -> ItemReply<T> {
    ItemReply::Locked("another transaction holds the timer".to_owned())
}
