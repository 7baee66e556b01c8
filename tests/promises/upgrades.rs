//! During an upgrade, processes of two versions work on one database.

use sqlx::Connection as _;
use tests::{World, eventually};

/// Before the twelfth migration, which cannot be applied: its table is there already, and somebody else's.
async fn stuck_at_the_twelfth() -> World {
    let world = World::without_broker().await;
    world
        .execute("drop schema public cascade; create schema public; create table timers (of text)")
        .await;
    let refused = world.run_cli(&["migrate"]).await;
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!(refused.status.code(), Some(4), "{said}");
    assert!(
        said.contains("migration 12 could not be applied") && said.contains("already exists"),
        "{said}"
    );
    assert!(said.contains("run `overdue migrate` again"), "{said}");
    world.execute("drop table timers").await;
    world
}

/// An old process may start anew between two migrations of an upgrade, or after one that failed.
#[tokio::test(flavor = "multi_thread")]
async fn each_migration_that_was_applied_says_who_may_run() {
    let world = stuck_at_the_twelfth().await;
    assert_eq!(
        world
            .query_i64("select count(*) from overdue_migrations where oldest_program is not null")
            .await,
        11
    );
    assert_eq!(
        world
            .query_i64("select count(*) from overdue_migrations where oldest_program is null")
            .await,
        0
    );
    assert!(world.run_cli(&["migrate"]).await.status.success());
    world.close().await;
}

/// A long report reads a table that a migration changes. Who waited for it would hold up every checkout.
#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_waits_for_a_table_holds_nobody_up() {
    let world = stuck_at_the_twelfth().await;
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

/// The first one builds an index for as long as it takes, or was killed, and the server has not noticed yet.
#[tokio::test(flavor = "multi_thread")]
async fn who_migrates_second_waits_for_the_first() {
    let world = World::without_broker().await;
    let mut first = world.connection().await;
    let lock = "select pg_advisory_lock(hashtextextended('overdue.migrate', 0))";
    sqlx::raw_sql(lock).execute(&mut *first).await.unwrap();
    let mut second = world.start(&["migrate", "--roles", "--statement-timeout", "10s"]);
    let waits = "select count(*) from pg_stat_activity where datname = current_database() and wait_event = 'advisory'
                 and clock_timestamp() - query_start > interval '11 s'";
    eventually("it waits for longer than a statement may take", async || {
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

const CALLER: &str = "create or replace function overdue_caller() returns text language sql as $$ select 'other' $$";
const HAS_OTHER_CALLER: &str = "select count(*) where overdue_caller() = 'other'";

/// The definitions of all functions, with their settings and rights.
async fn functions(world: &World) -> Vec<String> {
    let all = "select pg_get_functiondef(oid) || coalesce(proacl::text, '') from pg_proc
               where proname like 'overdue\\_%' order by proname";
    sqlx::query_scalar(all).fetch_all(&world.pool).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn migrate_replaces_older_functions_and_keeps_their_rights() {
    let world = World::without_broker().await;
    let current = functions(&world).await;
    // A backup holds this lock.
    let mut backup = world.connection().await;
    let mut dumping = backup.begin().await.unwrap();
    sqlx::raw_sql("lock table overdue_migrations, orders in access share mode")
        .execute(&mut *dumping)
        .await
        .unwrap();
    // In the last case, the `migrate` of a newer program has ended between its tables and its functions.
    let newer_tables = "functions_revision = 0;
        insert into overdue_migrations (version, description, success, checksum, execution_time, oldest_program)
        values (9001, 'newer', true, '', 0, 18)";
    for older in [
        "functions_revision = functions_revision - 1",
        "functions_checksums = '{other}'",
        newer_tables,
    ] {
        world
            .execute(&format!("{CALLER}; update overdue_migrations set {older}"))
            .await;
        let refused = world.run_cli(&["audit"]).await;
        assert_eq!(refused.status.code(), Some(4), "{refused:?}");
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains("run `overdue migrate`"),
            "{refused:?}"
        );
        let mut migrating = world.start(&["migrate"]);
        assert!(migrating.wait_for_exit().await.success(), "{}", migrating.log_text());
        assert_eq!(world.query_i64(HAS_OTHER_CALLER).await, 0, "{older}");
        assert_eq!(functions(&world).await, current, "{older}");
    }
    dumping.commit().await.unwrap();
    drop(backup);
    world.close().await;
}

/// Helm runs the `migrate` of the older program when it rolls a release back.
#[tokio::test(flavor = "multi_thread")]
async fn an_older_program_replaces_no_newer_function_and_runs_on_it() {
    for newer in [
        "functions_revision = functions_revision + 1, functions_checksums = '{other}'",
        "functions_checksums = functions_checksums || 'other'::text",
    ] {
        let world = World::without_broker().await;
        world
            .execute(&format!("{CALLER}; update overdue_migrations set {newer}"))
            .await;
        for command in ["migrate", "audit"] {
            let output = world.run_cli(&[command]).await;
            assert!(output.status.success(), "{newer}: {output:?}");
        }
        assert_eq!(world.query_i64(HAS_OTHER_CALLER).await, 1, "{newer}");
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn functions_are_replaced_together_or_not_at_all() {
    let world = World::without_broker().await;
    // This function stands in a later file than `overdue_caller`, and its result cannot be replaced by another type.
    let obstacle = "drop function overdue_end_watch;
                    create function overdue_end_watch() returns int language sql as 'select 1'";
    world
        .execute(&format!(
            "{CALLER}; {obstacle}; update overdue_migrations set functions_revision = 0"
        ))
        .await;
    let before = functions(&world).await;
    let refused = world.run_cli(&["migrate"]).await;
    assert_eq!(refused.status.code(), Some(4), "{refused:?}");
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("stay as they were"),
        "{refused:?}"
    );
    assert_eq!(functions(&world).await, before);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_function_of_the_database_stands_in_a_file() {
    let world = World::without_broker().await;
    let files = tests::sql_files("migrations/functions").concat();
    let names = "select proname::text from pg_proc where pronamespace = 'public'::regnamespace";
    for name in sqlx::query_scalar::<_, String>(names)
        .fetch_all(&world.pool)
        .await
        .unwrap()
    {
        assert!(
            files.contains(&format!("create or replace function {name}(")),
            "{name} is not in migrations/functions"
        );
    }
    world.close().await;
}
