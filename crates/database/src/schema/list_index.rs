//! Index of ended orders, by which the console lists them. Migration 33 creates it only in a small table, because a
//! migration is one transaction, and would block all writes to a large table while it builds the index.

use sqlx::{AssertSqlSafe, PgConnection};

use super::SchemaError;
use super::migrate::{LOCKED_RETRY_DELAY, is_locked, limit_lock_wait, remove_time_limits};

/// Columns and condition of the index, as in `migrations/0033_console_history.sql`.
const DEFINITION: &str = "(status, payment_deadline, id) where (status = 'pending') is false";

/// Takes the lock that lets only one program build the index. The statement does not wait, because a concurrent build
/// waits for all running statements, which would be a deadlock.
const LOCK: &str =
    "select pg_try_advisory_lock(hashtextextended('overdue.list_index', 'orders'::regclass::oid::bigint))";

/// Builds the index without blocking writes, unless it exists or another program is building it. An interrupted build
/// is repeated. Views and tables of other owners get no index. Returns true if the index was built.
///
/// The connection of [`migrate()`](super::migrate()) must be closed before: programs that wait for its lock would
/// deadlock with the build. `connection` has no statement timeout afterwards.
pub async fn build_list_index(connection: &mut PgConnection) -> Result<bool, SchemaError> {
    if !sqlx::query_scalar::<_, bool>(LOCK).fetch_one(&mut *connection).await? {
        return Ok(false);
    }
    let tables: Vec<(String, String, String, bool)> = sqlx::query_as(include_str!("list_index.sql"))
        .fetch_all(&mut *connection)
        .await?;
    remove_time_limits(connection).await?;
    for (table, schema, index, is_partitioned) in &tables {
        tracing::info!(
            table,
            "building the index of ended orders; processes of this version can start meanwhile"
        );
        if *is_partitioned {
            attach(
                connection,
                &format!("create index if not exists {index} on {table} {DEFINITION}"),
            )
            .await?;
            continue;
        }
        let drop_invalid = format!("drop index concurrently if exists {schema}.{index}");
        for statement in [
            drop_invalid,
            format!("create index concurrently {index} on {table} {DEFINITION}"),
        ] {
            sqlx::raw_sql(AssertSqlSafe(statement))
                .execute(&mut *connection)
                .await?;
        }
    }
    Ok(!tables.is_empty())
}

/// Creates the index of a partitioned table, which takes over those of its partitions. That needs a short lock, for
/// which writes must not wait long.
async fn attach(connection: &mut PgConnection, create: &str) -> Result<(), sqlx::Error> {
    limit_lock_wait(connection).await?;
    loop {
        match sqlx::raw_sql(AssertSqlSafe(create)).execute(&mut *connection).await {
            Err(error) if is_locked(&error) => tokio::time::sleep(LOCKED_RETRY_DELAY).await,
            result => return result.map(drop),
        }
    }
}
