//! The report of a dry run does not read the orders that ended before it. `tests/shops/costs.rs` covers MySQL.

use database::Purpose;
use tests::{WatchReport, World, read, read_by, repository};

use super::{insert_order, wait_for_initial_listing};
use crate::own_tables::{insert_shop_order, world_with_shop_tables};

/// Number of orders that have ended.
const ENDED: i64 = 20_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_report_reads_few_rows_of_overdues_tables() {
    for layout in [String::new(), read("docs/partitioned-tables.sql")] {
        let world = World::new().await;
        world.execute(&layout).await;

        let fill = format!(
            "set local session_replication_role = replica;
             insert into inventory values ('tea', 90, 0);
             insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at)
                 select n, 'paid', 1999, 'CNY', now(), now() from generate_series(1, {ENDED}) n;
             insert into order_items select id, 'tea', 1 from orders"
        );
        world.execute(&fill).await;
        insert_order(&world, "unpaid", "1 hour").await;

        assert_few_rows_are_read(&world, &[]).await;
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_reads_few_rows_behind_views() {
    let world = world_with_shop_tables("bigint").await;
    world
        .execute(
            "create index on shop.orders (state, (pay_until at time zone 'UTC'), (no::text));
             insert into shop.items select no, 'tea', 1 from shop.orders",
        )
        .await;
    insert_shop_order(&world, "1", 3600).await;

    assert_few_rows_are_read(&world, &[]).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_reads_few_rows_of_a_shop_file() {
    let world = World::new().await;

    // The pending order is the oldest row. In a smaller table, PostgreSQL prefers a scan to 500 lookups.
    let fill = "create table sales (id bigserial primary key, status text, placed_at timestamptz, amount_minor bigint);
                insert into sales select n, case n when 1 then 'pending' else 'paid' end, now(), 1999
                from generate_series(1, 100000) n";
    world.execute(fill).await;

    let file = repository("bench/src/dry_run/shop.toml").display().to_string();
    let settings = [
        ("OVERDUE_SHOP_FILE", file.as_str()),
        ("OVERDUE_SHOP_DATABASE_URL", &world.database_url),
    ];
    assert_few_rows_are_read(&world, &settings).await;
    world.close().await;
}

/// Watches the only pending order, and counts the rows that `overdue watch` and a blocked `overdue go-live` read.
async fn assert_few_rows_are_read(world: &World, settings: &[(&str, &str)]) {
    let command = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.envs(settings.iter().copied());
        command
    };
    world.execute("analyze").await;

    let process = world.start_command(command(&["run", "--watch"]));
    wait_for_initial_listing(world).await;
    process.stop().await;

    let commands = async {
        let report = WatchReport::of(command(&["watch"])).await;
        assert_eq!(report.0["pending"]["in_shop"], 1, "{report:#?}");
        assert!(report.0["stock"]["changes"][0].is_object(), "{report:#?}");

        let output = command(&["go-live"]).output().await.unwrap();
        assert_eq!(output.status.code(), Some(1), "{output:?}");
    };
    let reads = read_by(&world.client(1, Purpose::Shop), "order%|items|sales", commands).await;

    assert!(reads.total() < ENDED / 2, "{reads:?}");
}
