//! The audit's balance: every received payment must have an outcome.

use std::time::Duration;

use serde::Serialize;
use time::OffsetDateTime;
use tokio_postgres::{Error, Row, Transaction};

use crate::money::{pruned_before, with_traced_payments};

/// Sums of the payments of a [`BalancePeriod`] at one gateway in one currency, in its smallest unit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Balance {
    /// Name of the gateway.
    pub gateway: String,
    /// Currency, or `None` for payments whose amount the gateway has not reported.
    pub currency: Option<String>,
    /// Number of payments.
    pub payments: i64,
    /// Sum of all payments.
    pub received_minor: i64,
    /// Payments that pay their orders.
    pub applied_minor: i64,
    /// Refunds that have arrived.
    pub refunded_minor: i64,
    /// Refunds in progress.
    pub refunding_minor: i64,
    /// Payments that the shop keeps or refunds itself.
    pub left_to_shop_minor: i64,
    /// Payments that wait for an operator.
    pub operator_minor: i64,
    /// Payments that are within the time limit for their decision.
    pub deciding_minor: i64,
    /// Difference between the received sum and the sums of the outcomes.
    pub remainder_minor: i64,
    /// Number of payments without an outcome, or with a refund of another amount, including those before the period.
    pub unexplained: i64,
    /// Orders of up to ten of these payments.
    pub examples: Vec<String>,
}

/// Period of the payments that the balances sum up, in whole seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BalancePeriod {
    /// Start: the cutoff of pruning, or else the start of the records.
    #[serde(with = "time::serde::rfc3339")]
    pub since: OffsetDateTime,
    /// End: the time of the audit.
    #[serde(with = "time::serde::rfc3339")]
    pub until: OffsetDateTime,
    /// True if pruning has deleted records from before the period.
    pub is_pruned: bool,
    /// Number of payments from before the period that are still stored. The sums do not include them.
    pub older_payments: i64,
    /// Time of the first start, or of the end of the last dry run. Overdue may not have seen all earlier payments.
    /// `None` before the first start and during a dry run.
    #[serde(with = "time::serde::rfc3339::option")]
    pub live_since: Option<OffsetDateTime>,
}

impl BalancePeriod {
    /// Returns the period of a database without records.
    #[must_use]
    pub fn empty(now: OffsetDateTime) -> Self {
        Self {
            since: now,
            until: now,
            is_pruned: false,
            older_payments: 0,
            live_since: None,
        }
    }
}

/// Returns the balances in a snapshot of the database, and their period.
pub(super) async fn balances(
    snapshot: &Transaction<'_>,
    grace: Duration,
) -> Result<(Vec<Balance>, BalancePeriod), Error> {
    let cutoff = pruned_before(snapshot).await?;
    let sums = with_traced_payments(include_str!("balance.sql"));
    let rows = snapshot.query(&sums, &[&grace.as_secs_f64(), &cutoff]).await?;

    let mut balances = rows.iter().map(balance).collect::<Result<Vec<_>, _>>()?;
    balances.retain(|balance| balance.payments > 0 || balance.unexplained > 0);

    Ok((balances, period(snapshot, cutoff, &rows).await?))
}

fn balance(row: &Row) -> Result<Balance, Error> {
    // Sums saturate, so that an absurd amount in one report does not prevent the audit.
    let sum = |name: &str| {
        row.try_get::<_, &str>(name)
            .map(|digits| digits.parse().unwrap_or(i64::MAX))
    };

    Ok(Balance {
        gateway: row.try_get("gateway")?,
        currency: row.try_get("currency")?,
        payments: row.try_get("payments")?,
        received_minor: sum("received")?,
        applied_minor: sum("applied")?,
        refunded_minor: sum("refunded")?,
        refunding_minor: sum("refunding")?,
        left_to_shop_minor: sum("left_to_shop")?,
        operator_minor: sum("operator")?,
        deciding_minor: sum("deciding")?,
        remainder_minor: sum("remainder")?,
        unexplained: row.try_get("unexplained")?,
        examples: row.try_get("examples")?,
    })
}

/// Returns the period of the rows that `balance.sql` has returned for this cutoff.
async fn period(
    snapshot: &Transaction<'_>,
    cutoff: Option<OffsetDateTime>,
    sums: &[Row],
) -> Result<BalancePeriod, Error> {
    let query = "
        select date_trunc('second', now()) + interval '1 second' as until,
               (select date_trunc('second', registered_at) from order_book
                where isfinite(registered_at) and switched_at is distinct from 'infinity') as live_since";
    let times = snapshot.query_one(query, &[]).await?;
    let until = times.try_get("until")?;
    let live_since: Option<OffsetDateTime> = times.try_get("live_since")?;

    let mut first_record = live_since.unwrap_or(until);
    let mut older_payments = 0;
    for row in sums {
        first_record = first_record.min(row.try_get("first_paid_at")?);
        older_payments += row.try_get::<_, i64>("older_payments")?;
    }

    Ok(BalancePeriod {
        since: cutoff.unwrap_or(first_record),
        until,
        is_pruned: cutoff.is_some(),
        older_payments,
        live_since,
    })
}
