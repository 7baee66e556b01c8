//! Orders that Overdue has closed in a period, and payments that it has recovered or refunded.

use std::collections::BTreeMap;

use database::Client;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;
use crate::sql::unsigned;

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

/// Number and sums of orders or payments.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AmountTotals {
    /// Number of items, including those whose amount is unknown.
    pub count: u64,
    /// Sum per currency, in its smallest unit.
    pub amounts_minor: BTreeMap<String, i64>,
}

impl AmountTotals {
    /// Adds the totals of another period.
    pub fn add(&mut self, other: &Self) {
        self.count += other.count;

        for (currency, minor) in &other.amounts_minor {
            let sum = self.amounts_minor.entry(currency.clone()).or_default();
            *sum = sum.saturating_add(*minor);
        }
    }
}

/// Returns the results since `start`, which is a full quarter of an hour within [`crate::monitoring::TOTALS_RETENTION`].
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
