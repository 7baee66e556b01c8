//! Indexes by which the console lists and searches orders. Migrations create them only in small tables, because a
//! migration is one transaction, and would block all writes to a large table while it builds an index.

use sqlx::{AssertSqlSafe, PgConnection, Row as _};

use super::SchemaError;
use super::migrate::{LOCKED_RETRY_DELAY, is_locked, limit_lock_wait, remove_time_limits};

/// Index that `overdue migrate` builds concurrently if it is missing.
pub struct LargeIndex {
    table: &'static str,
    /// End of the name, which starts with that of the table or partition.
    suffix: &'static str,
    /// Columns and condition, as in the migration.
    definition: &'static str,
    /// Effect of its absence.
    pub consequence: &'static str,
}

impl LargeIndex {
    /// Returns the name of the index.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}_{}", self.table, self.suffix)
    }
}

/// Indexes that the migrations 33 and 45 leave out in large tables.
pub const LARGE_INDEXES: [LargeIndex; 7] = [
    LargeIndex {
        table: "orders",
        suffix: "ended_by_deadline",
        definition: "(status, payment_deadline, id) where (status = 'pending') is false",
        consequence: "the console lists no ended orders of a large table",
    },
    LargeIndex {
        table: "orders",
        suffix: "by_transaction",
        definition: "(transaction_id) where octet_length(transaction_id::text) <= 255",
        consequence: "the search misses transaction IDs that only the shop has recorded",
    },
    LargeIndex {
        table: "payments",
        suffix: "by_trade_part",
        definition: "using gin (string_to_array(trade_no, ':'))
                     with (fastupdate = off) where starts_with(trade_no, 'combined:')",
        consequence: "each search reads all payments",
    },
    LargeIndex {
        table: "received_payments",
        suffix: "by_other_id",
        definition: "using gin (other_ids) with (fastupdate = off) where other_ids is not null",
        consequence: "each search reads all received payments",
    },
    LargeIndex {
        table: "watched_orders",
        suffix: "by_payment",
        definition: "using gin ((string_to_array(trade_no, ':') || left(transaction_id, 255) || other_ids))
                     with (fastupdate = off) where coalesce(trade_no, transaction_id) is not null",
        consequence: "each search reads all orders of the dry run",
    },
    LargeIndex {
        table: "watched_trades",
        suffix: "by_trade_part",
        definition: "using gin (string_to_array(trade_no, ':')) with (fastupdate = off)",
        consequence: "each search reads all trades of the dry run",
    },
    LargeIndex {
        table: "unknown_payments",
        suffix: "by_trade",
        definition: "(trade_no)",
        consequence: "each search reads all unknown payments",
    },
];

/// Takes the lock that lets only one program build indexes. The statement does not wait, because a concurrent build
/// waits for all running statements, which would be a deadlock.
const LOCK: &str =
    "select pg_try_advisory_lock(hashtextextended('overdue.list_index', 'orders'::regclass::oid::bigint))";

/// Builds missing indexes without blocking writes, unless another program is building them. An interrupted build is
/// repeated. Views and tables of other owners get no index. Returns the names of the new indexes.
///
/// The connection of [`migrate()`](super::migrate()) must be closed first: programs that wait for its lock would
/// deadlock with the build. `connection` has no statement timeout afterwards.
pub async fn build_large_indexes(connection: &mut PgConnection) -> Result<Vec<String>, SchemaError> {
    let has_lock: bool = sqlx::query_scalar(LOCK).fetch_one(&mut *connection).await?;
    if !has_lock {
        return Ok(Vec::new());
    }

    remove_time_limits(connection).await?;

    let mut built = Vec::new();
    for index in &LARGE_INDEXES {
        if build(connection, index).await? {
            built.push(index.name());
        }
    }

    Ok(built)
}

/// Returns true if the index was missing.
async fn build(connection: &mut PgConnection, wanted: &LargeIndex) -> Result<bool, SchemaError> {
    let definition = wanted.definition;
    let tables = sqlx::query(include_str!("large_indexes.sql"))
        .bind(wanted.table)
        .bind(wanted.suffix)
        .fetch_all(&mut *connection)
        .await?;

    for row in &tables {
        let table: &str = row.try_get("table_name")?;
        let schema: &str = row.try_get("schema_name")?;
        let index: &str = row.try_get("index_name")?;
        let is_partitioned: bool = row.try_get("is_partitioned")?;
        tracing::info!(
            table,
            index,
            "building an index; processes of this version can start meanwhile"
        );

        if is_partitioned {
            let create = format!("create index if not exists {index} on {table} {definition}");
            create_parent_index(connection, &create).await?;
            remove_time_limits(connection).await?;
            continue;
        }

        let drop_invalid = format!("drop index concurrently if exists {schema}.{index}");
        let create = format!("create index concurrently {index} on {table} {definition}");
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
