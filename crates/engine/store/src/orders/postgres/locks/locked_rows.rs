//! Rows of orders and stock that other transactions have kept locked for long. `OrderLocks` remembers them, so that not
//! every batch waits for the same rows.

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Time for which a row is remembered. During this time, calls try its lock once and do not wait for it.
const SKIPPED_FOR: Duration = Duration::from_secs(5);

/// Row that another transaction has locked.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum LockedRow {
    Order(String),
    Stock(String),
}

/// Rows that other transactions have kept locked for long, with the time at which that was detected.
#[derive(Default)]
pub(super) struct LockedRows(Mutex<HashMap<LockedRow, Instant>>);

impl LockedRows {
    pub(super) fn add(&self, rows: HashSet<LockedRow>) {
        let now = Instant::now();
        self.0.lock().extend(rows.into_iter().map(|row| (row, now)));
    }

    /// Returns the rows that need not be waited for at the moment.
    pub(super) fn recent(&self) -> HashSet<LockedRow> {
        let mut rows = self.0.lock();
        rows.retain(|_, found_at| found_at.elapsed() < SKIPPED_FOR);
        rows.keys().cloned().collect()
    }
}
