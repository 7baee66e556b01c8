//! Reminders before the deadline. A search adds a row for each reminder shortly before its time. A process claims the
//! row, checks the order and its trades, and ends the row together with the event.
//!
//! Reminders do not travel as messages in lanes, because their times follow from deadlines that may change, and because
//! a worker of an older version would park such a message.

use std::time::Duration;

use database::Client;
use order::{Deadline, OrderId};
use store::StoreError;
use store::money::EarlySchedule;
use store::sql::DatabaseClock;
use time::OffsetDateTime;

/// Table of the reminders.
#[derive(Clone)]
pub struct Reminders {
    client: Client,
    clock: DatabaseClock,
}

/// Position of a search through the pending orders, by ascending deadline. There is one search for each time in
/// `OVERDUE_REMIND_BEFORE`, such as ten minutes before the deadline.
#[derive(Debug, Clone)]
pub struct ReminderSearch {
    /// Seconds from the reminder to the deadline.
    before_s: i32,
    /// Deadline and ID of the last order that was read.
    after: Option<(OffsetDateTime, String)>,
}

/// Reminder that this process has claimed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueReminder {
    /// ID of the order.
    pub id: OrderId,
    /// Deadline that the reminder announces.
    pub deadline: Deadline,
    /// Seconds from the reminder to the deadline.
    pub before_s: i32,
}

/// Result of checking a reminder. If the trades of an order give different results, the variant that is declared last
/// wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReminderAction {
    /// The customer has not paid, so the event is published.
    Send,
    /// The state of the order or of a trade is unknown, so the reminder is checked again later.
    Retry,
    /// The reminder is not needed.
    Skip,
}

/// Time before a reminder is due at which the searches add its row. It exceeds the interval between two searches, so
/// that the row exists when the reminder is due.
const AHEAD: Duration = Duration::from_secs(2);

/// Maximum number of orders that one statement reads.
const PAGE_ORDERS: i64 = 1000;

impl ReminderSearch {
    /// Returns a search that starts with the orders that are due now.
    #[must_use]
    pub fn new(before_s: i32) -> Self {
        Self { before_s, after: None }
    }
}

impl Reminders {
    /// Returns the table of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            clock: DatabaseClock::default(),
        }
    }

    /// Returns true if a payment that a reminder finds may pay its order before the deadline.
    pub async fn may_pay_early(&self) -> Result<bool, StoreError> {
        EarlySchedule::is_on(&self.client).await
    }

    /// Returns the time until the next attempt of a reminder, or `None` if none waits. Call it before the other
    /// functions, because it also compares the clocks.
    ///
    /// # Errors
    /// [`StoreError`] if the database cannot be queried, or if the clocks differ.
    pub async fn next_attempt_in(&self) -> Result<Option<Duration>, StoreError> {
        let find = "select min(next_attempt_at) as at, clock_timestamp() as now from reminders";
        let rows = self.client.query(find, &[]).await?;
        let now = self.clock.time_of_load(&rows)?.now();

        let Some(row) = rows.first() else { return Ok(None) };
        let next_attempt: Option<OffsetDateTime> = row.try_get("at")?;
        Ok(next_attempt.map(|at| Duration::try_from(at - now).unwrap_or_default()))
    }

    /// Continues a search by one page, and adds its reminders. Returns true if there may be another page.
    pub async fn find_by_time(&self, search: &mut ReminderSearch) -> Result<bool, StoreError> {
        let (deadline, id) = match &search.after {
            Some((deadline, id)) => (Some(deadline), id.as_str()),
            None => (None, ""),
        };
        let find = include_str!("find_by_time.sql");
        let ahead_s = AHEAD.as_secs_f64();

        let rows = self
            .client
            .query(find, &[&search.before_s, &ahead_s, &deadline, &id, &PAGE_ORDERS])
            .await?;
        let Some(last) = rows.first() else { return Ok(false) };

        search.after = Some((last.try_get("payment_deadline")?, last.try_get("id")?));
        Ok(last.try_get("has_more")?)
    }

    /// Adds the reminders of orders that have custom reminder times. Returns true if there may be more.
    pub async fn find_by_order(&self) -> Result<bool, StoreError> {
        let find = include_str!("find_by_order.sql");
        let count: i64 = self
            .client
            .query_value(find, &[&AHEAD.as_secs_f64(), &PAGE_ORDERS])
            .await?;

        Ok(count >= PAGE_ORDERS)
    }

    /// Claims up to this many due reminders for the time of `lease`, and returns those that may be needed.
    pub async fn claim(&self, count_max: i64, lease: Duration) -> Result<Vec<DueReminder>, StoreError> {
        let claim = include_str!("claim.sql");
        let rows = self.client.query(claim, &[&count_max, &lease.as_secs_f64()]).await?;

        let mut due = Vec::new();
        for row in rows {
            let is_needed: bool = row.try_get("is_needed")?;

            // An order without a valid ID cannot have an event.
            if is_needed && let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                let deadline = Deadline::at(row.try_get("payment_deadline")?);
                due.push(DueReminder {
                    id,
                    deadline,
                    before_s: row.try_get("before_s")?,
                });
            }
        }

        Ok(due)
    }

    /// Records the results of claimed reminders. Returns the number of events that it has written.
    pub async fn record(&self, results: &[(&DueReminder, ReminderAction)]) -> Result<u64, StoreError> {
        let name = |action| match action {
            ReminderAction::Send => "send",
            ReminderAction::Retry => "retry",
            ReminderAction::Skip => "skip",
        };

        let deadlines: Vec<OffsetDateTime> = results.iter().map(|(due, _)| due.deadline.instant()).collect();
        let ids: Vec<&str> = results.iter().map(|(due, _)| due.id.as_str()).collect();
        let times: Vec<i32> = results.iter().map(|(due, _)| due.before_s).collect();
        let actions: Vec<&str> = results.iter().map(|(_, action)| name(*action)).collect();

        let record = include_str!("record.sql");
        let event_count: i64 = self
            .client
            .query_value(record, &[&deadlines, &ids, &times, &actions])
            .await?;
        Ok(event_count.unsigned_abs())
    }

    /// Deletes a page of reminders whose deadline has passed. Returns true if there may be more.
    pub async fn delete_old(&self) -> Result<bool, StoreError> {
        // The ten minutes allow for a clock that is set back.
        let delete = "with deleted as (
                          delete from reminders where ctid = any(array(
                              select ctid from reminders
                              where payment_deadline < statement_timestamp() - interval '10 minutes'
                              order by payment_deadline limit $1 for update skip locked))
                          returning 1
                      )
                      select count(*) from deleted";

        Ok(self.client.query_value::<i64>(delete, &[&PAGE_ORDERS]).await? >= PAGE_ORDERS)
    }
}
