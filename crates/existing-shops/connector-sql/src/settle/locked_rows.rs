//! Circuit breaker for rows that another transaction keeps locked, such as the stock of a SKU.
//!
//! While a close waits for one row, customers wait for all rows that it has already locked. So a lock timeout is
//! remembered, and later closes avoid repeating the wait.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::driver::LockedRow;

/// Time after a lock timeout during which a row is [`RowState::Locked`].
const FAIL_FAST_FOR: Duration = Duration::from_secs(5);

/// Time after which a lock timeout is forgotten.
const FORGET_AFTER: Duration = Duration::from_mins(1);

/// Number of locked rows of one statement above which its whole table is assumed to be locked.
const ROWS_MAX: usize = 2;

/// Time of the last lock timeout, by row.
#[derive(Debug, Default)]
pub(crate) struct LockedRows(Mutex<HashMap<LockedRow, Instant>>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowState {
    /// No recent close has timed out on the row.
    Unknown,
    /// A close that needs the row fails immediately.
    Locked,
    /// A close that needs the row waits for it first, while it has locked only its orders.
    RecentlyLocked,
}

impl LockedRows {
    pub(super) fn add(&self, row: LockedRow, now: Instant) {
        let mut rows = self.0.lock();
        rows.retain(|_, since| now.duration_since(*since) < FORGET_AFTER);
        rows.insert(row, now);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    pub(super) fn remove(&self, row: &LockedRow) {
        self.0.lock().remove(row);
    }

    pub(super) fn state(&self, row: &LockedRow, now: Instant) -> RowState {
        let rows = self.0.lock();

        if timed_out_within(&rows, row, FAIL_FAST_FOR, now) {
            RowState::Locked
        } else if timed_out_within(&rows, row, FORGET_AFTER, now) {
            RowState::RecentlyLocked
        } else {
            RowState::Unknown
        }
    }
}

/// Returns true if this row, or more than [`ROWS_MAX`] rows of its statement, timed out in the `window` before `now`.
fn timed_out_within(rows: &HashMap<LockedRow, Instant>, row: &LockedRow, window: Duration, now: Instant) -> bool {
    let is_recent = |since: &Instant| now.duration_since(*since) < window;
    if rows.get(row).is_some_and(is_recent) {
        return true;
    }

    let statement_timeouts = rows
        .iter()
        .filter(|(other, since)| other.change == row.change && is_recent(since))
        .count();

    statement_timeouts > ROWS_MAX
}

#[cfg(test)]
mod tests {
    use shop_file::Operation;

    use super::*;

    const STOCK_STEP: usize = 1;
    const COUPON_STEP: usize = 2;

    fn row(step: usize, key: usize) -> LockedRow {
        LockedRow {
            change: Operation::Change { step, change: 0 },
            values: vec![key.to_string()],
        }
    }

    #[test]
    fn a_lock_timeout_expires_in_two_stages() {
        let rows = LockedRows::default();
        let now = Instant::now();
        let sku = row(STOCK_STEP, 1);

        rows.add(sku.clone(), now);

        assert_eq!(rows.state(&sku, now), RowState::Locked);
        assert_eq!(rows.state(&sku, now + FAIL_FAST_FOR), RowState::RecentlyLocked);
        assert_eq!(rows.state(&sku, now + FORGET_AFTER), RowState::Unknown);
        assert_eq!(rows.state(&row(STOCK_STEP, 2), now), RowState::Unknown);
    }

    #[test]
    fn several_locked_rows_count_as_a_locked_table() {
        let rows = LockedRows::default();
        let now = Instant::now();
        for key in 1..=ROWS_MAX + 1 {
            rows.add(row(STOCK_STEP, key), now);
        }

        let other_sku = row(STOCK_STEP, 99);
        assert_eq!(rows.state(&other_sku, now), RowState::Locked);
        assert_eq!(rows.state(&other_sku, now + FAIL_FAST_FOR), RowState::RecentlyLocked);
        assert_eq!(rows.state(&row(COUPON_STEP, 1), now), RowState::Unknown);

        rows.remove(&row(STOCK_STEP, 1));
        assert_eq!(rows.state(&other_sku, now), RowState::Unknown);
    }
}
