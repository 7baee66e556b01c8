//! Index of ended orders, by which the console lists them. Migration 33 creates it only in a small table, because a
//! migration is one transaction, and would block all writes to a large table while it builds the index.

use sqlx::{AssertSqlSafe, PgConnection, Row as _};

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
/// The connection of [`migrate()`](super::migrate()) must be closed first: programs that wait for its lock would
/// deadlock with the build. `connection` has no statement timeout afterwards.
pub async fn build_list_index(connection: &mut PgConnection) -> Result<bool, SchemaError> {
    let has_lock: bool = sqlx::query_scalar(LOCK).fetch_one(&mut *connection).await?;
    if !has_lock {
        return Ok(false);
    }

    let tables = sqlx::query(include_str!("list_index.sql"))
        .fetch_all(&mut *connection)
        .await?;
    remove_time_limits(connection).await?;

    for row in &tables {
        let table: &str = row.try_get("table_name")?;
        let schema: &str = row.try_get("schema_name")?;
        let index: &str = row.try_get("index_name")?;
        let is_partitioned: bool = row.try_get("is_partitioned")?;
        tracing::info!(
            table,
            "building the index of ended orders; processes of this version can start meanwhile"
        );

        if is_partitioned {
            let create = format!("create index if not exists {index} on {table} {DEFINITION}");
            create_parent_index(connection, &create).await?;
            continue;
        }

        let drop_invalid = format!("drop index concurrently if exists {schema}.{index}");
        let create = format!("create index concurrently {index} on {table} {DEFINITION}");
        for statement in [drop_invalid, create] {
            sqlx::raw_sql(AssertSqlSafe(statement))
                .execute(&mut *connection)
                .await?;
        }
    }

    Ok(!tables.is_empty())
}

/// Creates the index of a partitioned table, which takes over those of its partitions. That needs a short lock, for
/// which writes must not wait long.
async fn create_parent_index(connection: &mut PgConnection, create: &str) -> Result<(), sqlx::Error> {
    limit_lock_wait(connection).await?;

    loop {
        match sqlx::raw_sql(AssertSqlSafe(create)).execute(&mut *connection).await {
            Err(error) if is_locked(&error) => tokio::time::sleep(LOCKED_RETRY_DELAY).await,
            result => return result.map(drop),
        }
    }
}
