//! Finds a value for `--since`. Orders stay in the report after the cause of their blocker is fixed, unless a shorter
//! period leaves them out.

use std::time::Duration;

use connector::Connector;
use database::Client;
use store::StoreError;
use store::mode::WatchRecords;
use time::OffsetDateTime;

use super::blockers::has_blocking_orders;
use crate::comparison::Comparison;
use crate::{PaymentTally, recorded_payments};

/// Returns true if recorded orders cause a blocker. Only such blockers can disappear with a shorter period.
#[must_use]
pub fn has_order_blockers(comparison: &Comparison, paid_orders: &PaymentTally) -> bool {
    has_blocking_orders(comparison) || !paid_orders.evidence(&[], "overdue watch").failed.is_empty()
}

/// Searches for the longest recent period of the current dry run in which no order causes a blocker, and at least one
/// would close. `tables` is the shop's database, if it has the orders.
pub async fn period_without_order_blockers(
    client: &Client,
    tables: Option<&dyn Connector>,
) -> Result<Option<Duration>, StoreError> {
    let periods = round_periods();
    let mut candidates = periods.as_slice();
    let mut longest = None;

    // This is a binary search, because each step reads the records of the dry run.
    while !candidates.is_empty() {
        let middle = candidates.len() / 2;
        let period = candidates[middle];

        let since = Some(OffsetDateTime::now_utc() - period);
        let comparison = crate::comparison::compare(client, WatchRecords::Latest, since, 0).await?;
        let paid_orders = recorded_payments(client, tables, since).await?;

        if has_order_blockers(&comparison, &paid_orders) {
            candidates = &candidates[..middle];
        } else {
            longest = (comparison.would_close.count > 0).then_some(period);
            candidates = &candidates[middle + 1..];
        }
    }

    Ok(longest)
}

/// Returns whole seconds, minutes, hours and days up to a month, in ascending order.
fn round_periods() -> Vec<Duration> {
    let seconds = (1..60).map(Duration::from_secs);
    let minutes = (1..60).map(Duration::from_mins);
    let hours = (1..24).map(Duration::from_hours);
    let days = (1..=30).map(|days| Duration::from_hours(days * 24));

    seconds.chain(minutes).chain(hours).chain(days).collect()
}
