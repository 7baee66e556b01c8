//! Position in the outbox for the relay's scans. A scan is one query for rows to claim, by ascending ID. A full scan
//! starts at the first row.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Row ID at which the next scan of the outbox starts.
///
/// Rows that were sent and deleted stay in the index as long as an older transaction is open that might see them (a
/// backup, a report). A full scan steps over each of them, so it takes longer with every row that is sent. Once full
/// scans are slow, most scans therefore start where the last rows were found.
///
/// Occasional full scans are still needed: they find rows with smaller IDs that a slow transaction has committed, or
/// that a dead relay has left behind.
#[derive(Debug, Default)]
pub(crate) struct OutboxCursor {
    /// Last row of each scan that found any, with the time of the scan.
    last_rows: VecDeque<(Instant, i64)>,
    next_full_scan_at: Option<Instant>,
    is_full_scan: bool,
}

/// Time by which the cursor lags behind the rows that were found. A transaction takes its IDs before it commits, so
/// rows can appear out of order. The rows of a transaction that takes longer than this may have to wait for a full
/// scan.
const TRANSACTION_MAX: Duration = Duration::from_secs(1);

/// Pause after a full scan until the next full one, as a multiple of its duration: they take about 5 % of the time.
const FULL_SCAN_INTERVAL_FACTOR: u32 = 20;

impl OutboxCursor {
    /// Starts a scan and returns the ID above which it reads rows.
    pub(crate) fn start_scan(&mut self, now: Instant) -> i64 {
        self.is_full_scan = self.next_full_scan_at.is_none_or(|at| now >= at);
        let position = self.safe_position(now);

        if self.is_full_scan { 0 } else { position }
    }

    /// Returns true if the current scan started at the first row.
    pub(crate) fn is_full_scan(&self) -> bool {
        self.is_full_scan
    }

    /// Ends the current scan. `last_row` is the largest ID that it found.
    pub(crate) fn finish_scan(&mut self, now: Instant, elapsed: Duration, last_row: Option<i64>) {
        if self.is_full_scan {
            self.next_full_scan_at = Some(now + elapsed * FULL_SCAN_INTERVAL_FACTOR);
        }

        if let Some(row) = last_row {
            self.last_rows.push_back((now, row));
        }
    }

    /// Moves the cursor back, so that the next scan finds these rows again.
    pub(crate) fn rewind_to(&mut self, rows: &[i64]) {
        if let Some(first) = rows.iter().min() {
            self.last_rows.retain(|(_, row)| row < first);
        }
    }

    /// Returns the ID of the last row that was found at least `TRANSACTION_MAX` ago, or 0. Older entries are dropped.
    fn safe_position(&mut self, now: Instant) -> i64 {
        let safe_count = self
            .last_rows
            .iter()
            .take_while(|(at, _)| now.duration_since(*at) >= TRANSACTION_MAX)
            .count();
        if safe_count == 0 {
            return 0;
        }

        self.last_rows.drain(..safe_count - 1);
        self.last_rows.front().map_or(0, |(_, row)| *row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scan_is_a_full_one_while_that_is_cheap() {
        let mut cursor = OutboxCursor::default();
        let started = Instant::now();
        let at = |ms| started + Duration::from_millis(ms);

        assert_eq!(cursor.start_scan(at(0)), 0);
        cursor.finish_scan(at(1), Duration::from_millis(1), Some(70));
        assert_eq!(cursor.start_scan(at(51)), 0);
        assert!(cursor.is_full_scan(), "the last full scan took 1 ms, 50 ms ago");

        cursor.finish_scan(at(251), Duration::from_millis(200), Some(90));
        assert_eq!(cursor.start_scan(at(900)), 0);
        assert!(!cursor.is_full_scan(), "the last full scan was slow");

        cursor.finish_scan(at(901), Duration::from_millis(1), None);
        assert_eq!(cursor.start_scan(at(1_100)), 70);
        assert_eq!(cursor.start_scan(at(1_300)), 90);
        assert_eq!(cursor.start_scan(at(4_251)), 0, "a full scan is due");
    }

    #[test]
    fn released_rows_are_found_again() {
        let mut cursor = OutboxCursor::default();
        let started = Instant::now();
        let at = |s| started + Duration::from_secs(s);

        cursor.start_scan(at(0));
        cursor.finish_scan(at(0), Duration::from_secs(100), Some(10));
        cursor.start_scan(at(1));
        cursor.finish_scan(at(1), Duration::from_millis(1), Some(20));

        cursor.rewind_to(&[15, 12]);
        assert_eq!(cursor.start_scan(at(60)), 10);
    }
}
