//! `overdue migrate`: applies the missing migrations one at a time, and then the SQL functions.

use std::time::Duration;

use sqlx::migrate::MigrateError;
use sqlx::{AssertSqlSafe, PgConnection};

use super::check::{check, has_oldest_program};
use super::migrations::{FILES, MIGRATOR, TABLE, has_table, move_migration_table, oldest_program};
use super::{SchemaError, functions};
use crate::encoding::unsupported_encoding;

/// Maximum wait of a migration for a table. All later users of the table wait behind it.
const LOCK_TIMEOUT_MS: u32 = 1000;

/// Statement that takes the advisory lock which lets only one program at a time migrate a schema. The key is hashed
/// with the OID of the schema that has Overdue's tables, or will get them. For `public` it is hashed with 0, so that it
/// equals the fixed key that older programs lock.
const MIGRATION_LOCK: &str = "select pg_advisory_lock(hashtextextended('overdue.migrate', coalesce((
    select n.oid::bigint from pg_namespace n
    where n.nspname <> 'public'
      and n.oid = coalesce((select relnamespace from pg_class where oid = to_regclass('overdue_migrations')),
                           to_regnamespace(quote_ident(current_schema())))), 0)))";

/// Delay before retrying a migration that found a table locked.
pub(super) const LOCKED_RETRY_DELAY: Duration = Duration::from_secs(3);

/// Migrates the schema to the version that this program needs, and returns the resulting version. A schema that already
/// has this version or a newer one keeps it, and its SQL functions are replaced only if they are outdated.
///
/// Several processes may call this at the same time. Each waits until the connection of the previous one is closed, so
/// the connection should be used only for this, and for other work that must not run twice at a time. It has no
/// statement timeout afterwards.
pub async fn migrate(connection: &mut PgConnection) -> Result<i64, SchemaError> {
    remove_time_limits(connection).await?;

    // During a dry run, the trigger `overdue_watch_guard` rejects changes by sessions that have this setting on.
    // Migrations must be able to change rows even then.
    sqlx::raw_sql("set overdue.is_program = off")
        .execute(&mut *connection)
        .await?;

    sqlx::raw_sql(MIGRATION_LOCK).execute(&mut *connection).await?;
    limit_lock_wait(connection).await?;
    move_migration_table(connection).await?;

    let version = newest_migration(connection).await?;
    if let Some(encoding) = unsupported_encoding(connection, version).await? {
        return Err(SchemaError::Encoding(encoding));
    }
    if is_first_run(connection).await? {
        if has_foreign_orders(connection).await? {
            return Err(SchemaError::ForeignOrders);
        }

        // Migrations may give a new installation other defaults than an upgraded one.
        sqlx::raw_sql("set overdue.is_first_run = on")
            .execute(&mut *connection)
            .await?;
    }

    for migration in MIGRATOR.iter() {
        match apply(connection, migration.version).await {
            // `oldest_program` is set after each migration, because an older program that starts in between needs it to
            // accept the schema.
            Ok(()) => record_oldest_programs(connection).await?,
            // The database has a migration that this program lacks, so a newer program has migrated it.
            Err(MigrateError::VersionMissing(_)) => match check(connection).await {
                // The newer program was interrupted before it had replaced the functions, so this one installs its own.
                Err(SchemaError::OldFunctions) => break,
                result => return result,
            },
            Err(MigrateError::Execute(error)) => return Err(SchemaError::Database(error)),
            Err(MigrateError::ExecuteMigration(error, version)) => {
                return Err(SchemaError::NotApplied {
                    version,
                    reason: error_message(&error),
                });
            }
            Err(error) => return Err(SchemaError::Mismatch(error.to_string())),
        }
    }

    while let Err(error) = functions::apply(connection).await {
        if !is_locked(&error) {
            return Err(SchemaError::FunctionsNotApplied(error_message(&error)));
        }
        tracing::warn!("the list of migrations is in use; replacing the functions is repeated");
        tokio::time::sleep(LOCKED_RETRY_DELAY).await;
    }

    // The functions have the schema's name in their search path, so that path is set again in case the schema was
    // renamed.
    sqlx::raw_sql("select overdue_find_tables()")
        .execute(&mut *connection)
        .await?;

    Ok(newest_migration(connection).await?)
}

/// Removes the time limits of a session: indexes of large tables, and the wait for another program, take longer.
pub(super) async fn remove_time_limits(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    sqlx::raw_sql("set statement_timeout = 0; set lock_timeout = 0")
        .execute(&mut *connection)
        .await?;

    // The setting exists since PostgreSQL 17.
    let unlimited = "select set_config(name, '0', false) from pg_settings where name = 'transaction_timeout'";
    sqlx::raw_sql(unlimited).execute(&mut *connection).await?;

    // Some platforms do not support this setting.
    let _ = sqlx::raw_sql("set client_connection_check_interval = '10s'")
        .execute(&mut *connection)
        .await;
    Ok(())
}

pub(super) async fn limit_lock_wait(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    sqlx::raw_sql(AssertSqlSafe(format!("set lock_timeout = '{LOCK_TIMEOUT_MS}ms'")))
        .execute(connection)
        .await
        .map(drop)
}

/// Applies the missing migrations up to this one.
///
/// `alter table` waits until the table is unused, and all later statements on the table wait behind it. A migration
/// therefore gives up after `LOCK_TIMEOUT_MS`, and is repeated until it gets its locks.
async fn apply(connection: &mut PgConnection, version: i64) -> Result<(), MigrateError> {
    loop {
        let result = MIGRATOR.run_to(version, &mut *connection).await;
        match &result {
            Err(MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _)) if is_locked(error) => {
                tracing::warn!(
                    version,
                    "a table that this migration changes is in use; the migration is repeated"
                );
                tokio::time::sleep(LOCKED_RETRY_DELAY).await;
            }
            _ => return result,
        }
    }
}

fn error_message(error: &sqlx::Error) -> String {
    error
        .as_database_error()
        .map_or_else(|| error.to_string(), |error| error.message().to_owned())
}

pub(super) fn is_locked(error: &sqlx::Error) -> bool {
    const LOCK_NOT_AVAILABLE: &str = "55P03";
    const DEADLOCK_DETECTED: &str = "40P01";

    let code = error.as_database_error().and_then(|error| error.code());
    matches!(code.as_deref(), Some(LOCK_NOT_AVAILABLE | DEADLOCK_DETECTED))
}

/// Stores in `oldest_program` of each migration the oldest program that can run with it. Older programs do not contain
/// the migration's file, so they can read this only from the table.
///
/// A row whose `oldest_program` equals its own version is not changed, because `overdue_begin_watch` sets that value to
/// keep programs without the dry run from starting.
async fn record_oldest_programs(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    if !has_oldest_program(connection).await? {
        let add = "alter table overdue_migrations add column if not exists oldest_program bigint";
        sqlx::query(add).execute(&mut *connection).await?;
    }

    let (versions, oldest): (Vec<i64>, Vec<i64>) = (1..)
        .zip(FILES)
        .map(|(version, (_, sql))| (version, oldest_program(sql).unwrap_or(version)))
        .unzip();
    let update = "update overdue_migrations m set oldest_program = oldest.program
                 from unnest($1::bigint[], $2::bigint[]) oldest (version, program)
                 where m.version = oldest.version and m.oldest_program is distinct from oldest.program
                   and m.oldest_program is distinct from m.version";

    sqlx::query(update)
        .bind(&versions)
        .bind(&oldest)
        .execute(connection)
        .await
        .map(drop)
}

/// Returns the newest migration in the database, or 0.
async fn newest_migration(connection: &mut PgConnection) -> Result<i64, sqlx::Error> {
    if is_first_run(connection).await? {
        return Ok(0);
    }

    sqlx::query_scalar("select coalesce(max(version), 0) from overdue_migrations")
        .fetch_one(connection)
        .await
}

async fn is_first_run(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    Ok(!has_table(connection, TABLE).await?)
}

/// Returns true if the schema for Overdue's tables already contains something called `orders`.
async fn has_foreign_orders(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let query = "select exists (select from pg_class where relname = 'orders' and relnamespace = (
                     select oid from pg_namespace where nspname = current_schema()))";
    sqlx::query_scalar(query).fetch_one(connection).await
}
