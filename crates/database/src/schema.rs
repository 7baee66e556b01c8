use std::sync::LazyLock;
use std::time::Duration;

use sqlx::migrate::{MigrateError, Migration, MigrationType, Migrator};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection, SqlSafeStr as _};

use crate::encoding::unfit_encoding;
use crate::schema_error::SchemaError;
use crate::tables::{SHOP_TABLES, TABLES};

/// Files of `migrations/`. The macro of sqlx for them would cost half a minute of compile time.
const FILES: [(&str, &str); 32] = [
    ("0001_orders", include_str!("../../../migrations/0001_orders.sql")),
    ("0002_payments", include_str!("../../../migrations/0002_payments.sql")),
    ("0003_events", include_str!("../../../migrations/0003_events.sql")),
    ("0004_sweep", include_str!("../../../migrations/0004_sweep.sql")),
    ("0005_operators", include_str!("../../../migrations/0005_operators.sql")),
    ("0006_traces", include_str!("../../../migrations/0006_traces.sql")),
    ("0007_fillfactor", include_str!("../../../migrations/0007_fillfactor.sql")),
    ("0008_kinds_and_events", include_str!("../../../migrations/0008_kinds_and_events.sql")),
    ("0009_foreign", include_str!("../../../migrations/0009_foreign.sql")),
    ("0010_attempts", include_str!("../../../migrations/0010_attempts.sql")),
    ("0011_on_time", include_str!("../../../migrations/0011_on_time.sql")),
    ("0012_timers", include_str!("../../../migrations/0012_timers.sql")),
    ("0013_webhooks", include_str!("../../../migrations/0013_webhooks.sql")),
    ("0014_console", include_str!("../../../migrations/0014_console.sql")),
    ("0015_foreign_ids", include_str!("../../../migrations/0015_foreign_ids.sql")),
    ("0016_order_book", include_str!("../../../migrations/0016_order_book.sql")),
    ("0017_begun_anew", include_str!("../../../migrations/0017_begun_anew.sql")),
    ("0018_own_collations", include_str!("../../../migrations/0018_own_collations.sql")),
    ("0019_money", include_str!("../../../migrations/0019_money.sql")),
    ("0020_foreign_sessions", include_str!("../../../migrations/0020_foreign_sessions.sql")),
    ("0021_cheaper_closes", include_str!("../../../migrations/0021_cheaper_closes.sql")),
    ("0022_gateway_accounts", include_str!("../../../migrations/0022_gateway_accounts.sql")),
    ("0023_deleted_items", include_str!("../../../migrations/0023_deleted_items.sql")),
    ("0024_refused_events", include_str!("../../../migrations/0024_refused_events.sql")),
    ("0025_seen_trades", include_str!("../../../migrations/0025_seen_trades.sql")),
    ("0026_shop_tables", include_str!("../../../migrations/0026_shop_tables.sql")),
    ("0027_shop_search", include_str!("../../../migrations/0027_shop_search.sql")),
    ("0028_error_texts", include_str!("../../../migrations/0028_error_texts.sql")),
    ("0029_watch", include_str!("../../../migrations/0029_watch.sql")),
    ("0030_late_payments", include_str!("../../../migrations/0030_late_payments.sql")),
    ("0031_reminders", include_str!("../../../migrations/0031_reminders.sql")),
    ("0032_pruning", include_str!("../../../migrations/0032_pruning.sql")),
];

/// Table that records the applied migrations. It is Overdue's own, because a shop may also use sqlx in the same
/// database.
const TABLE: &str = "overdue_migrations";

/// Beginning of a migration's first line that names the oldest program which can run on its schema. The number after it
/// is the newest migration that this program contains. Without such a line, the program must contain the migration
/// itself.
const OLDEST_PROGRAM: &str = "-- oldest program: ";

/// Maximum wait of a migration for a table. All later users of the table wait behind it.
const LOCK_TIMEOUT_MS: u32 = 1000;

/// Lock that lets only one program at a time migrate a schema. The lock for `public` is the one that previous versions
/// use.
const MIGRATION_LOCK: &str = "select pg_advisory_lock(hashtextextended('overdue.migrate', coalesce((
    select n.oid::bigint from pg_namespace n
    where n.nspname <> 'public'
      and n.oid = coalesce((select relnamespace from pg_class where oid = to_regclass('overdue_migrations')), to_regnamespace(quote_ident(current_schema())))), 0)))";

/// Delay before a migration is repeated that found a table locked.
const LOCKED_RETRY_DELAY: Duration = Duration::from_secs(3);

/// Table that previous versions used, and that a shop with sqlx uses.
const SHARED_TABLE: &str = "_sqlx_migrations";

static MIGRATOR: LazyLock<Migrator> = LazyLock::new(|| {
    let migration = |(version, (name, sql)): (i64, (&'static str, &'static str))| {
        let description = name.split_once('_').map_or(name, |(_, words)| words).replace('_', " ");
        Migration::new(version, description.into(), MigrationType::Simple, sql.into_sql_str(), false)
    };
    let mut migrator = Migrator::with_migrations((1..).zip(FILES).map(migration).collect());
    migrator.dangerous_set_table_name(TABLE);
    migrator
});

/// Migrates the schema to the version that this program needs, and returns the resulting version. Does nothing if the
/// schema already has this version or a newer one, so a program that is rolled back leaves it as it is.
///
/// Several processes may call this at the same time. Each waits until the connection of the previous one is closed, so
/// the connection should be used only for this, and for other work that must not run twice at a time. It has no
/// statement timeout afterwards.
pub async fn migrate(connection: &mut PgConnection) -> Result<i64, SchemaError> {
    // Indexes of large tables, and the wait for another program, take longer than the statement timeout.
    sqlx::raw_sql("set statement_timeout = 0; set lock_timeout = 0").execute(&mut *connection).await?;
    // Migrations may change rows during a watch, too.
    sqlx::raw_sql("set overdue.is_program = off").execute(&mut *connection).await?;
    // The setting exists since PostgreSQL 17.
    let unlimited = "select set_config(name, '0', false) from pg_settings where name = 'transaction_timeout'";
    sqlx::raw_sql(unlimited).execute(&mut *connection).await?;
    // Some platforms do not support this setting.
    let _ = sqlx::raw_sql("set client_connection_check_interval = '10s'").execute(&mut *connection).await;
    sqlx::raw_sql(MIGRATION_LOCK).execute(&mut *connection).await?;
    sqlx::raw_sql(AssertSqlSafe(format!("set lock_timeout = '{LOCK_TIMEOUT_MS}ms'"))).execute(&mut *connection).await?;
    move_migration_table(connection).await?;
    let version = newest_migration(connection).await?;
    if let Some(encoding) = unfit_encoding(connection, version).await? {
        return Err(SchemaError::Encoding(encoding));
    }
    if is_first_run(connection).await? && has_foreign_orders(connection).await? {
        return Err(SchemaError::ForeignOrders);
    }
    for migration in MIGRATOR.iter() {
        match apply(connection, migration.version).await {
            // Each migration is recorded immediately, because an old process may start before the next one is complete.
            Ok(()) => record_oldest_programs(connection).await?,
            Err(MigrateError::VersionMissing(_)) => return check(connection).await,
            Err(MigrateError::Execute(error)) => return Err(SchemaError::Database(error)),
            Err(MigrateError::ExecuteMigration(error, version)) => {
                let reason =
                    error.as_database_error().map_or_else(|| error.to_string(), |error| error.message().to_owned());
                return Err(SchemaError::NotApplied { version, reason });
            }
            Err(error) => return Err(SchemaError::Foreign(error.to_string())),
        }
    }
    // The schema may have been renamed.
    sqlx::raw_sql("select overdue_find_tables()").execute(connection).await?;
    Ok(needed())
}

/// Applies the missing migrations up to this one.
///
/// A change of a table waits until the table is unused, and all later users wait behind it. The wait is therefore
/// short, and the migration is repeated.
async fn apply(connection: &mut PgConnection, version: i64) -> Result<(), MigrateError> {
    loop {
        let done = MIGRATOR.run_to(version, &mut *connection).await;
        match &done {
            Err(MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _)) if is_locked(error) => {
                tracing::warn!(version, "a table that this migration changes is in use; the migration is repeated");
                tokio::time::sleep(LOCKED_RETRY_DELAY).await;
            }
            _ => return done,
        }
    }
}

fn is_locked(error: &sqlx::Error) -> bool {
    // A deadlock is also a wait for a lock.
    matches!(error.as_database_error().and_then(|refusal| refusal.code()).as_deref(), Some("55P03" | "40P01"))
}

/// Returns the version of the schema if this program can work with it. Every role checks this before it starts.
pub async fn check(connection: &mut PgConnection) -> Result<i64, SchemaError> {
    let exists: bool =
        sqlx::query_scalar("select to_regclass($1) is not null").bind(TABLE).fetch_one(&mut *connection).await?;
    if !exists {
        return Err(missing(connection).await?);
    }
    let applied: Vec<(i64, bool, Vec<u8>)> =
        sqlx::query_as("select version, success, checksum from overdue_migrations order by version")
            .fetch_all(&mut *connection)
            .await?;
    if let Some((version, ..)) = applied.iter().find(|(_, success, _)| !success) {
        return Err(SchemaError::Foreign(format!("migration {version} was applied only in part")));
    }
    let found = applied.last().map_or(0, |(version, ..)| *version);
    if found < needed() {
        return Err(behind(connection, found).await?);
    }
    if found > needed() && !supports_this_program(connection).await? {
        return Err(SchemaError::Ahead { found, needed: needed() });
    }
    let is_applied = |ours: &Migration| {
        applied.iter().any(|(version, _, sum)| (*version, &**sum) == (ours.version, &*ours.checksum))
    };
    match MIGRATOR.iter().find(|ours| !is_applied(ours)) {
        Some(ours) => Err(SchemaError::Foreign(format!("migration {} has another content", ours.version))),
        None => shadowed_table(connection).await?.map_or(Ok(found), Err),
    }
}

/// Returns the error for a schema that lacks migrations, or for a database that cannot have them.
async fn behind(connection: &mut PgConnection, found: i64) -> Result<SchemaError, sqlx::Error> {
    let encoding = unfit_encoding(connection, found).await?;
    Ok(encoding.map_or(SchemaError::Behind { found, needed: needed() }, SchemaError::Encoding))
}

/// Returns an error if the session finds another table in place of one of Overdue's, in an earlier schema of its search
/// path or among its temporary tables.
async fn shadowed_table(connection: &mut PgConnection) -> Result<Option<SchemaError>, sqlx::Error> {
    let names: Vec<&str> = TABLES.into_iter().filter(|name| !SHOP_TABLES.contains(name)).collect();
    let shadowed = "select format('%I.%I', n.nspname, found.relname), format('%I.%I', home.nspname, own.relname), quote_ident(home.nspname),
                        current_setting('search_path')
         from pg_class list join pg_namespace home on home.oid = list.relnamespace
         join pg_class own on own.relnamespace = home.oid and own.relname = any($2)
         join pg_class found on found.oid = to_regclass(own.relname::text) and found.oid <> own.oid
         join pg_namespace n on n.oid = found.relnamespace
         where list.oid = to_regclass($1) order by own.relname limit 1";
    let found: Option<(String, String, String, String)> =
        sqlx::query_as(shadowed).bind(TABLE).bind(&names).fetch_optional(connection).await?;
    Ok(found.map(|(found, own, schema, search_path)| SchemaError::Shadowed { found, own, schema, search_path }))
}

/// Records the oldest supported program for each migration. Older programs, which do not contain the migration, read it
/// there. A migration that has excluded older programs since, as that of the watch does, stays as it is.
async fn record_oldest_programs(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    if !has_oldest_program(connection).await? {
        let add = "alter table overdue_migrations add column if not exists oldest_program bigint";
        sqlx::query(add).execute(&mut *connection).await?;
    }
    let (versions, oldest): (Vec<i64>, Vec<i64>) =
        (1..).zip(FILES).map(|(version, (_, sql))| (version, oldest_program(sql).unwrap_or(version))).unzip();
    let write = "update overdue_migrations m set oldest_program = oldest.program
                 from unnest($1::bigint[], $2::bigint[]) oldest (version, program)
                 where m.version = oldest.version and m.oldest_program is distinct from oldest.program
                   and m.oldest_program is distinct from m.version";
    sqlx::query(write).bind(&versions).bind(&oldest).execute(connection).await.map(drop)
}

/// Returns true if all newer migrations support this program.
async fn supports_this_program(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    if !has_oldest_program(connection).await? {
        return Ok(false);
    }
    // The value is missing for a moment after a migration was applied.
    let question = "select bool_and(coalesce(oldest_program <= $1, false)) from overdue_migrations where version > $1";
    sqlx::query_scalar(question).bind(needed()).fetch_one(connection).await
}

async fn has_oldest_program(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let question = "select exists (select from pg_attribute
                    where attrelid = to_regclass($1) and attname = 'oldest_program' and not attisdropped)";
    sqlx::query_scalar(question).bind(TABLE).fetch_one(connection).await
}

/// Returns the oldest program that a migration supports.
fn oldest_program(sql: &str) -> Option<i64> {
    sql.strip_prefix(OLDEST_PROGRAM)?.lines().next()?.trim().parse().ok()
}

/// Moves Overdue's rows from sqlx's own table, where previous versions recorded migrations. Those of the shop stay.
async fn move_migration_table(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    let (ours, shared): (bool, bool) =
        sqlx::query_as("select to_regclass($1) is not null, to_regclass($2) is not null")
            .bind(TABLE)
            .bind(SHARED_TABLE)
            .fetch_one(&mut *connection)
            .await?;
    if ours || !shared {
        return Ok(());
    }
    let (versions, checksums): (Vec<i64>, Vec<&[u8]>) =
        MIGRATOR.iter().map(|migration| (migration.version, &*migration.checksum)).unzip();
    let mut transaction = connection.begin().await?;
    let is_ours = "(version, checksum) in (select * from unnest($1::bigint[], $2::bytea[]))";
    let count: i64 = sqlx::query_scalar(AssertSqlSafe(format!("select count(*) from {SHARED_TABLE} where {is_ours}")))
        .bind(&versions)
        .bind(&checksums)
        .fetch_one(&mut *transaction)
        .await?;
    if count == 0 {
        return Ok(());
    }
    sqlx::query(AssertSqlSafe(format!("create table {TABLE} (like {SHARED_TABLE} including all)")))
        .execute(&mut *transaction)
        .await?;
    let moved = format!(
        "with moved as (delete from {SHARED_TABLE} where {is_ours} returning *) insert into {TABLE} select * from moved"
    );
    sqlx::query(AssertSqlSafe(moved)).bind(&versions).bind(&checksums).execute(&mut *transaction).await?;
    let left: i64 = sqlx::query_scalar(AssertSqlSafe(format!("select count(*) from {SHARED_TABLE}")))
        .fetch_one(&mut *transaction)
        .await?;
    if left == 0 {
        sqlx::query(AssertSqlSafe(format!("drop table {SHARED_TABLE}"))).execute(&mut *transaction).await?;
    }
    transaction.commit().await
}

/// Returns the newest migration in the database, or 0.
async fn newest_migration(connection: &mut PgConnection) -> Result<i64, sqlx::Error> {
    if is_first_run(connection).await? {
        return Ok(0);
    }
    sqlx::query_scalar("select coalesce(max(version), 0) from overdue_migrations").fetch_one(connection).await
}

async fn is_first_run(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    sqlx::query_scalar("select to_regclass($1) is null").bind(TABLE).fetch_one(connection).await
}

/// Returns true if the schema for Overdue's tables already contains something called `orders`.
async fn has_foreign_orders(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let found = "select exists (select from pg_class where relname = 'orders' and relnamespace = (
                     select oid from pg_namespace where nspname = current_schema()))";
    sqlx::query_scalar(found).fetch_one(connection).await
}

/// Returns the reason why the table of migrations is missing: a previous version used another one, it is in a schema
/// outside the search path, or there is none.
async fn missing(connection: &mut PgConnection) -> Result<SchemaError, sqlx::Error> {
    let elsewhere: Option<(String, String)> = sqlx::query_as(
        "select nspname::text, current_setting('search_path') from pg_class c join pg_namespace n on n.oid = relnamespace
         where relname = $1 limit 1",
    )
    .bind(TABLE)
    .fetch_optional(&mut *connection)
    .await?;
    if let Some((schema, search_path)) = elsewhere {
        return Ok(SchemaError::OutOfSight { schema, search_path });
    }
    let shared: bool =
        sqlx::query_scalar("select to_regclass($1) is not null").bind(SHARED_TABLE).fetch_one(&mut *connection).await?;
    let mut found = 0;
    if shared {
        let newest = format!("select coalesce(max(version) filter (where version < 1000), 0) from {SHARED_TABLE}");
        found = sqlx::query_scalar(AssertSqlSafe(newest)).fetch_one(&mut *connection).await?;
    }
    behind(connection, found).await
}

fn needed() -> i64 {
    MIGRATOR.iter().map(|migration| migration.version).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_there_under_its_number() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../migrations");
        let files =
            std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut files: Vec<String> = files.collect();
        files.sort_unstable();
        let known: Vec<String> = FILES.iter().map(|(name, _)| format!("{name}.sql")).collect();
        assert_eq!(files, known);
        for (number, name) in (1..).zip(&known) {
            assert!(name.starts_with(&format!("{number:04}_")), "{name} has the number {number}");
        }
    }

    #[test]
    fn a_new_migration_says_which_programs_may_still_run() {
        // Programs older than the 18th migration only run on their own schema, whatever the migrations state.
        for (version, (name, sql)) in (1..).zip(FILES).skip(18) {
            let oldest = oldest_program(sql);
            let is_fit = oldest.is_some_and(|oldest| (18..=version).contains(&oldest));
            assert!(is_fit, "{name}.sql must begin with `{OLDEST_PROGRAM}` and the newest migration of that program");
        }
        assert_eq!(oldest_program("-- oldest program: 18\ncreate table t ()"), Some(18));
        assert_eq!(oldest_program("create table t ()"), None);
    }
}
