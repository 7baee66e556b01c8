//! Limits of the rows per order, which `docs/reference/shop-file.md` states. Without them, a join that lacks its
//! condition would exhaust the memory.

use shop_file::{Query, Row};
use support::plural::counted;

use crate::driver::{Cause, Connection, SqlError};

/// Maximum number of rows that `rows` returns for an order, and that one run of a change matches.
pub(crate) const STEP_ROWS_MAX: usize = 10_000;

/// Maximum number of rows that `trades`, or another query from `[orders]`, returns for an order.
pub(crate) const LOAD_ROWS_MAX: usize = 1000;

/// Further rows that such a query may return per additional order. A batch with more has to be divided.
const BATCH_ROWS_PER_ORDER: usize = 16;

/// Maximum number of changes that a transaction runs. They are queued in memory, so each started KiB counts as one.
pub(crate) const CHANGE_RUNS_MAX: usize = 100_000;

/// Fix for an error with [`Cause::TooManyRows`].
pub(crate) const ADVICE: &str = "check that each join has its condition; docs/reference/shop-file.md lists the limits";

/// Limit of the result of one query.
#[derive(Clone, Copy)]
pub(crate) struct RowLimit {
    per_order: usize,
    total: usize,
}

impl RowLimit {
    /// Limit for a query of a close or payment.
    pub(crate) const STEP: Self = Self {
        per_order: STEP_ROWS_MAX,
        total: STEP_ROWS_MAX,
    };

    /// Returns the limit for a query from `[orders]` for this many orders.
    pub(crate) fn of_load(orders: usize) -> Self {
        Self {
            per_order: LOAD_ROWS_MAX,
            total: LOAD_ROWS_MAX + BATCH_ROWS_PER_ORDER * orders.saturating_sub(1),
        }
    }

    /// Returns the value for SQL's `limit`. One additional row shows that the limit is exceeded.
    pub(crate) fn rows_to_read(self) -> usize {
        self.total + 1
    }

    /// Returns all rows of a query, or fails if there are too many. That failure leaves the transaction usable.
    pub(crate) async fn fetch(self, connection: &mut Connection, query: &mut Query) -> Result<Vec<Row>, SqlError> {
        let rows = connection.fetch(query.keep_rows(self.rows_to_read())).await?;
        if rows.len() > self.total {
            return Err(self.error());
        }

        Ok(rows)
    }

    pub(crate) fn error(self) -> SqlError {
        let text = format!(
            "the statement exceeds the limit of {} per order",
            counted(self.per_order, "row")
        );
        SqlError::rejected(text).with_cause(Cause::TooManyRows)
    }
}
