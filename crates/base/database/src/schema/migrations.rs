//! Numbered files of `migrations/`, and the table that records them.

use std::sync::LazyLock;

use sqlx::migrate::{Migration, MigrationType, Migrator};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection, SqlSafeStr as _};

/// Name and SQL of each migration, in order.
pub(super) const FILES: &[(&str, &str)] = sql_files! { "migrations":
    "0001_orders" "0002_payments" "0003_events" "0004_sweep" "0005_operators" "0006_traces" "0007_fillfactor"
    "0008_kinds_and_events" "0009_foreign" "0010_attempts" "0011_on_time" "0012_timers" "0013_webhooks" "0014_console"
    "0015_foreign_ids" "0016_order_book" "0017_begun_anew" "0018_own_collations" "0019_money" "0020_foreign_sessions"
    "0021_cheaper_closes" "0022_gateway_accounts" "0023_deleted_items" "0024_refused_events" "0025_seen_trades"
    "0026_shop_tables" "0027_shop_search" "0028_error_texts" "0029_watch" "0030_late_payments" "0031_reminders"
    "0032_pruning" "0033_console_history" "0034_shop_sightings" "0035_replaced_orders" "0036_received_payments"
    "0037_stored_mode" "0038_payments_under_way" "0039_unclassified_orders" "0040_refund_holds"
    "0041_delayed_loops" "0042_early_queries" "0043_hook_calls" "0044_reconciliation" "0045_helpdesk"
    "0046_operation" "0047_groups" "0048_shop_exceptions" "0049_named_accounts" "0050_submissions"
};

/// Table that records the applied migrations. It is Overdue's own, because a shop may also use sqlx in the same
/// database.
pub(super) const TABLE: &str = "overdue_migrations";

/// Prefix of a migration's first line. Programs are identified by the newest migration that they contain, so `-- oldest
/// program: 18` means that a program with at least 18 migrations can run on the migrated schema. Without such a line, a
/// program must contain the migration itself.
const OLDEST_PROGRAM: &str = "-- oldest program: ";

/// Default table of sqlx for migrations. It may list those of a shop, and those of Overdue until `move_migration_table`
/// has moved them.
pub(super) const SHARED_TABLE: &str = "_sqlx_migrations";

pub(super) static MIGRATOR: LazyLock<Migrator> = LazyLock::new(|| {
    let migration = |(version, &(name, sql)): (i64, &(&'static str, &'static str))| {
        let description = name.split_once('_').map_or(name, |(_, words)| words).replace('_', " ");
        let without_transaction = false;
        Migration::new(
            version,
            description.into(),
            MigrationType::Simple,
            sql.into_sql_str(),
            without_transaction,
        )
    };

    let mut migrator = Migrator::with_migrations((1..).zip(FILES).map(migration).collect());
    migrator.dangerous_set_table_name(TABLE);
    migrator
});

/// Returns the number in a migration's `OLDEST_PROGRAM` line, if it has one.
pub(super) fn oldest_program(sql: &str) -> Option<i64> {
    sql.strip_prefix(OLDEST_PROGRAM)?.lines().next()?.trim().parse().ok()
}

/// Returns the newest migration of this program.
pub(super) fn required_version() -> i64 {
    FILES.len() as i64
}

/// Moves Overdue's rows from `SHARED_TABLE` into `TABLE`, if that does not exist yet. The rows are recognised by
/// version and checksum, so that those of the shop stay. `SHARED_TABLE` is dropped if it is empty afterwards.
pub(super) async fn move_migration_table(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    if has_table(connection, TABLE).await? || !has_table(connection, SHARED_TABLE).await? {
        return Ok(());
    }

    let (versions, checksums): (Vec<i64>, Vec<&[u8]>) = MIGRATOR
        .iter()
        .map(|migration| (migration.version, &*migration.checksum))
        .unzip();

    let mut transaction = connection.begin().await?;
    let is_ours = "(version, checksum) in (select * from unnest($1::bigint[], $2::bytea[]))";
    let count_ours = format!("select count(*) from {SHARED_TABLE} where {is_ours}");
    let count: i64 = sqlx::query_scalar(AssertSqlSafe(count_ours))
        .bind(&versions)
        .bind(&checksums)
        .fetch_one(&mut *transaction)
        .await?;
    if count == 0 {
        return Ok(());
    }

    let create_table = format!("create table {TABLE} (like {SHARED_TABLE} including all)");
    sqlx::query(AssertSqlSafe(create_table))
        .execute(&mut *transaction)
        .await?;

    let move_rows = format!(
        "with moved as (delete from {SHARED_TABLE} where {is_ours} returning *) insert into {TABLE} select * from moved"
    );
    sqlx::query(AssertSqlSafe(move_rows))
        .bind(&versions)
        .bind(&checksums)
        .execute(&mut *transaction)
        .await?;

    let remaining: i64 = sqlx::query_scalar(AssertSqlSafe(format!("select count(*) from {SHARED_TABLE}")))
        .fetch_one(&mut *transaction)
        .await?;
    if remaining == 0 {
        sqlx::query(AssertSqlSafe(format!("drop table {SHARED_TABLE}")))
            .execute(&mut *transaction)
            .await?;
    }

    transaction.commit().await
}

/// Returns true if the search path leads to a table of this name.
pub(super) async fn has_table(connection: &mut PgConnection, name: &str) -> Result<bool, sqlx::Error> {
    sqlx::query_scalar("select to_regclass($1) is not null")
        .bind(name)
        .fetch_one(connection)
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_migration_file_is_listed_in_order() {
        let known: Vec<&str> = FILES.iter().map(|(name, _)| *name).collect();
        assert_eq!(super::super::names_in("migrations"), known);

        for (number, name) in (1..).zip(&known) {
            assert!(
                name.starts_with(&format!("{number:04}_")),
                "{name} has the number {number}"
            );
        }
    }

    #[test]
    fn new_migrations_change_no_function() {
        for (name, sql) in &FILES[32..] {
            let is_changing = sql.contains("or replace function") || sql.contains("pg_get_functiondef");
            assert!(
                !is_changing,
                "{name}.sql changes a function: edit it in migrations/functions instead"
            );
        }
    }

    #[test]
    fn new_migrations_declare_the_oldest_compatible_program() {
        // Programs older than the 18th migration only run on their own schema, whatever the migrations state.
        for (version, (name, sql)) in (1..).zip(FILES).skip(18) {
            let oldest = oldest_program(sql);
            let is_valid = oldest.is_some_and(|oldest| (18..=version).contains(&oldest));
            assert!(
                is_valid,
                "{name}.sql must begin with `{OLDEST_PROGRAM}` and the newest migration of that program"
            );
        }

        assert_eq!(oldest_program("-- oldest program: 18\ncreate table t ()"), Some(18));
        assert_eq!(oldest_program("create table t ()"), None);
    }
}
