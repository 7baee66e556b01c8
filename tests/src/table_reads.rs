//! Counts of what is read from a table, by PostgreSQL's statistics. They cover all sessions of a database, and a
//! session reports its reads up to ten seconds late, or when it ends.

use database::Client;
use sqlx::{PgConnection, PgTransaction};

/// Returns how many rows of a table the work reads without an index, and how many entries of its indexes. The work must
/// use this client, which must have a single connection. All other sessions of the database are ended first.
///
/// # Panics
/// If the database fails.
pub async fn read_by<T>(client: &Client, table: &str, work: impl Future<Output = T>) -> (i64, i64) {
    let before = reads(client, table).await;
    work.await;
    let after = reads(client, table).await;
    (after.0 - before.0, after.1 - before.1)
}

/// Returns how many rows of a table have been read without an index so far, and how many entries of its indexes. The
/// client must have a single connection. All other sessions of the database are ended, so that they report their reads.
///
/// # Panics
/// If the database fails.
pub async fn reads(client: &Client, table: &str) -> (i64, i64) {
    let end_others = "select pg_terminate_backend(pid, 30000) from pg_stat_activity
                      where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()";
    client.query(end_others, &[]).await.expect("the other sessions end");
    client
        .execute("select pg_stat_force_next_flush()", &[])
        .await
        .expect("this session reports its reads");
    let count = "select (select coalesce(sum(seq_tup_read), 0)::bigint from pg_stat_user_tables where relname = $1),
                        (select coalesce(sum(idx_tup_read), 0)::bigint from pg_stat_user_indexes where relname = $1)";
    let row = client.query_one(count, &[&table]).await.expect("the statistics");
    (row.get(0), row.get(1))
}

/// Returns how many rows of a table the work reads without an index in this transaction. The session's own counters are
/// read before and after, because they also include earlier transactions that it has not reported yet.
///
/// # Panics
/// If the database fails.
pub async fn scanned_by(
    transaction: &mut PgTransaction<'_>,
    table: &str,
    work: impl AsyncFnOnce(&mut PgConnection),
) -> i64 {
    let count = || {
        let count = "select seq_tup_read from pg_stat_xact_user_tables where relid = $1::regclass";
        sqlx::query_scalar::<_, i64>(count).bind(table)
    };
    let before = count().fetch_one(&mut **transaction).await.expect("the statistics");
    work(transaction).await;
    count().fetch_one(&mut **transaction).await.expect("the statistics") - before
}
