//! Transactions for `OrderLocks`, which sends `begin`, its statements and `commit` without waiting for each response.

use std::time::Duration;

use database::ClientWrapper;
use futures_util::FutureExt;

use crate::sql::accepted_clock_range;

/// Ends a transaction. The commit has no time limit: after a timeout, it would be unknown whether a standby has the
/// changes.
pub(super) const COMMIT: &str = "set local statement_timeout = 0; commit";

/// Transaction whose statements are sent together, so that they share one round trip. Unless it is marked as committed,
/// it is rolled back when it is dropped.
pub(super) struct PipelinedTransaction<'c> {
    client: &'c ClientWrapper,
    is_committed: bool,
}

impl<'c> PipelinedTransaction<'c> {
    pub(super) fn new(client: &'c ClientWrapper) -> Self {
        Self {
            client,
            is_committed: false,
        }
    }

    pub(super) fn mark_committed(mut self) {
        self.is_committed = true;
    }
}

impl Drop for PipelinedTransaction<'_> {
    fn drop(&mut self) {
        if !self.is_committed {
            // The first poll sends the statement. Its response need not be awaited, because the connection processes
            // later statements after it.
            drop(self.client.batch_execute("rollback").now_or_never());
        }
    }
}

/// Returns the statements that start a transaction with these limits. They also set `overdue.agreeing_times`, the
/// earliest and latest time that agree with the clock of this process. `close_orders.sql` and `record_payments.sql`
/// change nothing if the database's clock is outside that range.
pub(super) fn begin(statement_timeout: Duration, lock_timeout: Option<Duration>) -> String {
    let begin = format!(
        "begin; set local statement_timeout = {}; set local overdue.agreeing_times = '{}'",
        statement_timeout.as_millis(),
        accepted_clock_range()
    );

    match lock_timeout {
        Some(limit) => format!("{begin}; set local lock_timeout = {}", limit.as_millis()),
        None => begin,
    }
}
