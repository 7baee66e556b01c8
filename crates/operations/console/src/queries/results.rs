//! Orders that Overdue has closed in a period, and payments that it has recovered or refunded.

use database::Client;
use database::driver::Row;
use store::StoreError;
use store::monitoring::AmountTotals;
use store::sql::unsigned;
use time::OffsetDateTime;

/// Results of one period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Results {
    /// Orders that Overdue has closed. Those that the shop has ended by itself do not count.
    pub closed: PeriodResult,
    /// Recovered payments.
    pub recovered: PeriodResult,
    /// Refunds that Overdue has requested, and that their gateway has completed.
    pub refunded: PeriodResult,
}

/// One kind of result in a period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeriodResult {
    /// Number and sums.
    pub totals: AmountTotals,
    /// Time in the period before which items may be missing: refunds because they were pruned, and others because an
    /// older program did not count them.
    pub incomplete_before: Option<OffsetDateTime>,
}

/// Returns the results since `start`, which is a full quarter of an hour within
/// [`store::monitoring::TOTALS_RETENTION`].
pub async fn results_since(client: &Client, start: OffsetDateTime) -> Result<Results, StoreError> {
    let rows = client.transaction(async |transaction| {
        // Refunds may be kept for years, so they are read by index whatever the planner estimates.
        transaction
            .batch_execute("set local enable_seqscan = off; set local jit = off")
            .await?;

        transaction.query(include_str!("results.sql"), &[&start]).await
    });
    let rows = rows.await?;

    Ok(Results {
        closed: period_result(&rows[0])?,
        recovered: period_result(&rows[1])?,
        refunded: period_result(&rows[2])?,
    })
}

fn period_result(row: &Row) -> Result<PeriodResult, StoreError> {
    let currencies: Vec<String> = row.try_get("currencies")?;
    let amounts_minor: Vec<i64> = row.try_get("amounts_minor")?;

    Ok(PeriodResult {
        totals: AmountTotals {
            count: unsigned(row.try_get("count")?),
            amounts_minor: currencies.into_iter().zip(amounts_minor).collect(),
        },
        incomplete_before: row.try_get("incomplete_before")?,
    })
}
