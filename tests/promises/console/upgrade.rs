//! Migration 33 adds the table behind the console's charts (`minute_totals`) and an index for listing ended orders.
//! Each test reverts it, creates the data of an existing installation, and runs `overdue migrate`.

use std::ops::RangeInclusive;
use std::time::Duration;

use database::Purpose;
use tests::{World, eventually, read};

const REVERT_MIGRATION: &str = "
    drop table minute_totals;
    alter table processes drop column paid;
    alter table process_minutes drop column paid;
    drop index orders_ended_by_deadline;
    delete from overdue_migrations where version = 33";

#[tokio::test(flavor = "multi_thread")]
async fn index_build_does_not_block_writes_and_restarts_after_an_interruption() {
    for is_partitioned in [false, true] {
        let world = World::without_broker().await;
        if is_partitioned {
            world.execute(&read("docs/partitioned-tables.sql")).await;
        }
        let expected_indexes = ended_order_indexes(&world).await;
        world.execute(REVERT_MIGRATION).await;
        world.execute(&insert_orders_sql(1..=100_000)).await;

        interrupt_index_build(&world).await;
        assert!(ended_order_indexes(&world).await.is_empty());

        // The next run builds the index.
        let output = migrate(&world).await;
        assert!(output.contains("is built"), "{output}");
        assert_eq!(ended_order_indexes(&world).await, expected_indexes);

        // A further run has nothing to do.
        let output = migrate(&world).await;
        assert!(!output.contains("is built"), "{output}");
        assert_eq!(ended_order_indexes(&world).await, expected_indexes);

        let invalid_indexes = "select count(*) from pg_index where not indisvalid";
        assert_eq!(world.query_i64(invalid_indexes).await, 0);

        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn charts_include_closes_from_before_the_upgrade() {
    let world = World::without_broker().await;
    world.execute(REVERT_MIGRATION).await;

    // Two processes closed orders in the same minute. `late` is a histogram: closes per bucket of lateness.
    let insert_closes = "
        insert into process_minutes (minute, process, late, late_max_ms)
        values (date_trunc('minute', now()) - interval '5 minutes', gen_random_uuid(), '{7, 1}', 7),
               (date_trunc('minute', now()) - interval '5 minutes', gen_random_uuid(), '{8, 1}', 8)";
    world.execute(insert_closes).await;

    migrate(&world).await;
    // Migration 45 was not reverted, so it has not added its column again.
    world
        .execute("alter table minute_totals add column has_close_totals boolean")
        .await;

    // Aggregate, then delete the source rows, so that the totals can only come from the new table.
    let client = world.client(1, Purpose::Shop);
    store::monitoring::record_minute(&client).await.unwrap();
    world.execute("delete from process_minutes").await;

    let last_hour = store::monitoring::totals(&client, Duration::from_mins(1), 60)
        .await
        .unwrap();
    let minute = &last_hour[0];
    assert_eq!(minute.lateness.counts, [7 + 8, 1 + 1]);
    assert_eq!(minute.lateness.max.as_millis(), 8);
    assert_eq!(minute.paid, None, "the old schema has no count of payments");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn minute_totals_gets_the_privileges_of_process_minutes() {
    let world = World::without_broker().await;
    world.execute(REVERT_MIGRATION).await;
    // Any role would do; `pg_monitor` exists on every server.
    world
        .execute("grant insert, update on process_minutes to pg_monitor")
        .await;

    migrate(&world).await;

    let query = "select name from unnest('{insert, update, delete}'::text[]) name
                 where has_table_privilege('pg_monitor', 'minute_totals', name) order by name";
    let privileges: Vec<String> = sqlx::query_scalar(query).fetch_all(&world.pool).await.unwrap();
    assert_eq!(privileges, ["insert", "update"]);

    world.close().await;
}

/// Starts a migration, checks that its index build blocks no other work, and terminates the build.
async fn interrupt_index_build(world: &World) {
    // `create index concurrently` waits for open transactions that have written to the table.
    let mut open_transaction = world.pool.begin().await.unwrap();
    sqlx::raw_sql(sqlx::AssertSqlSafe(insert_orders_sql(100_001..=100_100)))
        .execute(&mut *open_transaction)
        .await
        .unwrap();

    let mut migration = world.start(&["migrate"]);
    let from_waiting_build = "
        from pg_stat_activity
        where datname = current_database() and wait_event = 'virtualxid' and query like 'create index concurrently%'";
    let builds = format!("select count(*) {from_waiting_build}");
    eventually("the build waits", async || world.query_i64(&builds).await == 1).await;

    // Neither writes nor a second migration wait for the build.
    world.execute(&insert_orders_sql(100_101..=100_200)).await;
    migrate(world).await;

    let terminate_build = format!("select pg_terminate_backend(pid, 30000) {from_waiting_build}");
    world.execute(&terminate_build).await;
    assert!(!migration.wait_for_exit().await.success());
    open_transaction.commit().await.unwrap();
}

/// Runs `overdue migrate`, asserts that it succeeds, and returns its output.
async fn migrate(world: &World) -> String {
    let output = world.run_cli(&["migrate"]).await;
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn insert_orders_sql(numbers: RangeInclusive<u32>) -> String {
    let (first, last) = numbers.into_inner();
    format!(
        "insert into orders (id, status, amount_minor, currency, payment_deadline)
         select repeat('x', 20) || n, 'cancelled', 1, 'CNY', now() from generate_series({first}, {last}) n"
    )
}

/// Returns the definitions, without names, of the valid indexes on ended orders. Only they contain `IS FALSE`.
async fn ended_order_indexes(world: &World) -> Vec<String> {
    let query = "select split_part(pg_get_indexdef(indexrelid), ' ON ', 2) from pg_index
                 where indisvalid and pg_get_indexdef(indexrelid) like '%IS FALSE%' order by 1";
    sqlx::query_scalar(query).fetch_all(&world.pool).await.unwrap()
}
