//! The days on which each gateway's statements agree with the orders, for the checks and the console.

use database::{Client, Transaction};
use postgres_from_row::FromRow;
use serde::Serialize;
use shop_types::Provider;
use support::plural::counted;
use time::Date;

use super::handling::HANDLING;
use super::iso_date;
use super::unknown_payments::{IS_UNKNOWN, UnknownTotal};
use crate::StoreError;
use crate::mode::Mode;
use crate::money::gateways_in_use;

/// Result of the daily reconciliation at one gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatementCoverage {
    /// Name of the gateway.
    pub gateway: String,
    /// State of the daily reconciliation.
    pub status: StatementStatus,
    /// First day of the latest unbroken series of days that agree.
    #[serde(serialize_with = "iso_date::serialize")]
    pub agrees_from: Option<Date>,
    /// Last day of that series.
    #[serde(serialize_with = "iso_date::serialize")]
    pub agrees_through: Option<Date>,
    /// Reason why other days are not verified.
    pub not_verified: Option<String>,
    /// Number of differences that are neither resolved nor refunded.
    pub open_differences: i64,
    /// Number of unknown payments that are neither assigned nor dismissed.
    pub unknown_payments: i64,
}

/// State of the daily reconciliation at one gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StatementStatus {
    /// Days are compared.
    On,
    /// It is on, but a result is days late.
    Behind,
    /// It is turned off.
    Off,
    /// It waits for the end of a dry run.
    DryRun,
    /// The gateway has no statements.
    Unsupported,
}

/// Result of the daily reconciliation for one day at one gateway.
#[derive(Debug, FromRow)]
pub struct StatementDay {
    /// Day of the statement.
    pub date: Date,
    /// Reason why the day is not verified, in English.
    pub problem: Option<String>,
    /// Number of differences that are neither resolved nor refunded.
    pub open_differences: i64,
}

/// Difference or unknown payment of a reconciled day.
#[derive(Debug, FromRow)]
pub struct DayDifference {
    /// Transaction ID, order ID or refund number.
    pub reference: String,
    /// Number of the trade.
    pub trade_no: String,
    /// Code of the cause. It is `None` if the problem was pruned.
    pub cause: Option<String>,
    /// Amount, if it is known.
    pub amount_minor: Option<i64>,
    /// Currency of the amount.
    pub currency: Option<String>,
    /// True if the difference is neither resolved nor refunded.
    pub is_open: bool,
}

/// Returns the coverage of each gateway in use. `unknown` has the sums of the open unknown payments.
pub async fn statement_coverage(
    client: &Client,
    unknown: &[UnknownTotal],
) -> Result<Vec<StatementCoverage>, StoreError> {
    let mut coverages = Vec::new();

    for gateway in gateways_in_use(client).await? {
        let status = statement_status(client, &gateway).await?;
        let days = statement_days(client, &gateway).await?;

        let latest_series = days.split(|day| !day.agrees()).rfind(|series| !series.is_empty());
        let series = latest_series.unwrap_or_default();
        let unknown = unknown.iter().filter(|total| total.gateway == gateway);

        coverages.push(StatementCoverage {
            status,
            agrees_from: series.first().map(|day| day.date),
            agrees_through: series.last().map(|day| day.date),
            not_verified: not_verified(status, &days),
            open_differences: days.iter().map(|day| day.open_differences).sum(),
            unknown_payments: unknown.map(|total| total.count).sum(),
            gateway,
        });
    }
    Ok(coverages)
}

impl StatementCoverage {
    /// Returns a sentence about the days that agree, if any do.
    #[must_use]
    pub fn agreement(&self) -> Option<String> {
        let (from, through) = self.agrees_from.zip(self.agrees_through)?;
        let exception = match self.unknown_payments {
            0 => String::new(),
            count => format!(", apart from {}", counted(count, "unknown payment")),
        };

        Some(format!(
            "the balance agrees with the statements of {} from {from} through {through}{exception}",
            self.gateway
        ))
    }
}

impl StatementDay {
    fn agrees(&self) -> bool {
        self.problem.is_none() && self.open_differences == 0
    }
}

/// Returns the state of the daily reconciliation at a gateway.
pub async fn statement_status(client: &Client, gateway: &str) -> Result<StatementStatus, StoreError> {
    if gateway == Provider::Http.as_str() {
        return Ok(StatementStatus::Unsupported);
    }
    if Mode::of(client).await? == Mode::Watching {
        return Ok(StatementStatus::DryRun);
    }

    Ok(
        match client.query_value(include_str!("is_behind.sql"), &[&gateway]).await? {
            Some(true) => StatementStatus::Behind,
            Some(false) => StatementStatus::On,
            None => StatementStatus::Off,
        },
    )
}

/// Returns all days from the first stored one to the last, including those that are missing.
pub async fn statement_days(client: &Client, gateway: &str) -> Result<Vec<StatementDay>, StoreError> {
    let list = format!(
        "with stored as (select * from statement_days where gateway = $1),
         calendar as (select min(day) + generate_series(0, max(day) - min(day)) as day from stored),
         unresolved as materialized (
             select day, count(*) from statement_differences s
             where gateway = $1 and day >= (select min(day) from stored) and ({HANDLING}) in ('open', 'in_progress')
             group by day
         )
         select day as date, coalesce(count, 0) as open_differences,
                case when gateway is null then 'the day was not compared' else problem end as problem
         from calendar left join stored using (day) left join unresolved using (day)
         order by day"
    );
    let read = async |transaction: &Transaction<'_>| transaction.query(&list, &[&gateway]).await;

    let rows = client.long_transaction(read).await?;
    Ok(rows.iter().map(StatementDay::try_from_row).collect::<Result<_, _>>()?)
}

/// Returns up to `count_max` differences of a day, the open ones first.
pub async fn day_differences(
    client: &Client,
    gateway: &str,
    day: Date,
    count_max: i64,
) -> Result<Vec<DayDifference>, StoreError> {
    let list = format!(
        include_str!("day_differences.sql"),
        HANDLING = HANDLING,
        IS_UNKNOWN = IS_UNKNOWN
    );
    Ok(client.query_as(&list, &[&gateway, &day, &count_max]).await?)
}

/// Returns the general reason, or else describes the latest day that does not agree.
fn not_verified(status: StatementStatus, days: &[StatementDay]) -> Option<String> {
    let others: Vec<&StatementDay> = days.iter().filter(|day| !day.agrees()).collect();

    let reason = match (status, others.split_last()) {
        (StatementStatus::Unsupported, _) => "the gateway has no statements",
        (StatementStatus::DryRun, _) => "the daily reconciliation does not run during a dry run",
        (StatementStatus::Off, _) => "the daily reconciliation is off",
        (_, Some((latest, earlier))) => {
            let problem = latest.problem.as_deref().unwrap_or("a difference is open");
            let more = match earlier.len() {
                0 => String::new(),
                count => format!(" (earlier days that are not verified: {count})"),
            };
            return Some(format!("on {}, {problem}{more}", latest.date));
        }
        _ if days.is_empty() => "no day has been compared yet",
        (StatementStatus::Behind, None) => "the latest days were not compared",
        (StatementStatus::On, None) => return None,
    };
    Some(reason.to_owned())
}
