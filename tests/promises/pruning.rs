//! Orders that were settled long ago are deleted, and nothing else is.

use std::time::Duration;

use ::store::{OrderStore as _, PaymentOutcome};
use serde_json::{Value, json};
use tests::{ShopService, Stock, World};

use crate::event_items::written;
use crate::late_payments::{pay, payment};
use crate::own_tables::world_over;
use crate::remote_orders::{id, store};
use crate::rights::DatabaseRoles;

/// Gives the orders that meet a condition the records of a close and of a refunded payment, as of their deadline.
async fn add_records(world: &World, condition: &str) {
    let orders = format!("from (select id, payment_deadline as at from orders where {condition}) o");
    world
        .execute(&format!(
            "insert into order_log (order_id, from_status, to_status, reason, actor, at) select id, 'pending', 'closed', 'timeout', 'worker', at {orders};
             insert into idempotency_keys select 'key:' || id, id, 'closed', at {orders};
             insert into order_options (order_id, created_at) select id, at {orders};
             insert into payments (order_id, gateway, prepay, state, transaction_id, created_at) select id, 'wechat', 'created', 'paid', id, at {orders};
             insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, created_at, succeeded_at)
                 select 'overdue-' || id, id, 'wechat', id, id, 1999, 'CNY', 'late', 'succeeded', at, at {orders}"
        ))
        .await;
}

/// Inserts orders with these IDs, which were closed 100 days ago.
async fn add_old_orders(world: &World, ids: &str) {
    world
        .execute(&format!(
            "insert into inventory values ('tea', 10);
             insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, closed_at)
                 select id, 'closed', 1999, 'CNY', at, at, at from ({ids}) as ids (id), lateral (select now() - interval '100 days' as at) t;
             insert into order_items select id, 'tea', 1 from orders"
        ))
        .await;
    add_records(world, "true").await;
}

async fn prune(world: &World, url: &str, more: &[&str]) -> Value {
    let mut command = world.command(&[&["prune", "--keep-orders", "90days", "--json"], more].concat());
    let output = command.env("OVERDUE_DATABASE_URL", url).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

async fn ids_in(world: &World, table: &str) -> Vec<String> {
    let column = if table == "orders" { "id" } else { "order_id" };
    let find = format!("select distinct {column} from {table} order by 1");
    sqlx::query_scalar(sqlx::AssertSqlSafe(find))
        .fetch_all(&world.pool)
        .await
        .unwrap()
}

const RECORDS: [&str; 5] = ["order_log", "payments", "refunds", "idempotency_keys", "order_options"];

#[tokio::test(flavor = "multi_thread")]
async fn an_order_stays_while_anything_is_left_to_do() {
    let world = World::new().await;
    let stay = [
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
    let go = ["cancelled", "closed", "deleted", "dropped", "paid", "paid-in-cash"];
    add_old_orders(
        &world,
        &format!("select unnest('{{{},{}}}'::text[])", stay.join(","), go.join(",")),
    )
    .await;
    world
        .execute(
            "set session_replication_role = replica;
             update orders set status = 'cancelled', closed_at = null where id like 'cancelled%';
             update order_log set at = now() where order_id = 'cancelled-lately';
             update orders set status = 'paid', paid_at = closed_at, closed_at = null where id in ('paid', 'paid-in-cash', 'far-deadline');
             update orders set payment_deadline = now() + '1 day' where id = 'far-deadline';
             update orders set status = 'pending', closed_at = null where id = 'pending';
             update orders set closed_at = now() - interval '89 days' where id = 'young';
             update payments set state = 'open', transaction_id = null where order_id in ('open-trade', 'paid-in-cash');
             update payments set gateway = 'none' where order_id = 'paid-in-cash';
             update refunds set state = 'needs_person', succeeded_at = null where order_id = 'open-refund';
             update refunds set succeeded_at = now() where order_id = 'refunded-lately';
             insert into missing_stock values ('missing-stock', 'tea', 1);
             insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at, state, changed_at) values
                 ('refused', '{other,parked}', '', '', 'a', now(), now(), 'held', null),
                 ('refused', '{dropped}', '', '', 'b', now(), now(), 'dropped', now());
             reset session_replication_role;
             delete from orders where id = 'deleted'",
        )
        .await;
    let (before, roles) = (world.table_digests().await, DatabaseRoles::create(&world).await);
    let counted = prune(&world, &roles.url("operator"), &["--dry-run"]).await;
    let rows = json!({ "orders": 5, "order_log": 6, "payments": 6, "refunds": 6, "idempotency_keys": 6, "order_options": 5,
            "received_payments": 0 });
    assert_eq!((&counted["rows"], world.table_digests().await), (&rows, before));
    assert_eq!(prune(&world, &roles.url("operator"), &[]).await["rows"], rows);
    for table in RECORDS.into_iter().chain(["orders", "order_items"]) {
        assert_eq!(ids_in(&world, table).await, stay, "{table}");
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_empties_every_partition_around_orders_that_others_hold_or_refer_to() {
    let world = World::new().await;
    world.execute(include_str!("../../docs/partitioned-tables.sql")).await;
    add_old_orders(&world, "select 'order_' || generate_series(1, 700)").await;
    world.execute("create table invoices (order_id text collate \"C\" references orders); insert into invoices values ('order_7')").await;
    world
        .execute(
            "create function keep() returns trigger language plpgsql as $$ begin raise exception using errcode = 'XX999'; end $$;
             create trigger keep before delete on orders for each row when (old.id = 'order_9') execute function keep()",
        )
        .await;
    let roles = DatabaseRoles::create(&world).await;
    let held = world.lock_order(&"order_3".parse().unwrap()).await;
    let process = roles.start("worker", &["run", "--only", "sweep", "--keep-orders", "90days"]);
    // The run rests nine times as long as each page took, which multiplies every delay of a busy machine.
    let has_ended = async || {
        process
            .log_text()
            .contains("old orders stay, because the database refuses")
    };
    tests::eventually_within(Duration::from_mins(5), "the run has ended", has_ended).await;
    assert_eq!(world.query_i64("select count(*) from orders").await, 3);
    process.stop().await;
    held.rollback().await.unwrap();
    for table in ["orders", "order_items", "order_log", "payments", "refunds"] {
        assert_eq!(
            ids_in(&world, table).await,
            ["order_3", "order_7", "order_9"],
            "{table}"
        );
    }
    let young = "select overdue_prune('orders', '', now() - interval '1 hour', false, 9)";
    assert!(
        sqlx::query(young)
            .execute(&world.pool)
            .await
            .unwrap_err()
            .to_string()
            .contains("older than a day")
    );
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn behind_views_only_overdues_records_go_and_no_old_payment_is_refunded_for_that() {
    let world = world_over("bigint").await;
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
    let shop = "select (select count(*) from shop.orders) + (select count(*) from shop.items)";
    let before = world.query_i64(shop).await;
    assert_eq!(
        prune(&world, &world.database_url, &[]).await["rows"]["orders"],
        json!(null)
    );
    for table in RECORDS {
        assert_eq!(ids_in(&world, table).await, ["2"], "{table}");
    }
    assert_eq!(world.query_i64(shop).await, before);
    world.assert_audit_clean().await;
    // A new message makes a worker find a payment of that time.
    let old = payment(&"1".parse().unwrap(), -100 * 24 * 60);
    assert_eq!(pay(&*world.store(), &[old]).await, [PaymentOutcome::Disputed]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closes_go_first_but_orders_that_wait_for_a_gateway_do_not() {
    let world = World::without_broker().await;
    add_old_orders(&world, "select 'order_1'").await;
    let sale = "insert into orders (id, amount_minor, currency, payment_deadline) select 'sale_' || n, 1, 'CNY', now() from generate_series(1, 500) n";
    world.execute(sale).await;
    let client = world.client(1, database::Purpose::Settle);
    let mut pruning = ::store::Pruning::begin(&client, Duration::from_hours(24), false)
        .await
        .unwrap();
    assert!(
        tokio::time::timeout(Duration::from_secs(2), pruning.next_page())
            .await
            .is_err(),
        "it has not waited"
    );
    world.execute("insert into payments (order_id, gateway) values ('sale_1', 'wechat'); update orders set payment_deadline = now() where status = 'pending'").await;
    let page = tokio::time::timeout(Duration::from_secs(50), pruning.next_page()).await;
    assert_eq!(page.expect("it waits still").unwrap(), Some(5));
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
    let mut pruning = ::store::Pruning::begin(&client, Duration::from_hours(24), false)
        .await
        .unwrap();
    let (rows, entries) = tests::read_by(&client, "orders", pruning.next_page()).await;
    assert!(
        pruning.report().rows["orders"] > 0 && rows + entries < 1000,
        "{rows} rows and {entries} entries"
    );
    world.close().await;
}

/// Alipay notifies again months after a payment, when the time for refunds ends.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_a_shop_whose_records_are_deleted_is_not_announced_as_paid_again() {
    let (world, shop) = (World::new().await, ShopService::default());
    let (store, old) = (store(&world, &shop), payment(&id("old"), -100 * 24 * 60));
    shop.add_order("old", -100 * 86_400);
    shop.change("old", |order| order.status = "paid".to_owned());
    shop.record_transaction("old", &old.receipt.transaction_id);
    world
        .execute("insert into order_policy (pruned_before) values (now() - interval '90 days')")
        .await;
    store.load(&[id("old")], None).await.unwrap();
    assert_eq!(pay(&*store, &[old]).await, [PaymentOutcome::AlreadyRecorded]);
    assert_eq!(written(&world, "order.paid").await.len(), 0);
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
        assert_eq!(output.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&output.stderr).contains("90days"), "{output:?}");
    }
    let client = world.client(1, database::Purpose::Shop);
    let keeps = async |count| ::store::keeps_settled_orders(&client, count).await.unwrap();
    assert_eq!((keeps(1).await, keeps(2).await), (true, false));
    world
        .execute("insert into order_policy (pruned_at) values (now())")
        .await;
    assert!(!keeps(1).await, "a sweep deletes them");
    world.close().await;
}
