//! Reconciliations list the orders of tables, views and services, with the privileges of the sweep or an operator.

use std::sync::Arc;

use database::Purpose;
use gateway_statements::Period;
use reconcile::{OrderSource as _, ServiceOrders, StoredOrders};
use tests::order_sources::{current, listed, recent_and_older};
use tests::{DatabaseRoles, ShopService, World};
use time::{Duration, OffsetDateTime};

use crate::remote_orders::{environment, settings};

const DEFAULT_GATEWAY: &str =
    "insert into gateways (name, trade_nos, is_default, default_since) values ('wechat', '^[a-z]+$', true, now())";

const ORDERS: &str = "
    set local session_replication_role = replica;
    insert into orders (id, amount_minor, currency, created_at, payment_deadline)
    select unnest('{a, b, c, d, e-1}'::text[]), 100, 'CNY', now() - interval '1 minute', now() + interval '1 hour';
    update orders set status = 'paid', paid_at = now(), transaction_id = 'T' where id = 'a';
    insert into payments (order_id, gateway, trade_no)
    values ('b', 'alipay', 'J'), ('c', 'alipay@old', 'J'), ('d', 'none', 'd')";

const LINES: [&str; 5] = [
    "a Paid wechat:a with T",
    "b Unpaid alipay:J",
    "c Unpaid alipay:J",
    "d Unpaid (none:d)",
    "e-1 Unpaid",
];

#[tokio::test(flavor = "multi_thread")]
async fn restricted_roles_list_stored_orders_and_learn_of_pruning() {
    let world = World::without_broker().await;
    let prune = "insert into order_policy (pruned_before) values (now() - interval '5 days')";
    world.execute(&[DEFAULT_GATEWAY, ORDERS, prune].join(";")).await;
    let roles = DatabaseRoles::create(&world).await;

    for role in ["worker", "operator"] {
        let source = StoredOrders::new(&roles.client(role, Purpose::Settle));
        let [recent, older] = recent_and_older();
        assert_eq!(listed(&source, recent).await, LINES);
        assert_eq!(listed(&source, older).await, [""; 0]);
        assert_eq!(current(&source, &["b", "unknown"]).await, LINES[1..3]);

        let payable = source.current(&["a".to_owned()]).await.unwrap()[0].payable.unwrap();
        assert_eq!(payable.until - payable.since, Duration::MINUTE);

        for (days, omissions) in [(4, 0), (6, 1)] {
            let until = OffsetDateTime::now_utc();
            let since = until - Duration::days(days);
            assert_eq!(
                source.omissions(Period { since, until }).await.unwrap().len(),
                omissions
            );
        }
    }

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_view_may_have_other_types_statuses_and_missing_values() {
    let world = World::without_broker().await;
    let view = r#"
        drop table orders cascade;
        create table sales (
            id varchar(20) collate "POSIX" primary key, status char(9), amount_minor integer, created_at timestamptz,
            paid_at timestamptz, payment_deadline timestamptz default 'infinity', currency char(3) default 'CNY',
            transaction_id varchar(20)) partition by hash (id);
        create table sales_0 partition of sales for values with (modulus 2, remainder 0);
        create table sales_1 partition of sales for values with (modulus 2, remainder 1);
        create view orders as select * from sales;
        insert into sales select n, 'closed', 1, now() - interval '9 days' from generate_series(1, 2100) n;
        insert into sales values ('a', 'shipped', 1, now(), now()), ('b', 'draft', 1, null, null),
            ('c', 'pending', 1, '-infinity', null), ('d', 'pending', null, now(), null)"#;
    world.execute(view).await;

    let source = StoredOrders::new(&world.client(1, Purpose::Settle));
    let [recent, older] = recent_and_older();
    assert_eq!(
        listed(&source, recent).await,
        ["a Paid", "b Unclassified", "c Unpaid", "d unreadable"]
    );
    assert_eq!(listed(&source, older).await.len(), 2102, "two orders are undated");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_corrects_outdated_copies_and_supplies_the_orders_of_a_dry_run() {
    let world = World::without_broker().await;
    let watched = "insert into watched_orders (order_id) values ('a'), ('deleted'), ('watched')";
    world.execute(&[DEFAULT_GATEWAY, ORDERS, watched].join(";")).await;

    let shop = ShopService::default();
    shop.add_order("watched", 60);
    shop.add_order("a", 60);
    shop.change("a", |order| order.status = "cancelled".to_owned());
    let service = shop_orders::ShopService::new(&settings(), environment(&shop)).unwrap();
    let source = ServiceOrders::new(Arc::new(service), &world.client(1, Purpose::Replica));

    assert_eq!(current(&source, &["a", "deleted"]).await, ["a Cancelled wechat:a"]);

    let lines = listed(&source, recent_and_older()[0]).await;
    assert_eq!(lines[..5], LINES);
    assert_eq!(lines[5..], ["watched Unpaid wechat:watched"]);
    world.close().await;
}
