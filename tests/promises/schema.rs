//! The schema rejects invalid data, hot queries use their indexes, and the tables may be partitioned or views.

use std::time::Duration;

use database::Purpose;
use sqlx::AssertSqlSafe;
use tests::{Stock, World, eventually, sql_files};

/// The SQLSTATE class of constraint violations.
const CONSTRAINT_VIOLATION: &str = "23";

#[tokio::test(flavor = "multi_thread")]
async fn constraints_reject_invalid_data() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;

    let cases = [
        "update orders set status = 'closed'",
        "update orders set closed_at = now()",
        "update orders set status = 'paid'",
        "update orders set status = 'lost'",
        "update orders set amount_minor = -1",
        "update orders set currency = 'yuan'",
        "update orders set transaction_id = 'x'",
        "update orders set payment_deadline = 'infinity'",
        "insert into orders (id, amount_minor, currency, payment_deadline) values (E'a\tb', 1, 'CNY', now())",
        "update order_items set quantity = 0",
        "update inventory set reserved = reserved - 2",
        "update inventory set available = -1",
        "insert into order_log (order_id, from_status, to_status, reason, actor)
         values ('x', 'paid', 'paid', 'r', 'a')",
        "insert into outbox (order_id, due_at, event) values ('x', now(), 'order.closed')",
        "insert into outbox (order_id, due_at, event, event_id, data) values ('x', now(), 'order.eaten', 'e', '{}')",
        "delete from inventory",
        "insert into payments (order_id, gateway, prepay) values ('x', 'wechat', 'perhaps')",
        "insert into payments (order_id, gateway, state) values ('x', 'wechat', 'paid')",
        "insert into payments (order_id, gateway) values ('x', '')",
        "insert into refunds
             (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
         values ('r', 'x', 'wechat', 'x', 't', 1, 'CNY', 'late', 'succeeded')",
    ];

    for case in cases {
        let error = sqlx::query(AssertSqlSafe(case)).execute(&world.pool).await.unwrap_err();
        let code = error.as_database_error().and_then(|error| error.code());
        assert!(
            code.is_some_and(|code| code.starts_with(CONSTRAINT_VIOLATION)),
            "{case}: {error}"
        );
    }
    assert_eq!(world.status(&order.id).await, "pending");
    world.close().await;
}

/// Returns the plan of a statement that the worker runs for every order, on a connection of the worker.
pub(crate) async fn explain_statement(world: &World, name: &str, arguments: &str) -> String {
    let statements = store::orders::order_statements();
    let (_, statement) = statements
        .iter()
        .find(|(known, _)| *known == name)
        .expect("a statement with this name");

    let client = world.client(1, Purpose::Settle);
    let rows = client.with_connection(async |client| {
        client
            .batch_execute(&format!("prepare statement as {statement}"))
            .await?;
        client
            .query(&format!("explain execute statement({arguments})"), &[])
            .await
    });

    rows.await
        .unwrap()
        .iter()
        .map(|row| row.get::<_, String>(0) + "\n")
        .collect()
}

async fn assert_plans_use_keys(world: &World, when: &str) {
    let statements = [
        ("load", "array['bulk-1'], null"),
        ("lock", "array['bulk-1']"),
        ("lock_view_stock", "array['bulk-1']"),
        (
            "close",
            "array['bulk-1'], array[now()], array['k'], 'test', array[null::text], 'reason', null, null,
             array[null::float8], null, false",
        ),
        (
            "pay",
            "array['bulk-1'], array['t'], array[now()], array['k'], array['wechat'], array['bulk-1'], array[1],
             array['CNY'], array['r'], 'test', null, array[false], null, null, null",
        ),
        (
            "withheld_payments",
            "array['bulk-1'], array['wechat'], array['bulk-1'], array['t'], array[false], array[now()]",
        ),
    ];

    for (name, arguments) in statements {
        let plan = explain_statement(world, name, arguments).await;
        let key = if name == "withheld_payments" {
            "payments_by_transaction"
        } else {
            "orders_pkey"
        };
        assert!(plan.contains(key), "{name}, {when}: {plan}");

        for forbidden in [
            "orders_pending_by_deadline",
            "Seq Scan",
            "Hash Join",
            "Merge Join",
            "overdue_items",
        ] {
            assert!(!plan.contains(forbidden), "{name}, {when}: {forbidden} in {plan}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flash_sale_uses_key_lookups_regardless_of_table_statistics() {
    let world = World::without_broker().await;
    assert_plans_use_keys(&world, "with empty tables").await;

    let old_orders = "
        insert into orders (id, amount_minor, currency, payment_deadline, status, closed_at)
        select 'old-' || g, 1, 'CNY', now(), 'closed', now() from generate_series(1, 20000) g";
    let old_payments = "
        insert into payments (order_id, gateway, state)
        select 'old-' || g, 'wechat', 'closed' from generate_series(1, 20000) g";
    world.execute(old_orders).await;
    world.execute(old_payments).await;
    world.execute("analyze").await;
    assert_plans_use_keys(&world, "with no pending orders").await;

    let flash_sale = "
        insert into orders (id, amount_minor, currency, payment_deadline, status)
        select 'bulk-' || g, 1, 'CNY', now(), 'pending' from generate_series(1, 20000) g";
    world.execute(flash_sale).await;
    assert_plans_use_keys(&world, "with statistics from before the sale").await;

    world.execute("analyze").await;
    assert_plans_use_keys(&world, "with the same deadline on all pending orders").await;
    world.close().await;
}

/// Asserts that a worker closes 20 overdue orders, and leaves a paid one unchanged. Needs 100 `tea` in stock.
async fn assert_orders_close(world: &World) {
    let mut orders = Vec::new();
    for _ in 0..20 {
        orders.push(world.overdue_order("tea").await);
    }
    let paid = world.create_order("tea", Duration::from_secs(3600)).await;
    world.pay(&paid.id, None).await.unwrap();

    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    for order in orders.iter().chain([&paid]) {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    eventually("all are settled", async || {
        worker.counters().closed == 20 && worker.counters().unchanged == 1
    })
    .await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(99));
    assert_eq!(worker.counters().server_waits, 0);
    world.assert_audit_clean().await;
    worker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_close_in_hash_partitioned_tables() {
    let world = World::new().await;
    world.execute(include_str!("../../docs/partitioned-tables.sql")).await;
    world.add_stock("tea", 100).await;
    assert_orders_close(&world).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_close_through_views_over_a_shops_tables() {
    let world = World::new().await;
    world
        .execute(
            "drop table order_items, orders, inventory cascade;

             create table shop_stock (
                 code varchar(40) primary key,
                 free int8 not null check (free >= 0),
                 held int8 not null default 0 check (held >= 0));
             create table shop_order (
                 order_no varchar(64) primary key, state text not null default 'pending',
                 total int8 not null, cur text not null,
                 pay_until timestamptz not null, made timestamptz not null default clock_timestamp(),
                 paid timestamptz, shut timestamptz, tx text, remark text);
             create table shop_line (
                 order_no varchar(64) not null references shop_order, code varchar(40) not null, n int8 not null,
                 primary key (order_no, code));

             create view orders as
                 select order_no::text collate \"C\" as id0, order_no as id, state as status, total as amount_minor,
                        cur as currency, pay_until as payment_deadline, made as created_at, paid as paid_at,
                        shut as closed_at, tx as transaction_id
                 from shop_order;
             create view order_items as select order_no as order_id, code as sku_id, n as quantity from shop_line;
             create view inventory as select code as sku_id, free as available, held as reserved from shop_stock",
        )
        .await;
    world
        .execute("insert into shop_stock (code, free) values ('tea', 100)")
        .await;

    // A real shop inserts into its own tables. The test inserts its orders through the views.
    assert_orders_close(&world).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn migrations_succeed_if_orders_is_a_view() {
    let world = World::new().await;
    world
        .execute(
            "drop schema public cascade; create schema public;
             create table kept (path text)",
        )
        .await;

    // Install the first version's schema, and replace `orders` with a view.
    let files = [sql_files("migrations"), sql_files("migrations/functions")].concat();
    for migration in &files[..2] {
        world.execute(migration).await;
    }
    let replace_with_view = "
        alter table order_items drop constraint order_items_order_id_fkey;
        alter table orders rename to shop_orders;
        drop index orders_pending_by_deadline;
        create view orders as select * from shop_orders";
    world.execute(replace_with_view).await;

    // Like `migrate`, which installs the functions in any sequence.
    for migration in &files[2..] {
        world
            .execute(&format!("set local check_function_bodies = off; {migration}"))
            .await;
    }
    world.execute("select overdue_find_tables()").await;

    world.add_stock("tea", 100).await;
    assert_orders_close(&world).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_may_be_shared_with_a_shop() {
    let world = World::without_broker().await;

    assert_migrate_keeps_the_shops_sqlx_history(&world).await;
    assert_wrong_search_path_is_explained(&world).await;
    assert_migrate_rejects_the_shops_orders_table(&world).await;
    assert_separate_schema_works(&world).await;
    world.close().await;
}

async fn assert_migrate_keeps_the_shops_sqlx_history(world: &World) {
    // An old installation shares `_sqlx_migrations` with a shop that also uses sqlx.
    world
        .execute(
            "create table _sqlx_migrations (like overdue_migrations including all);
             insert into _sqlx_migrations select * from overdue_migrations;
             insert into _sqlx_migrations (version, description, success, checksum, execution_time)
                 values (20260101, 'of the shop', true, 'x', 0);
             drop table overdue_migrations",
        )
        .await;

    let outdated = world.run_cli(&["audit"]).await;
    assert_eq!(outdated.status.code(), Some(4), "{outdated:?}");
    assert!(String::from_utf8_lossy(&outdated.stderr).contains("run `overdue migrate`"));

    for _ in 0..2 {
        assert_eq!(world.run_cli(&["migrate"]).await.status.code(), Some(0));
    }
    let shop_migrations = "select count(*) from _sqlx_migrations where version = 20260101";
    assert_eq!(world.query_i64(shop_migrations).await, 1);
    assert_eq!(world.query_i64("select count(*) from _sqlx_migrations").await, 1);
    assert_eq!(world.run_cli(&["audit"]).await.status.code(), Some(0));
}

async fn assert_wrong_search_path_is_explained(world: &World) {
    let mut command = world.command(&["audit"]);
    command.env("OVERDUE_DATABASE_URL", world.database_url_in("elsewhere"));
    let output = command.output().await.unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("search_path=public"),
        "{output:?}"
    );
}

async fn assert_migrate_rejects_the_shops_orders_table(world: &World) {
    world
        .execute("drop schema public cascade; create schema public; create table orders (no int)")
        .await;

    let output = world.run_cli(&["migrate"]).await;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(4), "{stderr}");
    assert!(stderr.contains("search_path=overdue"), "{stderr}");
    assert!(stderr.contains("views"), "{stderr}");
    let tables = "select count(*) from pg_tables where schemaname = 'public'";
    assert_eq!(world.query_i64(tables).await, 1, "no table was created");
}

/// Follows the advice of the error above.
async fn assert_separate_schema_works(world: &World) {
    world.execute("create schema overdue").await;
    let url = world.database_url_in("overdue");

    for arguments in [
        &["migrate"][..],
        &["stock", "add", "tea", "5"],
        &["order", "create", "A-1", "--item", "tea=1"],
        &["audit"],
    ] {
        let mut command = world.command(arguments);
        let output = command.env("OVERDUE_DATABASE_URL", &url).output().await.unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }
    assert_eq!(world.query_i64("select count(*) from overdue.orders").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn manual_changes_are_logged_and_arm_the_order() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let relay = world.start_relay();
    let worker = world.start_worker();
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    eventually("the timeout is published", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;

    // Bring the deadline forward.
    world
        .execute("update orders set payment_deadline = clock_timestamp() + interval '1 s'")
        .await;
    world.wait_for_status(&order.id, "closed").await;
    let moved = "
        select count(*) from order_log
        where from_status = 'pending' and to_status = 'pending' and reason like 'deadline moved by hand%'";
    assert_eq!(world.query_i64(moved).await, 1);

    let reopen = "
        update orders set status = 'pending', closed_at = null, payment_deadline = clock_timestamp() + interval '1 s';
        update inventory set available = 4, reserved = 1";
    world.execute(reopen).await;
    world.wait_for_status(&order.id, "closed").await;
    let reopenings = "select count(*) from order_log where to_status = 'pending' and from_status = 'closed'";
    assert_eq!(world.query_i64(reopenings).await, 1);

    // In production, the sweep's leader calls this function.
    world.execute("select overdue_settle_revived(10)").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));

    // Moving the deadline of the closed order does not make the audit report an early close.
    world
        .execute("update orders set payment_deadline = payment_deadline + interval '1 day'")
        .await;
    let audit = world.run_cli(&["audit"]).await;
    assert_eq!(
        audit.status.code(),
        Some(0),
        "{}",
        String::from_utf8_lossy(&audit.stdout)
    );

    worker.stop().await;
    relay.stop().await;
    world.close().await;
}
