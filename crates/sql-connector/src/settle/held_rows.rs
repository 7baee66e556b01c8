//! Memory of rows that other transactions have kept locked for long.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::driver::HeldRow;

/// Rows, such as the stock of a SKU, that another transaction kept locked until a close gave up waiting, each with the
/// time of that failure. They are remembered because customers wait for all rows of a close while it waits.
///
/// For the time `HELD`, a close that needs the row fails at once. After that and until `DOUBTFUL` has passed, a close
/// waits for the row first, while it has locked only its orders.
#[derive(Debug, Default)]
pub(crate) struct HeldRows(Mutex<HashMap<HeldRow, Instant>>);

/// State of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowState {
    /// No close has waited for it in vain.
    Unknown,
    /// Another transaction holds it.
    Held,
    /// Another transaction held it some time ago.
    Doubtful,
}

/// Time during which closes that need a held row fail without waiting for it.
const HELD: Duration = Duration::from_secs(5);

/// Time after which a row is forgotten.
const DOUBTFUL: Duration = Duration::from_mins(1);

/// Number of held rows of one statement above which all of its rows count as held, because the whole table may be
/// locked.
const ROWS_MAX: usize = 2;

impl HeldRows {
    pub(super) fn add(&self, row: HeldRow, now: Instant) {
        let mut rows = self.rows();
        rows.retain(|_, since| now.duration_since(*since) < DOUBTFUL);
        rows.insert(row, now);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows().is_empty()
    }

    pub(super) fn remove(&self, row: &HeldRow) {
        self.rows().remove(row);
    }

    pub(super) fn state(&self, row: &HeldRow, now: Instant) -> RowState {
        let rows = self.rows();
        let count = |time: Duration| {
            let recent = rows
                .iter()
                .filter(|(other, since)| other.change == row.change && now.duration_since(**since) < time);
            recent.count()
        };
        let is_within = |time: Duration| rows.get(row).is_some_and(|since| now.duration_since(*since) < time);
        if is_within(HELD) || count(HELD) > ROWS_MAX {
            RowState::Held
        } else if is_within(DOUBTFUL) || count(DOUBTFUL) > ROWS_MAX {
            RowState::Doubtful
        } else {
            RowState::Unknown
        }
    }

    fn rows(&self) -> MutexGuard<'_, HashMap<HeldRow, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use shop_file::Operation;

    use super::*;

    #[test]
    fn a_row_is_held_then_doubtful_then_forgotten() {
        let (held, now) = (HeldRows::default(), Instant::now());
        let row = |step, value: usize| HeldRow {
            change: Operation::Change { step, change: 0 },
            values: vec![value.to_string()],
        };
        held.add(row(1, 1), now);
        let states = [now, now + HELD, now + DOUBTFUL].map(|now| held.state(&row(1, 1), now));
        assert_eq!(states, [RowState::Held, RowState::Doubtful, RowState::Unknown]);
        assert_eq!(held.state(&row(1, 2), now), RowState::Unknown);
        // Several rows mean the whole table.
        (2..=ROWS_MAX + 1).for_each(|value| held.add(row(1, value), now));
        assert_eq!(
            [now, now + HELD].map(|now| held.state(&row(1, 99), now)),
            [RowState::Held, RowState::Doubtful]
        );
        assert_eq!(held.state(&row(2, 1), now), RowState::Unknown);
        held.remove(&row(1, 1));
        assert_eq!(held.state(&row(1, 99), now), RowState::Unknown);
    }
}
