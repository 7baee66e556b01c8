//! Pruning deletes orders that were settled long ago, and nothing else.

use std::time::Duration;

use serde_json::{Value, json};
use store::orders::{Orders as _, PaymentOutcome};
use tests::{DatabaseRoles, ShopService, Stock, World};

use crate::event_items::outbox_events;
use crate::helpers::{EXIT_USAGE, count_rows};
use crate::late_payments::{payment, record_payments};
use crate::own_tables::world_with_shop_tables;
use crate::remote_orders::{id, new_remote_store};

/// Tables whose rows are deleted together with their order.
const RECORD_TABLES: [&str; 5] = ["order_log", "payments", "refunds", "idempotency_keys", "order_options"];

/// Records a close and a refunded payment, dated at the deadline, for each order that meets `condition`.
async fn add_records(world: &World, condition: &str) {
    let orders = format!("from (select id, payment_deadline as at from orders where {condition}) o");
    world
        .execute(&format!(
            "insert into order_log (order_id, from_status, to_status, reason, actor, at)
                 select id, 'pending', 'closed', 'timeout', 'worker', at {orders};
             insert into idempotency_keys select 'key:' || id, id, 'closed', at {orders};
             insert into order_options (order_id, created_at) select id, at {orders};
             insert into payments (order_id, gateway, prepay, state, transaction_id, created_at)
                 select id, 'wechat', 'created', 'paid', id, at {orders};
             insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                                  reason, state, created_at, succeeded_at)
                 select 'overdue-' || id, id, 'wechat', id, id, 1999, 'CNY', 'late', 'succeeded', at, at {orders}"
        ))
        .await;
}

/// Inserts orders that were closed 100 days ago. `ids` is a query that returns their IDs.
async fn add_old_orders(world: &World, ids: &str) {
    world
        .execute(&format!(
            "insert into inventory values ('tea', 10);
             insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, closed_at)
                 select id, 'closed', 1999, 'CNY', at, at, at
                 from ({ids}) as ids (id), lateral (select now() - interval '100 days' as at) t;
             insert into order_items select id, 'tea', 1 from orders"
        ))
        .await;
    add_records(world, "true").await;
}

/// Runs `overdue prune` with a retention of 90 days and returns its report.
async fn prune(world: &World, url: &str, flags: &[&str]) -> Value {
    let mut command = world.command(&[&["prune", "--keep-orders", "90days", "--json"], flags].concat());
    let output = command.env("OVERDUE_DATABASE_URL", url).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");

    serde_json::from_slice(&output.stdout).unwrap()
}

async fn start_pruning(client: &database::Client) -> ::store::orders::pruning::Pruning {
    let dry_run = false;
    ::store::orders::pruning::Pruning::begin(client, Duration::from_hours(24), dry_run)
        .await
        .unwrap()
}

async fn order_ids_in(world: &World, table: &str) -> Vec<String> {
    let column = if table == "orders" { "id" } else { "order_id" };
    let query = format!("select distinct {column} from {table} order by 1");
    sqlx::query_scalar(sqlx::AssertSqlSafe(query))
        .fetch_all(&world.pool)
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn recent_orders_and_orders_with_unfinished_work_are_kept() {
    let world = World::without_broker().await;
    let kept = [
        "cancelled-lately",
        "far-deadline",
        "missing-stock",
        "open-refund",
        "open-trade",
        "parked",
        "pending",
        "refunded-lately",
        "young",
    ];
    let pruned = ["cancelled", "closed", "deleted", "dropped", "paid", "paid-in-cash"];
    let ids = format!("select unnest('{{{},{}}}'::text[])", kept.join(","), pruned.join(","));
    add_old_orders(&world, &ids).await;

    // Put each order in the state that its ID describes, with triggers disabled.
    world
        .execute(
            "set session_replication_role = replica;
             update orders set status = 'cancelled', closed_at = null where id like 'cancelled%';
             update order_log set at = now() where order_id = 'cancelled-lately';
             update orders set status = 'paid', paid_at = closed_at, closed_at = null
                 where id in ('paid', 'paid-in-cash', 'far-deadline');
             update orders set payment_deadline = now() + '1 day' where id = 'far-deadline';
             update orders set status = 'pending', closed_at = null where id = 'pending';
             update orders set closed_at = now() - interval '89 days' where id = 'young';
             update payments set state = 'open', transaction_id = null where order_id in ('open-trade', 'paid-in-cash');
             update payments set gateway = 'none' where order_id = 'paid-in-cash';
             update refunds set state = 'needs_person', succeeded_at = null where order_id = 'open-refund';
             update refunds set succeeded_at = now() where order_id = 'refunded-lately';
             insert into missing_stock values ('missing-stock', 'tea', 1);
             insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at, state, changed_at)
             values
                 ('refused', '{other,parked}', '', '', 'a', now(), now(), 'held', null),
                 ('refused', '{dropped}', '', '', 'b', now(), now(), 'dropped', now());
             reset session_replication_role;
             delete from orders where id = 'deleted'",
        )
        .await;
    let before = world.table_digests().await;
    let roles = DatabaseRoles::create(&world).await;

    // A dry run counts the rows and changes nothing.
    let dry_run = prune(&world, &roles.url("operator"), &["--dry-run"]).await;
    let rows = json!({
        "orders": 5,
        "order_log": 6,
        "payments": 6,
        "refunds": 6,
        "idempotency_keys": 6,
        "order_options": 5,
        "received_payments": 0,
    });
    assert_eq!(dry_run["rows"], rows);
    assert_eq!(world.table_digests().await, before);

    assert_eq!(prune(&world, &roles.url("operator"), &[]).await["rows"], rows);
    for table in RECORD_TABLES.into_iter().chain(["orders", "order_items"]) {
        assert_eq!(order_ids_in(&world, table).await, kept, "{table}");
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_prunes_all_partitions_and_skips_orders_that_cannot_be_deleted() {
    let world = World::new().await;
    world.execute(include_str!("../../docs/partitioned-tables.sql")).await;
    add_old_orders(&world, "select 'order_' || generate_series(1, 700)").await;

    // Order 7 has a foreign key pointing to it, a trigger protects order 9, and order 3 is locked.
    let invoice = r#"create table invoices (order_id text collate "C" references orders);
                     insert into invoices values ('order_7')"#;
    world.execute(invoice).await;
    world
        .execute(
            "create function keep() returns trigger language plpgsql as $$
             begin raise exception using errcode = 'XX999'; end $$;
             create trigger keep before delete on orders for each row
                 when (old.id = 'order_9') execute function keep()",
        )
        .await;
    let roles = DatabaseRoles::create(&world).await;
    let lock = world.lock_order(&"order_3".parse().unwrap()).await;

    let process = roles.start("worker", &["run", "--only", "sweep", "--keep-orders", "90days"]);

    // Pruning pauses nine times as long as each page took, which multiplies every delay on a busy machine.
    let has_ended = async || {
        process
            .log_text()
            .contains("old orders stay, because the database rejects")
    };
    tests::eventually_within(Duration::from_mins(5), "the run has ended", has_ended).await;
    assert_eq!(count_rows(&world, "orders").await, 3);
    process.stop().await;
    lock.rollback().await.unwrap();

    for table in ["orders", "order_items", "order_log", "payments", "refunds"] {
        assert_eq!(
            order_ids_in(&world, table).await,
            ["order_3", "order_7", "order_9"],
            "{table}"
        );
    }

    // The SQL function itself rejects a recent cutoff.
    let recent_cutoff = "select overdue_prune('orders', '', now() - interval '1 hour', false, 9)";
    let error = sqlx::query(recent_cutoff).execute(&world.pool).await.unwrap_err();
    assert!(error.to_string().contains("older than a day"));

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_behind_views_keeps_the_shops_rows_and_causes_no_refund() {
    let world = world_with_shop_tables("bigint").await;
    world
        .execute(
            "insert into order_book (is_elsewhere, registered_at) values (false, now() - interval '1 year');
             insert into gateways (name, is_default, default_since) values ('wechat', true, now() - interval '1 year');
             insert into shop.orders (no, cents, state, created_at, pay_until, closed_at)
                 select n, 1999, 'closed', at - interval '1 hour', at at time zone 'UTC', at
                 from (values (1, now() - interval '100 days'), (2, now() - interval '1 day')) as o (n, at);
             insert into shop.items values (1, 'tea', 1)",
        )
        .await;
    add_records(&world, "status = 'closed'").await;
    world.assert_audit_clean().await;
    let shop_rows = "select (select count(*) from shop.orders) + (select count(*) from shop.items)";
    let before = world.query_i64(shop_rows).await;

    let report = prune(&world, &world.database_url, &[]).await;
    assert_eq!(report["rows"]["orders"], json!(null));
    for table in RECORD_TABLES {
        assert_eq!(order_ids_in(&world, table).await, ["2"], "{table}");
    }
    assert_eq!(world.query_i64(shop_rows).await, before);
    world.assert_audit_clean().await;

    // If a worker finds the pruned payment again, it goes to an operator instead of being refunded.
    let old = payment(&"1".parse().unwrap(), -100 * 24 * 60);
    assert_eq!(
        record_payments(&*world.store(), &[old]).await,
        [PaymentOutcome::Disputed]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_yields_to_due_orders_unless_they_wait_for_a_gateway() {
    let world = World::without_broker().await;
    add_old_orders(&world, "select 'order_1'").await;
    let sale = "insert into orders (id, amount_minor, currency, payment_deadline)
                select 'sale_' || n, 1, 'CNY', now() from generate_series(1, 500) n";
    world.execute(sale).await;
    let client = world.client(1, database::Purpose::Settle);
    let mut pruning = start_pruning(&client).await;

    let page = tokio::time::timeout(Duration::from_secs(2), pruning.next_page(|| {})).await;
    assert!(page.is_err(), "pruning must wait while 500 orders are due");

    // An order with a trade does not count, which takes the backlog below the threshold.
    let add_trade = "insert into payments (order_id, gateway) values ('sale_1', 'wechat');
                     update orders set payment_deadline = now() where status = 'pending'";
    world.execute(add_trade).await;

    let page = tokio::time::timeout(Duration::from_secs(50), pruning.next_page(|| {})).await;
    let deleted_rows = page.expect("pruning resumes").unwrap();
    assert_eq!(deleted_rows, Some(5));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_does_not_read_the_pending_orders_for_each_old_one() {
    let world = World::without_broker().await;
    add_old_orders(&world, "select 'old_' || generate_series(1000, 3000)").await;
    world
        .execute(
            "alter table orders set (autovacuum_enabled = false); analyze;
             insert into orders (id, amount_minor, currency, payment_deadline)
                 select 'sale_' || n, 1, 'CNY', now() + '1 day' from generate_series(1, 2000) n",
        )
        .await;
    let client = world.client(1, database::Purpose::Settle);
    let mut pruning = start_pruning(&client).await;

    let reads = tests::read_by(&client, "orders", pruning.next_page(|| {})).await;
    assert!(pruning.report().rows["orders"] > 0 && reads.total() < 1000, "{reads:?}");
    world.close().await;
}

/// Alipay notifies again months after a payment, when the time for refunds ends.
#[tokio::test(flavor = "multi_thread")]
async fn a_pruned_remote_order_is_not_announced_as_paid_again() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    let store = new_remote_store(&world, &shop);
    let old = payment(&id("old"), -100 * 24 * 60);
    shop.add_order("old", -100 * 86_400);
    shop.change("old", |order| order.status = "paid".to_owned());
    shop.record_transaction("old", &old.receipt.transaction_id);
    world
        .execute("insert into order_policy (pruned_before) values (now() - interval '90 days')")
        .await;

    store.sync(&[id("old")], None).await.unwrap();
    assert_eq!(
        record_payments(&*store, &[old]).await,
        [PaymentOutcome::AlreadyRecorded]
    );
    assert_eq!(outbox_events(&world, "order.paid").await.len(), 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retention_that_is_missing_or_mistyped_deletes_nothing() {
    let world = World::without_topology(&[]).await;
    add_old_orders(&world, "select 'order_1'").await;

    for arguments in [
        &["prune"][..],
        &["prune", "--keep-orders", "3m"],
        &["run", "--keep-orders", "90"],
    ] {
        let output = world.run_cli(arguments).await;
        assert_eq!(output.status.code(), Some(EXIT_USAGE));
        assert!(String::from_utf8_lossy(&output.stderr).contains("90days"), "{output:?}");
    }

    let client = world.client(1, database::Purpose::Shop);
    let has_unpruned = async |at_least| {
        ::store::orders::pruning::keeps_settled_orders(&client, at_least)
            .await
            .unwrap()
    };
    assert!(has_unpruned(1).await);
    assert!(!has_unpruned(2).await);

    world
        .execute("insert into order_policy (pruned_at) values (now())")
        .await;
    assert!(!has_unpruned(1).await, "nothing is reported after a recent pruning run");
    world.close().await;
}
