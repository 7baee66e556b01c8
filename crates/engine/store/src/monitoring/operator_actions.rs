//! Log of the actions that operators take in the console. An action is stored with `begin` before it runs, reports its
//! `progress` while it runs, and gets its result with `end`. Denied actions are stored, too.

use std::time::Duration;

use database::{Arguments, Client};
use postgres_from_row::FromRow;
use serde_json::Value;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;
use crate::sql::seconds;

/// Recorded actions of a database.
#[derive(Clone)]
pub struct OperatorActions {
    client: Client,
}

/// Action to record.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct NewAction {
    /// Name of the operator.
    pub operator: String,
    /// Role of the operator: `look` or `act`.
    pub role: String,
    /// IP address of the operator.
    pub address: Option<String>,
    /// Name of the action, such as `order.close`.
    pub action: String,
    /// Subject of the action, such as an order, a message or a refund.
    pub subject: String,
    /// Reason that the operator gave.
    pub note: Option<String>,
    /// State of the subject before the action.
    pub before: Option<String>,
    /// Number of subjects, if the action has many.
    pub total: Option<i64>,
}

/// Recorded action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActionRow {
    /// ID of the action.
    pub id: i64,
    /// Time at which the action started.
    pub at: OffsetDateTime,
    /// Action as it was requested.
    pub action: NewAction,
    /// State: `begun`, `done`, `failed` or `refused`.
    pub state: String,
    /// State of the subject after the action, or the reason for the failure.
    pub after: Option<String>,
    /// Code and values of the result, from which it is shown in any language.
    pub result: Option<Value>,
    /// Number of processed subjects, if the action has many.
    pub handled: i64,
    /// Time since the last update of this row.
    pub silent_for: Duration,
}

/// Result of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionEnd {
    /// The action was completed.
    Done,
    /// The action failed, at least in part.
    Failed,
}

/// Result of [`OperatorActions::begin`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionStart {
    /// The action started under this ID.
    Started(i64),
    /// The action did not start, because the one with this ID has the same submission, or runs and excludes others.
    Repeated(i64),
}

/// Time without an update after which a running action counts as abandoned: its process died, or could not record the
/// end.
pub const ACTION_DEAD_AFTER: Duration = Duration::from_secs(30);

/// Result that an abandoned action gets after a day, or as soon as it blocks a new run in `begin`.
const UNKNOWN_RESULT: &str = "the result is unknown: the process died, or could not record it";

/// Time for which an abandoned action is shown as such.
const ABANDONED_SHOWN_FOR: Duration = Duration::from_hours(24);

/// Retention of recorded actions.
const RETENTION: &str = "1 year";

const COLUMNS: &str = "id, at, operator, role, address, action, subject, note, before, total, state, after, handled,
    result::text, extract(epoch from clock_timestamp() - changed_at)::float8 as silent_s";

impl OperatorActions {
    /// Returns the recorded actions of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Records that an action starts. The actions `doctor.run` and `audit.run` may each run only once at a time in the
    /// whole deployment, and so may each `submission`. `result` stays in the row if no end is recorded.
    ///
    /// # Errors
    /// [`StoreError`] if the action cannot be recorded. It must not start then.
    pub async fn begin(
        &self,
        action: &NewAction,
        submission: Option<&[u8]>,
        result: &Value,
    ) -> Result<ActionStart, StoreError> {
        loop {
            if let Some(id) = self.insert(action, "begun", None, submission, result).await? {
                return Ok(ActionStart::Started(id));
            }
            if let Some(row) = self.rows("where submission = $1", &[&submission]).await?.pop() {
                return Ok(ActionStart::Repeated(row.id));
            }

            // The same action is already stored as running. If that run was abandoned, or ends at this moment, the
            // query below finds no row, and the loop tries the insert again.
            self.fail_abandoned(Some(&action.action), ACTION_DEAD_AFTER).await?;
            let condition = "where state = 'begun' and action = $1 order by id desc limit 1";
            if let Some(row) = self.rows(condition, &[&action.action]).await?.pop() {
                return Ok(ActionStart::Repeated(row.id));
            }
        }
    }

    /// Records that an action was denied.
    pub async fn record_denied(&self, action: &NewAction, reason: &str, result: &Value) -> Result<(), StoreError> {
        self.insert(action, "refused", Some(reason), None, result)
            .await
            .map(drop)
    }

    /// Inserts an action and returns its ID, or `None` if it repeats another one.
    async fn insert(
        &self,
        action: &NewAction,
        state: &str,
        after: Option<&str>,
        submission: Option<&[u8]>,
        result: &Value,
    ) -> Result<Option<i64>, StoreError> {
        let NewAction {
            operator,
            role,
            address,
            action,
            subject,
            note,
            before,
            total,
        } = action;
        let result = result.to_string();
        let values: Arguments<'_> = &[
            operator,
            role,
            address,
            action,
            subject,
            note,
            before,
            total,
            &state,
            &after,
            &result,
            &submission,
        ];

        let insert = "
            insert into operator_actions
                (operator, role, address, action, subject, note, before, total, state, after, result, submission)
            values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11::text::jsonb, $12)
            on conflict do nothing
            returning id";

        let row = self.client.query(insert, values).await?.pop();
        Ok(row.map(|row| row.try_get("id")).transpose()?)
    }

    /// Records the number of processed subjects.
    pub async fn progress(&self, id: i64, handled: i64) -> Result<(), StoreError> {
        let update = "update operator_actions set handled = $2, changed_at = clock_timestamp()
                      where id = $1 and state = 'begun'";
        self.client.execute(update, &[&id, &handled]).await?;
        Ok(())
    }

    /// Records the result of an action, with the state of its subject or the reason for the failure.
    pub async fn end(
        &self,
        id: i64,
        end: ActionEnd,
        after: &str,
        result: &Value,
        handled: i64,
    ) -> Result<(), StoreError> {
        let state = if end == ActionEnd::Done { "done" } else { "failed" };

        let update = "update operator_actions
                      set state = $2, after = $3, handled = $4, result = $5::text::jsonb, changed_at = clock_timestamp()
                      where id = $1";
        self.client
            .execute(update, &[&id, &state, &after, &handled, &result.to_string()])
            .await?;
        Ok(())
    }

    /// Returns actions with an ID below `before`, the newest first.
    pub async fn page(&self, before: i64, count_max: i64) -> Result<Vec<ActionRow>, StoreError> {
        self.rows("where id < $1 order by id desc limit $2", &[&before, &count_max])
            .await
    }

    /// Returns the last actions about a subject, the oldest first.
    pub async fn about(&self, subject: &str, count_max: i64) -> Result<Vec<ActionRow>, StoreError> {
        let mut rows = self
            .rows("where subject = $1 order by id desc limit $2", &[&subject, &count_max])
            .await?;

        rows.reverse();
        Ok(rows)
    }

    /// Returns an action.
    pub async fn get(&self, id: i64) -> Result<Option<ActionRow>, StoreError> {
        Ok(self.rows("where id = $1", &[&id]).await?.pop())
    }

    /// Returns actions that have started and not ended, the newest first.
    pub async fn under_way(&self, count_max: i64) -> Result<Vec<ActionRow>, StoreError> {
        self.rows("where state = 'begun' order by id desc limit $1", &[&count_max])
            .await
    }

    /// Deletes old actions and returns their number. Marks actions as failed that have been abandoned for a day.
    pub async fn tidy(&self) -> Result<i64, StoreError> {
        self.fail_abandoned(None, ABANDONED_SHOWN_FOR).await?;

        // The oldest actions have the lowest IDs, so it suffices to check the first thousand.
        let delete = format!(
            "with deleted as (
                 delete from operator_actions where id in (
                     select id from (select id, at from operator_actions order by id limit 1000) oldest
                     where at < statement_timestamp() - interval '{RETENTION}')
                 returning 1)
             select count(*) from deleted"
        );

        Ok(self.client.query_value(&delete, &[]).await?)
    }

    /// Marks actions as failed that had no update for this time. `None` means all actions.
    async fn fail_abandoned(&self, action: Option<&str>, silent_for: Duration) -> Result<(), StoreError> {
        let seconds = silent_for.as_secs_f64();
        let end = "update operator_actions set state = 'failed', after = $3, changed_at = clock_timestamp()
                   where state = 'begun' and ($1::text is null or action = $1)
                     and changed_at < statement_timestamp() - $2 * interval '1 second'";

        self.client.execute(end, &[&action, &seconds, &UNKNOWN_RESULT]).await?;
        Ok(())
    }

    async fn rows(&self, condition: &str, values: Arguments<'_>) -> Result<Vec<ActionRow>, StoreError> {
        let statement = format!("select {COLUMNS} from operator_actions {condition}");
        let rows = self.client.query(&statement, values).await?;
        rows.iter().map(action_row).collect()
    }
}

impl ActionRow {
    /// Returns true if the action is probably running.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        self.state == "begun" && self.silent_for < ACTION_DEAD_AFTER
    }

    /// Returns true if the action's process died, or could not record the result.
    #[must_use]
    pub fn is_abandoned(&self) -> bool {
        self.state == "begun" && self.silent_for >= ACTION_DEAD_AFTER
    }
}

fn action_row(row: &Row) -> Result<ActionRow, StoreError> {
    let result: Option<&str> = row.try_get("result")?;

    Ok(ActionRow {
        id: row.try_get("id")?,
        at: row.try_get("at")?,
        action: NewAction::try_from_row(row)?,
        state: row.try_get("state")?,
        after: row.try_get("after")?,
        result: result.and_then(|json| json.parse().ok()),
        handled: row.try_get("handled")?,
        silent_for: seconds(row.try_get("silent_s")?),
    })
}
