//! Checks that the database's schema is compatible with this program: its migrations, SQL functions and search path.

use sqlx::migrate::Migration;
use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, PgConnection, Row as _};
use support::boxed;

use super::migrations::{MIGRATOR, SHARED_TABLE, TABLE, has_table, required_version};
use super::{SchemaError, functions};
use crate::encoding::unsupported_encoding;
use crate::tables::{SHOP_TABLES, TABLES};

/// Returns the version of the schema if this program can work with it. Every role checks this before it starts.
#[boxed]
pub async fn check(connection: &mut PgConnection) -> Result<i64, SchemaError> {
    if !has_table(connection, TABLE).await? {
        return Err(missing_table_error(connection).await?);
    }

    let applied = applied_migrations(connection).await?;
    if let Some(AppliedMigration { version, .. }) = applied.iter().find(|migration| !migration.success) {
        return Err(SchemaError::Mismatch(format!(
            "migration {version} was applied only in part"
        )));
    }

    let found = applied.last().map_or(0, |migration| migration.version);
    if found < required_version() {
        return Err(behind_error(connection, found).await?);
    }
    if found > required_version() && !supports_this_program(connection).await? {
        return Err(SchemaError::Ahead {
            found,
            needed: required_version(),
        });
    }

    let is_applied = |ours: &Migration| {
        applied
            .iter()
            .any(|row| row.version == ours.version && row.checksum == *ours.checksum)
    };
    if let Some(ours) = MIGRATOR.iter().find(|ours| !is_applied(ours)) {
        return Err(SchemaError::Mismatch(format!(
            "migration {} has another content",
            ours.version
        )));
    }

    if functions::are_outdated(connection).await? {
        return Err(SchemaError::OldFunctions);
    }
    if let Some(error) = shadowed_table(connection).await? {
        return Err(error);
    }

    Ok(found)
}

/// Row of `overdue_migrations`.
struct AppliedMigration {
    version: i64,
    success: bool,
    checksum: Vec<u8>,
}

async fn applied_migrations(connection: &mut PgConnection) -> Result<Vec<AppliedMigration>, sqlx::Error> {
    sqlx::query("select version, success, checksum from overdue_migrations order by version")
        .try_map(|row: PgRow| {
            Ok(AppliedMigration {
                version: row.try_get("version")?,
                success: row.try_get("success")?,
                checksum: row.try_get("checksum")?,
            })
        })
        .fetch_all(connection)
        .await
}

/// Returns the error for a schema that lacks migrations. If the database is not in UTF-8, the error reports that
/// instead, because `overdue migrate` would fail.
async fn behind_error(connection: &mut PgConnection, found: i64) -> Result<SchemaError, sqlx::Error> {
    match unsupported_encoding(connection, found).await? {
        Some(encoding) => Ok(SchemaError::Encoding(encoding)),
        None => Ok(SchemaError::Behind {
            found,
            needed: required_version(),
        }),
    }
}

/// Returns an error if the session finds another table in place of one of Overdue's, in an earlier schema of its search
/// path or among its temporary tables.
async fn shadowed_table(connection: &mut PgConnection) -> Result<Option<SchemaError>, sqlx::Error> {
    let names: Vec<&str> = TABLES.into_iter().filter(|name| !SHOP_TABLES.contains(name)).collect();
    let query = "
        select format('%I.%I', n.nspname, found.relname) as found_table,
               format('%I.%I', home.nspname, own.relname) as own_table,
               quote_ident(home.nspname) as own_schema,
               current_setting('search_path') as search_path
        from pg_class migrations
        join pg_namespace home on home.oid = migrations.relnamespace
        join pg_class own on own.relnamespace = home.oid and own.relname = any($2)
        join pg_class found on found.oid = to_regclass(own.relname::text) and found.oid <> own.oid
        join pg_namespace n on n.oid = found.relnamespace
        where migrations.oid = to_regclass($1)
        order by own.relname limit 1";
    let row = sqlx::query(query)
        .bind(TABLE)
        .bind(&names)
        .fetch_optional(connection)
        .await?;
    let Some(row) = row else { return Ok(None) };

    Ok(Some(SchemaError::Shadowed {
        found: row.try_get("found_table")?,
        own: row.try_get("own_table")?,
        schema: row.try_get("own_schema")?,
        search_path: row.try_get("search_path")?,
    }))
}

/// Returns true if this program can run on a schema with newer migrations than its own. The column `oldest_program` of
/// each migration is the lowest schema version that a program must have been built for.
async fn supports_this_program(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    if !has_oldest_program(connection).await? {
        return Ok(false);
    }

    // `migrate` sets `oldest_program` just after it has applied a migration. Until then, the null counts as
    // unsupported.
    let query = "select bool_and(coalesce(oldest_program <= $1, false)) from overdue_migrations where version > $1";
    sqlx::query_scalar(query)
        .bind(required_version())
        .fetch_one(connection)
        .await
}

/// Returns true if the table of migrations has the column `oldest_program`, which `migrate` adds.
pub(super) async fn has_oldest_program(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let query = "select exists (select from pg_attribute
                    where attrelid = to_regclass($1) and attname = 'oldest_program' and not attisdropped)";
    sqlx::query_scalar(query).bind(TABLE).fetch_one(connection).await
}

/// Returns the error for a session that finds no `overdue_migrations`. Either the table is in a schema outside the
/// search path, or the migrations are still listed in sqlx's own table, or none has been applied.
async fn missing_table_error(connection: &mut PgConnection) -> Result<SchemaError, sqlx::Error> {
    let other_schema: Option<(String, String)> = sqlx::query_as(
        "select nspname::text, current_setting('search_path')
         from pg_class c join pg_namespace n on n.oid = relnamespace
         where relname = $1 limit 1",
    )
    .bind(TABLE)
    .fetch_optional(&mut *connection)
    .await?;
    if let Some((schema, search_path)) = other_schema {
        return Ok(SchemaError::NotInSearchPath { schema, search_path });
    }

    let mut found = 0;
    if has_table(connection, SHARED_TABLE).await? {
        // A shop's own migrations may be in this table too. sqlx numbers them by timestamps, which the limit leaves
        // out.
        let newest = format!("select coalesce(max(version) filter (where version < 1000), 0) from {SHARED_TABLE}");
        found = sqlx::query_scalar(AssertSqlSafe(newest))
            .fetch_one(&mut *connection)
            .await?;
    }

    behind_error(connection, found).await
}
