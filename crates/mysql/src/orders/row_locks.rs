//! Keeps closes from deadlocking with customers. With `Locking::Once`, a close waits for one row at most; if another is
//! locked, that is a conflict, and `close.rs` begins the transaction again.

use std::collections::HashSet;
use std::time::Instant;

use sqlx::mysql::MySqlConnection;

use super::held_rows::HeldRows;
use super::values::{RowUpdate, StepRows};
use crate::connection::{Blame, HeldRow, ShopError, ShopFault};
use crate::file::ShopFile;
use crate::statement::Query;

/// Way in which a transaction locks the rows that customers change, too. If a close and a customer each waited for a
/// row that the other holds, the server would roll back the customer's transaction, because it has changed less.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Locking<'a> {
    /// Each statement waits for its row.
    InTurn,
    /// The transaction waits for one row at most, before it changes any. Any other locked row is a conflict.
    Once {
        /// Row to wait for: the one that caused the conflict of the previous attempt, if there was one.
        awaited: Option<&'a HeldRow>,
        /// True for MariaDB, whose updates can fail at once on a locked row. MySQL has that only for `select`, so all
        /// rows are locked with `for update nowait` before the first change.
        is_mariadb: bool,
    },
}

/// Text before a change that does not wait. MySQL and old versions of MariaDB ignore it.
const CHANGE_WITHOUT_WAITING: &str = "/*M!100300 set statement innodb_lock_wait_timeout = 0 for */ ";

/// End of a query that locks a row without waiting. MySQL 5.7 ignores the comment, and waits.
const LOCK_WITHOUT_WAITING: &str = " for update /*!80000 nowait */";

impl Locking<'_> {
    /// Returns the text before each change, or `None` if changes wait for their row.
    pub(super) fn prefix(self) -> Option<&'static str> {
        matches!(self, Self::Once { is_mariadb: true, .. }).then_some(CHANGE_WITHOUT_WAITING)
    }

    /// Locks rows before the first change. Fails with a conflict if a customer holds a row for which the transaction
    /// may not wait.
    pub(super) async fn lock_rows(
        self,
        connection: &mut MySqlConnection,
        file: &ShopFile,
        steps: &StepRows<'_>,
        held_rows: &HeldRows,
    ) -> Result<(), ShopError> {
        let Self::Once { awaited, is_mariadb } = self else { return Ok(()) };
        if awaited.is_none() && is_mariadb {
            return Ok(());
        }
        let now = Instant::now();
        let (mut seen, mut locks) = (HashSet::new(), Vec::new());
        for update in RowUpdate::all(steps) {
            let target = update.target();
            let is_awaited = Some(&target) == awaited;
            if seen.insert(target) {
                locks.extend(update.select_target().map(|query| (is_awaited, update, query)));
            }
        }
        // The awaited row comes first, because only the first query waits. The others keep the order of the changes.
        // MariaDB needs only that first query, because its changes do not wait.
        locks.sort_by_key(|(is_awaited, ..)| !is_awaited);
        locks.truncate(if is_mariadb { 1 } else { locks.len() });
        let mut queries: Vec<Query> = locks.iter().map(|(.., query)| query.clone()).collect();
        for (position, query) in queries.iter_mut().enumerate() {
            query.text(if position == 0 { " for update" } else { LOCK_WITHOUT_WAITING });
        }
        let (locked, Some(error)) = Query::execute_all(&queries, "", connection).await else { return Ok(()) };
        let position = locked.len().min(locks.len() - 1);
        let (_, update, _) = locks[position];
        let error = file.server_error(update.change.statement.line, error);
        Err(held_rows.blame(if position == 0 { error } else { without_waiting(error) }, update, now))
    }
}

/// Marks the error of a statement that was not allowed to wait as a conflict, if a locked row caused it.
pub(super) fn without_waiting(error: ShopError) -> ShopError {
    // `Slow` is either a locked row or the time limit of the whole statement. `is_timeout` means only the latter.
    let is_conflict = error.fault == ShopFault::Slow && !error.is_timeout();
    ShopError { blame: Blame { is_conflict, ..error.blame }, ..error }
}
