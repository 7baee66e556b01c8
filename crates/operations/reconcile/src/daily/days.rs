//! Schedule and results of the daily reconciliation.

use database::Client;
use store::StoreError;
use store::sql::excerpt;
use time::{Date, OffsetDateTime};

const PROBLEM_CHARACTERS_MAX: usize = 500;

/// Days that are or were compared with the statements.
#[derive(Clone)]
pub struct StatementDays {
    client: Client,
}

/// Result of one day at one gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DayResult {
    /// Reason why the day is not verified.
    pub problem: Option<String>,
    /// True if a statement is not ready, or a step has failed.
    pub is_incomplete: bool,
    /// True if another comparison may find more.
    pub needs_retry: bool,
}

impl StatementDays {
    /// Returns the days of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Records that the daily reconciliation is on, so that checks report missing days.
    pub async fn turn_on(&self) -> Result<(), StoreError> {
        let set = "insert into order_policy as p (reconciles_since) values (clock_timestamp())
                   on conflict (is_only) do update set reconciles_since = excluded.reconciles_since
                   where p.reconciles_since is null";
        self.client.execute(set, &[]).await?;
        Ok(())
    }

    /// Records that the daily reconciliation is off.
    pub async fn turn_off(&self) -> Result<(), StoreError> {
        let clear = "update order_policy set reconciles_since = null where is_only and reconciles_since is not null";
        self.client.execute(clear, &[]).await?;
        Ok(())
    }

    /// Returns the latest stored day.
    pub async fn latest(&self) -> Result<Option<Date>, StoreError> {
        Ok(self
            .client
            .query_value("select max(day) from statement_days", &[])
            .await?)
    }

    /// Adds a day at these gateways, which is due immediately.
    pub async fn add(&self, day: Date, ends_at: OffsetDateTime, gateways: &[&str]) -> Result<(), StoreError> {
        let insert = "insert into statement_days (day, ends_at, gateway, problem, retry_at)
                      values ($1, $2, unnest($3::text[]), 'the comparison has not finished', statement_timestamp())
                      on conflict do nothing";
        self.client.execute(insert, &[&day, &ends_at, &gateways]).await?;
        Ok(())
    }

    /// Returns a day that is due. New days precede retries.
    pub async fn due(&self) -> Result<Option<Date>, StoreError> {
        let find = "select (select day from statement_days where retry_at <= clock_timestamp()
                            order by attempts, day limit 1)";
        Ok(self.client.query_value(find, &[]).await?)
    }

    /// Begins an attempt, and returns the gateways that need a result: none if another process was first.
    pub async fn begin(&self, day: Date) -> Result<Vec<String>, StoreError> {
        let rows = self.client.query(include_str!("begin_day.sql"), &[&day]).await?;
        Ok(rows
            .iter()
            .map(|row| row.try_get("gateway"))
            .collect::<Result<_, _>>()?)
    }

    /// Returns the end of the day before this one, if that is stored.
    pub async fn previous_end(&self, day: Date) -> Result<Option<OffsetDateTime>, StoreError> {
        let find = "select min(ends_at) from statement_days where day = $1::date - 1";
        Ok(self.client.query_value(find, &[&day]).await?)
    }

    /// Stores the result of an attempt, unless the day is verified and final.
    pub async fn finish(&self, day: Date, gateway: &str, result: &DayResult) -> Result<(), StoreError> {
        let update =
            "update statement_days set problem = $3, is_incomplete = $4, retry_at = case when $5 then retry_at end
                      where (day, gateway) = ($1, $2) and (problem is not null or retry_at is not null)";
        let problem = result
            .problem
            .as_ref()
            .map(|text| excerpt(text, PROBLEM_CHARACTERS_MAX));

        self.client
            .execute(
                update,
                &[&day, &gateway, &problem, &result.is_incomplete, &result.needs_retry],
            )
            .await?;
        Ok(())
    }

    /// Deletes old days, and a batch of old unknown payments. Returns true if more may be left.
    pub async fn delete_old(&self) -> Result<bool, StoreError> {
        let delete = "
            with days as (delete from statement_days where day < current_date - 366)
            delete from unknown_payments where ctid = any(array(
                (select ctid from unknown_payments where dismissed_at < now() - interval '90 days' limit 5000)
                union all
                (select ctid from unknown_payments
                 where dismissed_at is null and day < current_date - 366 limit 5000)))";
        Ok(self.client.execute(delete, &[]).await? > 0)
    }
}
