//! Table of parked messages. The worker adds them (`park_record`), operators select (`filter`), list and drop them, and
//! `requeue` sends them again.

mod filter;
mod groups;
mod list;
mod park_record;
mod requeue;

use std::time::Duration;

use database::Client;
use order::ParkReason;
use serde_json::Map;
use time::OffsetDateTime;
use tokio_postgres::Row;

pub use self::filter::{IdRange, ParkedFilter, ParkedState};
pub use self::groups::ParkedGroup;
pub use self::list::{ParkedCount, ParkedEntry};
pub use self::park_record::ParkRecord;
use self::park_record::add_one;
pub use self::requeue::RequeuedBatch;
use crate::StoreError;

/// Parked messages of a database.
#[derive(Clone)]
pub struct ParkedTable {
    pub(crate) client: Client,
}

/// Parked message with its history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParkedRow {
    /// ID of the message in the table.
    pub id: i64,
    /// Message as it was parked.
    pub record: ParkRecord,
    /// Number of times that the message was parked. [`ParkRecord::at`] is the first time.
    pub times: i64,
    /// Time at which the message was last parked.
    pub last_at: OffsetDateTime,
    /// State: `held`, `requeued` or `dropped`.
    pub state: String,
    /// Explanation of the last change of state, if Overdue itself dropped the message or an operator restored it.
    pub note: Option<String>,
    /// Time at which the message was requeued or dropped.
    pub changed_at: Option<OffsetDateTime>,
    /// Author of that change.
    pub changed_by: Option<String>,
}

/// Change of the state of parked messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParkedTransition {
    /// State that the messages must have.
    pub from: ParkedState,
    /// New state.
    pub to: ParkedState,
}

/// Result of [`ParkedTable::clear_settled`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClearedPage {
    /// Number of dropped messages.
    pub dropped: i64,
    /// ID after which to continue. `None` after the last message.
    pub next_after: Option<i64>,
}

/// Time for which a dropped message can be restored.
pub const PARKED_RETENTION: Duration = Duration::from_hours(24);

/// Time limit for waiting until another transaction has added its messages.
const LOCK_TIMEOUT: &str = "10s";

/// Statement that inserts no row, but fires the table's trigger. The trigger waits for other transactions that add
/// messages, so that the next statement of this transaction sees their messages.
const WAIT_FOR_TURN: &str = "insert into parked (reason, routing_key, body, fingerprint, first_at, last_at)
    select '', '', '', '', now(), now() where false";

pub(crate) const COLUMNS: &str =
    "id, reason, detail, orders, routing_key, properties::text as properties, headers::text as headers, body,
    attempts, history, times, first_at, last_at, state, note, changed_at, changed_by";

impl ParkedTable {
    /// Returns the parked messages of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Checks that the table exists and can be written to: adds an empty message and rolls back.
    pub async fn ready(&self) -> Result<(), StoreError> {
        let empty = ParkRecord {
            reason: String::new(),
            detail: None,
            orders: Vec::new(),
            routing_key: String::new(),
            properties: Map::new(),
            headers: Map::new(),
            body: Vec::new(),
            attempts: 0,
            history: Vec::new(),
            at: OffsetDateTime::UNIX_EPOCH,
        };

        let trial = self.client.with_connection(async |client| {
            let transaction = client.transaction().await?;
            add_one(&transaction, &empty).await?;
            transaction.rollback().await
        });
        Ok(trial.await?)
    }

    /// Adds messages, all or none. A message that is parked already updates its row and counter; `add_message.sql` has
    /// the rules.
    ///
    /// Concurrent calls are serialized, so that no lower ID can appear later. An action on all messages up to an ID
    /// therefore affects only those that the operator has seen. The call also waits for a row that is being requeued.
    pub async fn add(&self, records: &[ParkRecord]) -> Result<(), StoreError> {
        let insertion = self.client.transaction(async |transaction| {
            transaction
                .batch_execute(&format!("set local lock_timeout = '{LOCK_TIMEOUT}'; {WAIT_FOR_TURN}"))
                .await?;

            for record in records {
                add_one(transaction, record).await?;
            }
            Ok(())
        });
        Ok(insertion.await?)
    }

    /// Returns a message in any state.
    pub async fn get(&self, id: i64) -> Result<Option<ParkedRow>, StoreError> {
        let row = self
            .client
            .query(&format!("select {COLUMNS} from parked where id = $1"), &[&id])
            .await?
            .pop();

        Ok(row.as_ref().map(parked_row).transpose()?)
    }

    /// Moves messages from one state to another, and returns their number. `by` is the author of the change.
    pub async fn change(
        &self,
        ids: &[i64],
        ParkedTransition { from, to }: ParkedTransition,
        by: &str,
    ) -> Result<u64, StoreError> {
        // Changing to `held` restores a dropped message. If the same message was parked again since, it has a new row
        // in that state, and the old row is not restored.
        let change = "update parked p set state = $3,
                          changed_at = case when $3 <> 'held' then clock_timestamp() end,
                          changed_by = case when $3 <> 'held' then $4 end,
                          note = case when $3 = 'held' then 'restored by ' || $4 end
                      where id = any($1) and state = $2
                        and ($3 <> 'held' or (
                            not exists (select from parked h where h.state = 'held' and h.fingerprint = p.fingerprint)
                            -- If the same message was dropped twice, the later row is restored.
                            and not exists (
                                select from parked later
                                where later.id = any($1) and later.state = $2
                                  and later.fingerprint = p.fingerprint and later.id > p.id)))";

        Ok(self
            .client
            .replanning()
            .execute(change, &[&ids, &from.as_str(), &to.as_str(), &by])
            .await?)
    }

    /// Drops messages that were parked because their orders could not be settled, if all of these orders have settled
    /// since. Checks up to `count_max` messages after the ID `after`.
    pub async fn clear_settled(&self, after: i64, count_max: i64) -> Result<ClearedPage, StoreError> {
        let reasons: Vec<&str> = ParkReason::codes_cleared_when_settled().collect();
        let row = self
            .client
            .query_one(include_str!("drop_settled.sql"), &[&reasons, &after, &count_max])
            .await?;

        let checked_count: i64 = row.try_get("checked_count")?;
        let last_id: Option<i64> = row.try_get("last_id")?;
        let next_after = if checked_count == count_max { last_id } else { None };
        Ok(ClearedPage {
            dropped: row.try_get("dropped_count")?,
            next_after,
        })
    }

    /// Deletes messages that were requeued or dropped longer than [`PARKED_RETENTION`] ago.
    pub async fn delete_expired(&self) -> Result<u64, StoreError> {
        let seconds = PARKED_RETENTION.as_secs_f64();
        let delete = "delete from parked
                      where state <> 'held' and changed_at < statement_timestamp() - $1 * interval '1 second'";
        Ok(self.client.replanning().execute(delete, &[&seconds]).await?)
    }
}

pub(crate) fn parked_row(row: &Row) -> Result<ParkedRow, tokio_postgres::Error> {
    // `add_one` writes JSON objects into these columns, so the text can be parsed.
    let json = |name: &str| {
        row.try_get(name)
            .map(|text| serde_json::from_str(text).unwrap_or_default())
    };

    Ok(ParkedRow {
        id: row.try_get("id")?,
        record: ParkRecord {
            reason: row.try_get("reason")?,
            detail: row.try_get("detail")?,
            orders: row.try_get("orders")?,
            routing_key: row.try_get("routing_key")?,
            properties: json("properties")?,
            headers: json("headers")?,
            body: row.try_get("body")?,
            attempts: row.try_get::<_, i32>("attempts")?.unsigned_abs(),
            history: row.try_get("history")?,
            at: row.try_get("first_at")?,
        },
        times: row.try_get("times")?,
        last_at: row.try_get("last_at")?,
        state: row.try_get("state")?,
        note: row.try_get("note")?,
        changed_at: row.try_get("changed_at")?,
        changed_by: row.try_get("changed_by")?,
    })
}
