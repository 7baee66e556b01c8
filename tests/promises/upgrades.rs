//! During an upgrade, processes of two versions work on one database.

use sqlx::Connection as _;
use tests::{World, eventually};

use crate::helpers::{EXIT_INCOMPATIBLE, count_rows, run_failing, run_ok};

async fn world_after_failed_migration() -> World {
    let world = World::without_broker().await;
    stop_at_migration_11(&world).await;
    world
}

/// Recreates the schema, and lets migration 12 fail because a table named `timers` exists. That table is then dropped,
/// so the next `migrate` can succeed.
async fn stop_at_migration_11(world: &World) {
    world
        .execute("drop schema public cascade; create schema public; create table timers (of text)")
        .await;

    let error = run_failing(world, &["migrate"], EXIT_INCOMPATIBLE).await;
    assert!(
        error.contains("migration 12 could not be applied") && error.contains("already exists"),
        "{error}"
    );
    assert!(error.contains("run `overdue migrate` again"), "{error}");

    world.execute("drop table timers").await;
}

/// An old process may restart between two migrations of an upgrade, or after a failed one.
#[tokio::test(flavor = "multi_thread")]
async fn each_applied_migration_records_the_oldest_compatible_version() {
    let world = world_after_failed_migration().await;

    assert_eq!(
        count_rows(&world, "overdue_migrations where oldest_program is not null").await,
        11
    );
    assert_eq!(
        count_rows(&world, "overdue_migrations where oldest_program is null").await,
        0
    );

    run_ok(&world, &["migrate"]).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_leaves_early_queries_off_and_doctor_suggests_them() {
    let world = World::new().await;
    let is_on = "overdue_next_early_query(now(), 'infinity') at where at is not null";
    let is_suggested = async || {
        let diagnosis = world.run_cli(&["doctor", "--json"]).await.stdout;
        String::from_utf8_lossy(&diagnosis).contains("early_queries_undecided")
    };
    assert_eq!((count_rows(&world, is_on).await, is_suggested().await), (1, false));

    stop_at_migration_11(&world).await;
    run_ok(&world, &["migrate"]).await;

    assert_eq!((count_rows(&world, is_on).await, is_suggested().await), (0, true));
    world.close().await;
}

/// A long report reads a table that a migration changes. If the migration queued for the lock, every checkout would
/// queue behind it.
#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_waits_for_a_table_does_not_block_writers() {
    let world = world_after_failed_migration().await;
    let mut report = world.connection().await;
    let mut reading = report.begin().await.unwrap();
    sqlx::raw_sql("lock table orders, outbox in access share mode")
        .execute(&mut *reading)
        .await
        .unwrap();

    let mut migrating = world.start(&["migrate"]);
    migrating
        .wait_for_log("a table that this migration changes is in use")
        .await;

    for _ in 0..3 {
        world
            .execute("set statement_timeout = '30s'; insert into outbox (order_id, due_at) values ('x', now())")
            .await;
    }

    reading.commit().await.unwrap();
    drop(report);
    assert!(migrating.wait_for_exit().await.success(), "{}", migrating.log_text());
    world.close().await;
}

/// The first may be building a large index, or may have been killed without the server noticing yet.
#[tokio::test(flavor = "multi_thread")]
async fn a_second_migrate_waits_for_the_first() {
    let world = World::without_broker().await;
    let mut first = world.connection().await;
    let lock = "select pg_advisory_lock(hashtextextended('overdue.migrate', 0))";
    sqlx::raw_sql(lock).execute(&mut *first).await.unwrap();

    let mut second = world.start(&["migrate", "--roles", "--statement-timeout", "10s"]);
    let waits = "select count(*) from pg_stat_activity where datname = current_database() and wait_event = 'advisory'
                 and clock_timestamp() - query_start > interval '11 s'";
    eventually("the wait has outlasted the statement timeout", async || {
        world.query_i64(waits).await == 1
    })
    .await;

    sqlx::raw_sql("select pg_advisory_unlock_all()")
        .execute(&mut *first)
        .await
        .unwrap();
    drop(first);
    assert!(second.wait_for_exit().await.success(), "{}", second.log_text());
    world.close().await;
}

/// Simulates another version's definition of an SQL function.
const REPLACE_FUNCTION: &str =
    "create or replace function overdue_caller() returns text language sql as $$ select 'other' $$";
const IS_FUNCTION_REPLACED: &str = "select count(*) where overdue_caller() = 'other'";

/// Returns the definitions of all of Overdue's SQL functions, with their settings and privileges.
async fn function_definitions(world: &World) -> Vec<String> {
    let all = "select pg_get_functiondef(oid) || coalesce(proacl::text, '') from pg_proc
               where proname like 'overdue\\_%' order by proname";
    sqlx::query_scalar(all).fetch_all(&world.pool).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn migrate_replaces_older_functions_and_keeps_their_privileges() {
    let world = World::without_broker().await;
    let current = function_definitions(&world).await;

    // The locks of a running backup must not block `migrate`.
    let mut backup = world.connection().await;
    let mut dumping = backup.begin().await.unwrap();
    sqlx::raw_sql("lock table overdue_migrations, orders in access share mode")
        .execute(&mut *dumping)
        .await
        .unwrap();

    // In the last case, a newer version's `migrate` was interrupted after its tables and before its functions.
    let newer_tables = "functions_revision = 0;
        insert into overdue_migrations (version, description, success, checksum, execution_time, oldest_program)
        values (9001, 'newer', true, '', 0, 18)";
    for older in [
        "functions_revision = functions_revision - 1",
        "functions_checksums = '{other}'",
        newer_tables,
    ] {
        world
            .execute(&format!("{REPLACE_FUNCTION}; update overdue_migrations set {older}"))
            .await;
        let error = run_failing(&world, &["audit"], EXIT_INCOMPATIBLE).await;
        assert!(error.contains("run `overdue migrate`"), "{error}");

        let mut migrating = world.start(&["migrate"]);
        assert!(migrating.wait_for_exit().await.success(), "{}", migrating.log_text());
        assert_eq!(world.query_i64(IS_FUNCTION_REPLACED).await, 0, "{older}");
        assert_eq!(function_definitions(&world).await, current, "{older}");
    }

    dumping.commit().await.unwrap();
    drop(backup);
    world.close().await;
}

/// Helm runs the `migrate` of the older program when it rolls a release back.
#[tokio::test(flavor = "multi_thread")]
async fn an_older_version_keeps_and_uses_newer_functions() {
    for newer in [
        "functions_revision = functions_revision + 1, functions_checksums = '{other}'",
        "functions_checksums = functions_checksums || 'other'::text",
    ] {
        let world = World::without_broker().await;
        world
            .execute(&format!("{REPLACE_FUNCTION}; update overdue_migrations set {newer}"))
            .await;

        for command in ["migrate", "audit"] {
            let output = world.run_cli(&[command]).await;
            assert!(output.status.success(), "{newer}: {output:?}");
        }

        assert_eq!(world.query_i64(IS_FUNCTION_REPLACED).await, 1, "{newer}");
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn functions_are_replaced_together_or_not_at_all() {
    let world = World::without_broker().await;

    // `migrate` replaces this function after `overdue_caller`, and fails because a return type cannot change.
    let blocker = "drop function overdue_end_watch;
                   create function overdue_end_watch() returns int language sql as 'select 1'";
    world
        .execute(&format!(
            "{REPLACE_FUNCTION}; {blocker}; update overdue_migrations set functions_revision = 0"
        ))
        .await;
    let before = function_definitions(&world).await;

    let error = run_failing(&world, &["migrate"], EXIT_INCOMPATIBLE).await;

    assert!(error.contains("stay as they were"), "{error}");
    assert_eq!(function_definitions(&world).await, before);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_sql_function_is_defined_in_a_function_file() {
    let world = World::without_broker().await;
    let files = tests::sql_files("migrations/functions").concat();
    let query = "select proname::text from pg_proc where pronamespace = 'public'::regnamespace";
    let names: Vec<String> = sqlx::query_scalar(query).fetch_all(&world.pool).await.unwrap();

    for name in names {
        assert!(
            files.contains(&format!("create or replace function {name}(")),
            "{name} is not in migrations/functions"
        );
    }
    world.close().await;
}
