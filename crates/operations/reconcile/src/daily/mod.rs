//! The loop that reconciles each day once. `calendar` chooses the days, `recording` stores a report's items with the
//! entries of `entry`, and `results` decides whether a day is verified.
//!
//! Confirmed differences become entries. They bypass the decision table, so that a statement cannot cause a refund.

mod calendar;
mod days;
mod entry;
mod recording;
mod results;

use std::sync::Arc;
use std::time::Duration;

use database::Client;
use gateway_statements::Period;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use time::{Date, OffsetDateTime};

use self::calendar::Calendar;
pub use self::days::{DayResult, StatementDays};
pub use self::entry::assign_payment;
use self::results::Results;
use crate::compare::{Reconciliation, Statements};
use crate::error::ReconcileError;
use crate::inputs::{Account, OrderSource};
use crate::stored_records::StoredRecords;

const POLL_EVERY: Duration = Duration::from_mins(1);

/// Limit of the search for a payment's order, so that no run reads all orders. Payments of older ones are unknown.
const ORDER_AGE_MAX: time::Duration = time::Duration::days(45);

/// Loop of the sweep's leader that compares one day per round. It must not run during a dry run.
pub struct DailyReconciliation {
    /// Client of Overdue's database.
    pub client: Client,
    /// Returns the current accounts.
    pub accounts: Box<dyn Fn() -> Vec<Arc<dyn Account>> + Send + Sync>,
    /// Orders of the shop.
    pub orders: Arc<dyn OrderSource>,
}

impl Periodic for DailyReconciliation {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Reconciliation, POLL_EVERY).on_leader()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        // A clock that is ahead would store a future day, and all days before it would be skipped.
        if store::check::clock_difference(&self.client).await?.is_some() {
            return Ok(Next::Standby);
        }

        let has_compared = self
            .compare_due_day(OffsetDateTime::now_utc(), &|| progress.step())
            .await?;
        Ok(if has_compared {
            Next::After(Duration::ZERO)
        } else {
            Next::Scheduled
        })
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "the daily reconciliation cannot use the database");
    }
}

impl DailyReconciliation {
    /// Compares the next day that is due, and returns false if there is none. A failed comparison is not an error,
    /// but the stored result of its day.
    async fn compare_due_day(&self, now: OffsetDateTime, on_step: &(dyn Fn() + Sync)) -> Result<bool, StoreError> {
        let days = StatementDays::new(self.client.clone());
        days.turn_on().await?;

        let accounts = (self.accounts)();
        let calendar = Calendar::new(accounts.iter().filter_map(|account| account.schedule()));
        let with_statements = accounts.iter().filter(|account| account.schedule().is_some());
        let gateways: Vec<&str> = with_statements.map(|account| account.gateway()).collect();
        if gateways.is_empty() {
            return Ok(false);
        }

        if let Some(day) = calendar.next_day(days.latest().await?, now) {
            days.add(day, calendar.period(day, None).until, &gateways).await?;
        }
        let Some(day) = days.due().await? else {
            return Ok(false);
        };

        let period = calendar.period(day, days.previous_end(day).await?);
        let mut results = Results::new(days.begin(day).await?);
        if !results.is_empty()
            && let Err(error) = self.compare(day, period, &accounts, &mut results, on_step).await
        {
            results.fail(None, &error.to_string());
        }

        for (gateway, result) in results.iter() {
            days.finish(day, gateway, result).await?;
            match &result.problem {
                Some(problem) => tracing::warn!(%day, gateway, problem, "a day's statement is not verified"),
                None => tracing::info!(%day, gateway, "compared a day's statement with the orders"),
            }
        }
        Ok(true)
    }

    async fn compare(
        &self,
        day: Date,
        period: Period,
        accounts: &[Arc<dyn Account>],
        results: &mut Results,
        on_step: &(dyn Fn() + Sync),
    ) -> Result<(), ReconcileError> {
        let reconciliation = Reconciliation {
            statements: Statements::Download {
                since: period.since,
                until: Some(period.until),
            },
            accounts,
            orders: &*self.orders,
            records: Some(&StoredRecords::new(self.client.clone())),
            order_age_max: Some(ORDER_AGE_MAX),
            now: OffsetDateTime::now_utc(),
            progress: &|_| on_step(),
        };
        let mut report = reconciliation.run().await?;

        results.add_gaps(&report, period);
        recording::record(&self.client, day, &mut report.items, results, on_step).await
    }
}
