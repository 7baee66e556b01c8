use std::collections::HashSet;
use std::time::Instant;

use sqlx::mysql::MySqlConnection;

use super::held_rows::{HeldRow, HeldRows, blame, row_of};
use super::values::{Values, sorted};
use crate::connection::{Blame, ShopError, ShopFault};
use crate::file::{Change, ShopFile, Step};
use crate::statement::Query;
use crate::value::Row;

/// Way in which a transaction locks the rows that customers change, too. A customer who holds one row may wait for
/// another. If a close held that one and waited as well, the server would end one of the two transactions: that of the
/// customer, which has changed less.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Locking<'a> {
    /// Each statement waits for its row.
    InTurn,
    /// The transaction waits for this row only, before it changes any.
    Once {
        awaited: Option<&'a HeldRow>,
        /// MariaDB has statements that do not wait. In MySQL, the rows are locked before the first change.
        is_mariadb: bool,
    },
}

/// Text before a change that does not wait. MySQL and old versions of MariaDB ignore it.
const CHANGE_WITHOUT_WAITING: &str = "/*M!100300 set statement innodb_lock_wait_timeout = 0 for */ ";

/// End of a query that locks a row without waiting. MySQL 5.7 ignores the comment, and waits.
const LOCK_WITHOUT_WAITING: &str = " for update /*!80000 nowait */";

/// Row to lock.
struct Lock<'a> {
    row: HeldRow,
    query: Query,
    /// Change for which the row was read.
    change: &'a Change,
    values: &'a Row,
    rows: &'a [Row],
}

impl Locking<'_> {
    /// Returns the text before each change, or `None` if changes wait for their row.
    pub(super) fn prefix(self) -> Option<&'static str> {
        matches!(self, Self::Once { is_mariadb: true, .. }).then_some(CHANGE_WITHOUT_WAITING)
    }

    /// Locks rows before the first change. Fails with a conflict if a customer holds a row for which the transaction may
    /// not wait.
    pub(super) async fn lock_rows(
        self,
        connection: &mut MySqlConnection,
        file: &ShopFile,
        steps: &[Step],
        rows_by_step: &[Vec<Row>],
        held_rows: &HeldRows,
    ) -> Result<(), ShopError> {
        let Self::Once { awaited, is_mariadb } = self else { return Ok(()) };
        if awaited.is_none() && is_mariadb {
            return Ok(());
        }
        let now = Instant::now();
        let mut locks = locks(steps, rows_by_step);
        // Sorting is stable: the others keep their order.
        locks.sort_by_key(|lock| Some(&lock.row) != awaited);
        locks.truncate(if is_mariadb { 1 } else { locks.len() });
        for (position, lock) in locks.iter_mut().enumerate() {
            lock.query.text(if position == 0 { " for update" } else { LOCK_WITHOUT_WAITING });
        }
        let queries: Vec<Query> = locks.iter().map(|lock| lock.query.clone()).collect();
        let (locked, Some(error)) = Query::execute_all(&queries, "", connection).await else { return Ok(()) };
        let position = locked.len().min(locks.len() - 1);
        let Lock { change, values, rows, .. } = locks.swap_remove(position);
        let error = ShopError::from(error).within(&file.place(change.statement.line));
        let error = if position == 0 { error } else { without_waiting(error) };
        Err(blame(error, change, values, rows, held_rows, now))
    }
}

/// Marks the failure of a statement that did not wait for its row.
pub(super) fn without_waiting(error: ShopError) -> ShopError {
    let is_conflict = error.fault == ShopFault::Slow && !error.is_timeout();
    ShopError { blame: Blame { is_conflict, ..error.blame }, ..error }
}

/// Returns a lock for each row, in the order of the changes.
fn locks<'a>(steps: &'a [Step], rows_by_step: &'a [Vec<Row>]) -> Vec<Lock<'a>> {
    let (mut seen, mut locks) = (HashSet::new(), Vec::new());
    for (step, rows) in steps.iter().zip(rows_by_step) {
        for change in &step.changes {
            for values in sorted(rows, change) {
                let row = row_of(change, values);
                let parameters = Values { orders: &[], row: Some(values) };
                if seen.insert(row.clone())
                    && let Some(query) = change.statement.rows_query("1", |name| parameters.get(name))
                {
                    locks.push(Lock { row, query, change, values, rows });
                }
            }
        }
    }
    locks
}
