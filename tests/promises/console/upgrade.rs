//! An upgrade builds the index of ended orders without blocking writes, and keeps the closes of the last day.

use std::time::Duration;

use database::Purpose;
use tests::{World, eventually, read};

/// Undoes the migration of the curves.
const UNDO: &str =
    "drop table minute_totals; alter table processes drop column paid; alter table process_minutes drop column paid;
                    drop index orders_ended_by_deadline; delete from overdue_migrations where version = 33";

/// Returns the definitions of the valid indexes of ended orders, without their names.
async fn indexes(world: &World) -> Vec<String> {
    let all = "select split_part(pg_get_indexdef(indexrelid), ' ON ', 2) from pg_index
               where indisvalid and pg_get_indexdef(indexrelid) like '%IS FALSE%' order by 1";
    sqlx::query_scalar(all).fetch_all(&world.pool).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_index_of_a_large_table_is_built_while_orders_change_and_again_after_an_interruption() {
    for tables in [String::new(), read("docs/partitioned-tables.sql")] {
        let world = World::without_broker().await;
        world.execute(&tables).await;
        let expected = indexes(&world).await;
        world.execute(UNDO).await;
        let insert = |from: u32, to: u32| {
            format!(
                "insert into orders (id, status, amount_minor, currency, payment_deadline)
                 select repeat('x', 20) || n, 'cancelled', 1, 'CNY', now() from generate_series({from}, {to}) n"
            )
        };
        world.execute(&insert(1, 100_000)).await;
        // An open transaction that has written orders holds the build at its start.
        let mut checkout = world.pool.begin().await.unwrap();
        sqlx::raw_sql(sqlx::AssertSqlSafe(insert(100_001, 100_100)))
            .execute(&mut *checkout)
            .await
            .unwrap();
        let mut interrupted = world.start(&["migrate"]);
        let building = "from pg_stat_activity
                        where datname = current_database() and wait_event = 'virtualxid' and query like 'create index concurrently%'";
        eventually("the build waits", async || {
            world.query_i64(&format!("select count(*) {building}")).await == 1
        })
        .await;
        world.execute(&insert(100_101, 100_200)).await;
        assert!(
            world.run_cli(&["migrate"]).await.status.success(),
            "a second program does not wait for the build"
        );
        world
            .execute(&format!("select pg_terminate_backend(pid, 30000) {building}"))
            .await;
        assert!(!interrupted.wait_for_exit().await.success());
        checkout.commit().await.unwrap();
        assert!(indexes(&world).await.is_empty());
        for is_built in [true, false] {
            let output = world.run_cli(&["migrate"]).await;
            assert_eq!(
                String::from_utf8_lossy(&output.stdout).contains("is built"),
                is_built,
                "{output:?}"
            );
            assert_eq!(indexes(&world).await, expected);
        }
        assert_eq!(
            world
                .query_i64("select count(*) from pg_index where not indisvalid")
                .await,
            0
        );
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_curves_begin_with_the_closes_and_the_rights_from_before_the_upgrade() {
    let world = World::without_broker().await;
    world.execute(UNDO).await;
    let before = "insert into process_minutes (minute, process, late, late_max_ms)
                  select date_trunc('minute', now()) - interval '5 minutes', gen_random_uuid(), array[n, 1], n from generate_series(7, 8) n;
                  grant insert, update on process_minutes to pg_monitor";
    world.execute(before).await;
    assert!(world.run_cli(&["migrate"]).await.status.success());
    let client = world.client(1, Purpose::Shop);
    store::record_minute(&client).await.unwrap();
    world.execute("delete from process_minutes").await;
    let totals = store::totals(&client, Duration::from_mins(1), 60).await.unwrap();
    let late = &totals[0].lateness;
    assert_eq!(
        (late.counts.as_slice(), late.max.as_millis(), totals[0].paid),
        (&[15, 2][..], 8, None)
    );
    let rights = "select count(*) from unnest('{insert, update, delete}'::text[]) name
                  where has_table_privilege('pg_monitor', 'minute_totals', name)";
    assert_eq!(world.query_i64(rights).await, 2);
    world.close().await;
}
