//! The payments that the audit's balance and the list of payments share, so that their sums agree.

use time::OffsetDateTime;
use tokio_postgres::{Error, Transaction};

/// Returns a statement in which `select` can read `traced`. The parameter `$1` is the grace period in seconds.
pub(crate) fn with_traced_payments(select: &str) -> String {
    [include_str!("traced_payments.sql"), select].concat()
}

/// Returns the time before which pruning may have deleted payments. It is rounded up to a whole second, so that users
/// can enter the same period at their gateway.
pub(crate) async fn pruned_before(snapshot: &Transaction<'_>) -> Result<Option<OffsetDateTime>, Error> {
    let query = "select (select date_trunc('second', pruned_before + interval '0.999999 seconds') from order_policy)";

    snapshot.query_one(query, &[]).await?.try_get(0)
}
