//! Measures reads of a table with PostgreSQL's statistics. These cover all sessions of a database, and a session
//! reports its reads up to ten seconds late, or when it ends.

use database::Client;
use sqlx::{PgConnection, PgTransaction};

/// Amount of data that was read from a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TableReads {
    /// Rows read by sequential scans.
    pub scanned_rows: i64,
    /// Entries read from its indexes.
    pub index_entries: i64,
}

impl TableReads {
    /// Returns the sum of rows and index entries.
    #[must_use]
    pub fn total(self) -> i64 {
        self.scanned_rows + self.index_entries
    }
}

/// Returns how much `work` adds to the two counts of [`reads`]. The work must use this client, which must have a single
/// connection. All other sessions of the database are terminated.
///
/// # Panics
/// If the database fails.
pub async fn read_by<T>(client: &Client, table: &str, work: impl Future<Output = T>) -> TableReads {
    let before = reads(client, table).await;
    work.await;
    let after = reads(client, table).await;

    TableReads {
        scanned_rows: after.scanned_rows - before.scanned_rows,
        index_entries: after.index_entries - before.index_entries,
    }
}

/// Returns all reads of a table so far. The client must have a single connection. All other sessions of the database
/// are terminated, so that they report their reads. `table` may be a pattern for `similar to`.
///
/// # Panics
/// If the database fails.
pub async fn reads(client: &Client, table: &str) -> TableReads {
    let terminate_others = "
        select pg_terminate_backend(pid, 30000) from pg_stat_activity
        where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()";
    client
        .query(terminate_others, &[])
        .await
        .expect("the other sessions end");
    client
        .execute("select pg_stat_force_next_flush()", &[])
        .await
        .expect("the current session reports its reads");

    let counts = "select
        (select sum(seq_tup_read)::bigint from pg_stat_user_tables where relname similar to $1) as scanned_rows,
        (select coalesce(sum(idx_tup_read), 0)::bigint from pg_stat_user_indexes where relname similar to $1)
            as index_entries";
    let row = client.query_one(counts, &[&table]).await.expect("the statistics");
    let scanned_rows: Option<i64> = row.get("scanned_rows");

    TableReads {
        scanned_rows: scanned_rows.unwrap_or_else(|| panic!("there is no table {table}")),
        index_entries: row.get("index_entries"),
    }
}

/// Returns how many rows of a table `work` reads by sequential scans in this transaction. The session's counters are
/// read before and after, because they include earlier transactions that it has not reported yet.
///
/// # Panics
/// If the database fails.
pub async fn scanned_by(
    transaction: &mut PgTransaction<'_>,
    table: &str,
    work: impl AsyncFnOnce(&mut PgConnection),
) -> i64 {
    let before = scanned_in_session(transaction, table).await;
    work(transaction).await;
    let after = scanned_in_session(transaction, table).await;

    after - before
}

async fn scanned_in_session(connection: &mut PgConnection, table: &str) -> i64 {
    sqlx::query_scalar("select seq_tup_read from pg_stat_xact_user_tables where relid = $1::regclass")
        .bind(table)
        .fetch_one(connection)
        .await
        .expect("the statistics")
}
