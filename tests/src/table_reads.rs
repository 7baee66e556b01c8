use database::{Client, ClientWrapper};

use crate::World;

/// Returns how many rows of a table the work reads without an index, and how many entries of its indexes.
/// The client must have a single connection.
///
/// # Panics
/// If the database fails.
pub async fn read_by<T>(world: &World, client: &Client, table: &str, work: impl Future<Output = T>) -> (i64, i64) {
    let flush = async || {
        let flush = async |client: &mut ClientWrapper| client.execute("select pg_stat_force_next_flush()", &[]).await;
        client.within(flush).await.unwrap();
    };
    flush().await;
    let before = reads(world, table).await;
    work.await;
    flush().await;
    let after = reads(world, table).await;
    (after.0 - before.0, after.1 - before.1)
}

async fn reads(world: &World, table: &str) -> (i64, i64) {
    let of = async |column: &str, view: &str| {
        world.number(&format!("select coalesce(sum({column}), 0)::bigint from {view} where relname = '{table}'")).await
    };
    (of("seq_tup_read", "pg_stat_user_tables").await, of("idx_tup_read", "pg_stat_user_indexes").await)
}
