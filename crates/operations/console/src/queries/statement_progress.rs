//! Last reconciled day of each gateway. Unlike `statement_coverage`, this reads no differences, so a page can load it
//! often.

use database::Client;
use store::StoreError;
use store::money::gateways_in_use;
use store::reconciliation::{StatementStatus, statement_status};
use time::Date;

/// Progress of the daily reconciliation at one gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatementProgress {
    /// Name of the gateway.
    pub gateway: String,
    /// State of the daily reconciliation.
    pub status: StatementStatus,
    /// Latest day that was compared completely. It may have differences.
    pub last_day: Option<Date>,
    /// True if the comparison of any day has begun.
    pub has_days: bool,
    /// Number of the last 30 days that are not verified, apart from new ones that are still retried.
    pub unverified_days: i64,
}

/// Returns the progress of each gateway in use.
pub async fn statement_progress(client: &Client) -> Result<Vec<StatementProgress>, StoreError> {
    let query = "
        select last_day, exists (select from statement_days where gateway = $1) as has_days,
               (select count(*) from statement_days
                where gateway = $1 and day >= current_date - 30 and problem is not null
                  and (retry_at is null or day < last_day)) as unverified_days
        from (select max(day) as last_day from statement_days where gateway = $1 and problem is null) verified";

    let mut progress = Vec::new();
    for gateway in gateways_in_use(client).await? {
        let row = client.query_one(query, &[&gateway]).await?;

        progress.push(StatementProgress {
            status: statement_status(client, &gateway).await?,
            last_day: row.try_get("last_day")?,
            has_days: row.try_get("has_days")?,
            unverified_days: row.try_get("unverified_days")?,
            gateway,
        });
    }
    Ok(progress)
}
