//! Check that the schema in the database fits this program: its migrations, its SQL functions and the search path.

use sqlx::migrate::Migration;
use sqlx::{AssertSqlSafe, PgConnection};

use super::migrations::{MIGRATOR, SHARED_TABLE, TABLE, has_table, needed};
use super::{SchemaError, functions};
use crate::encoding::unfit_encoding;
use crate::tables::{SHOP_TABLES, TABLES};

/// Returns the version of the schema if this program can work with it. Every role checks this before it starts.
pub async fn check(connection: &mut PgConnection) -> Result<i64, SchemaError> {
    if !has_table(connection, TABLE).await? {
        return Err(missing(connection).await?);
    }
    let applied: Vec<(i64, bool, Vec<u8>)> =
        sqlx::query_as("select version, success, checksum from overdue_migrations order by version")
            .fetch_all(&mut *connection)
            .await?;
    if let Some((version, ..)) = applied.iter().find(|(_, success, _)| !success) {
        return Err(SchemaError::Foreign(format!(
            "migration {version} was applied only in part"
        )));
    }
    let found = applied.last().map_or(0, |(version, ..)| *version);
    if found < needed() {
        return Err(behind(connection, found).await?);
    }
    if found > needed() && !supports_this_program(connection).await? {
        return Err(SchemaError::Ahead {
            found,
            needed: needed(),
        });
    }
    let is_applied = |ours: &Migration| {
        applied
            .iter()
            .any(|(version, _, sum)| (*version, &**sum) == (ours.version, &*ours.checksum))
    };
    if let Some(ours) = MIGRATOR.iter().find(|ours| !is_applied(ours)) {
        return Err(SchemaError::Foreign(format!(
            "migration {} has another content",
            ours.version
        )));
    }
    if functions::are_outdated(connection).await? {
        return Err(SchemaError::OldFunctions);
    }
    shadowed_table(connection).await?.map_or(Ok(found), Err)
}

/// Returns the error for a schema that lacks migrations. If the database is not in UTF-8, the error reports that
/// instead, because `overdue migrate` would fail.
async fn behind(connection: &mut PgConnection, found: i64) -> Result<SchemaError, sqlx::Error> {
    let encoding = unfit_encoding(connection, found).await?;
    Ok(encoding.map_or(
        SchemaError::Behind {
            found,
            needed: needed(),
        },
        SchemaError::Encoding,
    ))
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
    let found: Option<(String, String, String, String)> = sqlx::query_as(shadowed)
        .bind(TABLE)
        .bind(&names)
        .fetch_optional(connection)
        .await?;
    Ok(found.map(|(found, own, schema, search_path)| SchemaError::Shadowed {
        found,
        own,
        schema,
        search_path,
    }))
}

/// Returns true if this program can run on a schema with newer migrations than its own. Each migration's row has in
/// `oldest_program` the migration that a program must at least contain.
async fn supports_this_program(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    if !has_oldest_program(connection).await? {
        return Ok(false);
    }
    // `migrate` sets `oldest_program` just after it has applied a migration. Until then, the null counts as
    // unsupported.
    let question = "select bool_and(coalesce(oldest_program <= $1, false)) from overdue_migrations where version > $1";
    sqlx::query_scalar(question).bind(needed()).fetch_one(connection).await
}

/// Returns true if the table of migrations has the column `oldest_program`, which `migrate` adds.
pub(super) async fn has_oldest_program(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let question = "select exists (select from pg_attribute
                    where attrelid = to_regclass($1) and attname = 'oldest_program' and not attisdropped)";
    sqlx::query_scalar(question).bind(TABLE).fetch_one(connection).await
}

/// Returns the error for a session that finds no `overdue_migrations`. Either the table is in a schema outside the
/// search path, or the migrations are still listed in sqlx's own table, or none has been applied.
async fn missing(connection: &mut PgConnection) -> Result<SchemaError, sqlx::Error> {
    let other_schema: Option<(String, String)> = sqlx::query_as(
        "select nspname::text, current_setting('search_path') from pg_class c join pg_namespace n on n.oid = relnamespace
         where relname = $1 limit 1",
    )
    .bind(TABLE)
    .fetch_optional(&mut *connection)
    .await?;
    if let Some((schema, search_path)) = other_schema {
        return Ok(SchemaError::OutOfSight { schema, search_path });
    }
    let shared = has_table(connection, SHARED_TABLE).await?;
    let mut found = 0;
    if shared {
        // A shop's own migrations may be in this table too. sqlx numbers them by timestamps, which the limit leaves
        // out.
        let newest = format!("select coalesce(max(version) filter (where version < 1000), 0) from {SHARED_TABLE}");
        found = sqlx::query_scalar(AssertSqlSafe(newest))
            .fetch_one(&mut *connection)
            .await?;
    }
    behind(connection, found).await
}
