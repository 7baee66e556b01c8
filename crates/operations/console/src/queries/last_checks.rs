//! Last reports of doctor and audit that operators have run from the console.

use std::time::Duration;

use database::Client;
use store::StoreError;
use time::OffsetDateTime;

/// Stored reports of checks, one per check.
#[derive(Clone)]
pub struct Checks {
    client: Client,
}

/// Report of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckRow {
    /// Time at which the check ended.
    pub ran_at: OffsetDateTime,
    /// Operator who ran the check.
    pub ran_by: String,
    /// Duration of the check.
    pub took: Duration,
    /// Findings as JSON.
    pub report: String,
}

impl Checks {
    /// Returns the reports of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the last report of a check, or `None` if it was never run.
    pub async fn last(&self, name: &str) -> Result<Option<CheckRow>, StoreError> {
        let last = "select ran_at, ran_by, took_ms, report::text as report from checks where name = $1";

        let Some(row) = self.client.query(last, &[&name]).await?.pop() else {
            return Ok(None);
        };

        Ok(Some(CheckRow {
            ran_at: row.try_get("ran_at")?,
            ran_by: row.try_get("ran_by")?,
            took: Duration::from_millis(row.try_get::<_, i64>("took_ms")?.unsigned_abs()),
            report: row.try_get("report")?,
        }))
    }

    /// Stores the report of a check, and replaces the one before.
    pub async fn save(&self, name: &str, by: &str, took: Duration, report: &str) -> Result<(), StoreError> {
        let took_ms = i64::try_from(took.as_millis()).unwrap_or(i64::MAX);
        let upsert = "insert into checks (name, ran_by, took_ms, report) values ($1, $2, $3, $4::text::jsonb)
                    on conflict (name) do update
                    set ran_at = clock_timestamp(), ran_by = excluded.ran_by, took_ms = excluded.took_ms,
                        report = excluded.report";

        self.client.execute(upsert, &[&name, &by, &took_ms, &report]).await?;
        Ok(())
    }
}
