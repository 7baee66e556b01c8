//! Rows of orders and stock that other transactions have kept locked for long. `OrderLocks` remembers them, so that not
//! every batch waits for the same rows.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Time for which a row is remembered. Meanwhile, calls try its lock once and do not wait for it.
const SKIPPED_FOR: Duration = Duration::from_secs(5);

/// Row that another transaction holds.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum HeldRow {
    Order(String),
    Stock(String),
}

/// Rows that other transactions have held for long, with the time at which that was found out.
#[derive(Default)]
pub(super) struct HeldRows(Mutex<HashMap<HeldRow, Instant>>);

impl HeldRows {
    pub(super) fn add(&self, rows: HashSet<HeldRow>) {
        let now = Instant::now();
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .extend(rows.into_iter().map(|row| (row, now)));
    }

    /// Returns the rows that need not be waited for at the moment.
    pub(super) fn recent(&self) -> HashSet<HeldRow> {
        let mut rows = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        rows.retain(|_, found_at| found_at.elapsed() < SKIPPED_FOR);
        rows.keys().cloned().collect()
    }
}
