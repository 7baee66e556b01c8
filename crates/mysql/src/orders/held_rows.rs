use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use order::OrderId;
use sqlx::mysql::MySqlConnection;

use super::values::{ORDER_ID, RowUpdate, StepRows};
use crate::connection::{Blame, HeldRow, ShopError, ShopFault};
use crate::file::ShopFile;
use crate::value::Row;

/// Rows, such as the stock of a SKU, that another transaction kept locked until a close gave up waiting, each with the
/// time of that failure. They are remembered because customers wait for all rows of a close while it waits.
///
/// `blame` names the row in the error, `close.rs` passes it to `add`, and later closes call `check` before their first
/// change. For the time `HELD`, a close that needs the row fails at once. After that and until `DOUBTFUL` has passed, a
/// close waits for the row first, while it has locked only its orders.
#[derive(Debug, Default)]
pub(crate) struct HeldRows(Mutex<HashMap<HeldRow, Instant>>);

/// State of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RowState {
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

    fn remove(&self, row: &HeldRow) {
        self.rows().remove(row);
    }

    fn state(&self, row: &HeldRow, now: Instant) -> RowState {
        let rows = self.rows();
        let count = |time: Duration| {
            let of_line = rows.iter().filter(|((line, _), since)| *line == row.0 && now.duration_since(**since) < time);
            of_line.count()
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

    /// Fails at once if the steps need a row in the state `Held`. Rows in the state `Doubtful` are locked here, while
    /// the transaction has locked only its orders, and are forgotten if that succeeds.
    pub(super) async fn check(
        &self,
        connection: &mut MySqlConnection,
        file: &ShopFile,
        steps: &StepRows<'_>,
        now: Instant,
    ) -> Result<(), ShopError> {
        if self.rows().is_empty() {
            return Ok(());
        }
        let mut seen = HashSet::new();
        for update in RowUpdate::all(steps) {
            let (held, line) = (update.target(), update.change.statement.line);
            let state = self.state(&held, now);
            if state == RowState::Unknown || !seen.insert(held.clone()) {
                continue;
            }
            if state == RowState::Held {
                let error = file.error(line, ShopFault::Slow, "another transaction holds the row".to_owned());
                let error = self.blame(error, update, now);
                // The error does not name the row, because `close.rs` would add it again and it would stay held for
                // ever.
                return Err(ShopError { blame: Blame { held_row: None, ..error.blame }, ..error });
            }
            if let Some(mut lock) = update.select_target() {
                let locked = lock.text(" for update").rows(connection).await;
                locked.map_err(|error| self.blame(file.server_error(line, error), update, now))?;
            }
            self.remove(&held);
        }
        Ok(())
    }

    /// Adds the orders at fault to the error of an update. If the update waited for a lock in vain, these are all
    /// orders that need a held row. After any other error, it is only the order of this update.
    pub(super) fn blame(&self, error: ShopError, update: RowUpdate<'_>, now: Instant) -> ShopError {
        let order = |row: &Row| OrderId::new(&row.get(ORDER_ID)?.to_string()).ok();
        if error.fault != ShopFault::Slow {
            let orders = order(update.row).into_iter().collect();
            return ShopError { blame: Blame { orders, ..error.blame }, ..error };
        }
        let held = update.target();
        let needs_held = |row: &&Row| {
            let target = RowUpdate { row, ..update }.target();
            target == held || self.state(&target, now) == RowState::Held
        };
        let orders = update.rows.iter().filter(needs_held).filter_map(order).collect();
        ShopError { blame: Blame { orders, held_row: Some(held), ..error.blame }, ..error }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_held_then_doubtful_then_forgotten() {
        let (held, now) = (HeldRows::default(), Instant::now());
        let row = |line: usize, value: usize| (line, vec![value.to_string()]);
        held.add(row(1, 1), now);
        let states = [now, now + HELD, now + DOUBTFUL].map(|now| held.state(&row(1, 1), now));
        assert_eq!(states, [RowState::Held, RowState::Doubtful, RowState::Unknown]);
        assert_eq!(held.state(&row(1, 2), now), RowState::Unknown);
        // Several rows mean the whole table.
        (2..=ROWS_MAX + 1).for_each(|value| held.add(row(1, value), now));
        assert_eq!([now, now + HELD].map(|now| held.state(&row(1, 99), now)), [RowState::Held, RowState::Doubtful]);
        assert_eq!(held.state(&row(2, 1), now), RowState::Unknown);
        held.remove(&row(1, 1));
        assert_eq!(held.state(&row(1, 99), now), RowState::Unknown);
    }
}
