//! Overdue's copy of a shop's orders, for tests that call the order store themselves.

use database::Client;
use store::orders::PostgresStore;
use store::orders::remote::RemoteOrderTable;

/// Returns the table with the client's statement timeout as its time limit. The default of half a second suits only a
/// caller that retries, such as a worker, because a busy machine exceeds it.
#[must_use]
pub fn remote_table(client: Client) -> RemoteOrderTable {
    let limit = client.statement_timeout();
    RemoteOrderTable::in_store(PostgresStore::with_time_limit(client, limit))
}
