//! Lists of a shop file's orders for reconciliations.

use std::path::Path;
use std::sync::Arc;

use connector::Connector;
use database::Purpose;
use reconcile::ShopOrders;
use shop_file::ShopFile;
use tests::order_sources::{current, listed, recent_and_older};

use crate::shop::{Shop, close};

const ORDERS: &str = r#"url = "postgres://localhost/shop"
[orders]
table = "Shop.sales"
id = "id"
waiting = "state = 'new'"
paid = "state like '%paid%'"
cancelled = "state like '%void%'"
created = "at -- comment"
minutes = 30
amount_minor = "amount::integer"
currency = "CNY"
paid_with = "number"
unqueried_gateways = ["wallet"]
trades = """
select id as order_id, gateway, number as trade_no from sales
where number in (select number from sales where id in (:orders))"""
"#;

/// Opens a shop whose file has only `[orders]`, with the values `(id, state, number)`.
async fn open(rows: &str) -> Shop {
    let shop = Shop::open().await;
    shop.write_file(ORDERS);
    shop.execute(&format!(
        "create table sales (id bigint primary key, state text, number text, gateway text default 'wechat',
             amount text default '100', at timestamptz default now());
         insert into sales {rows}"
    ))
    .await;
    shop
}

fn reader(shop: &Shop) -> Arc<dyn Connector> {
    let file = ShopFile::read_orders_only(Path::new(shop.file_path()), None).unwrap();
    connector_postgres::connector(file, shop.parsed_url(), None)
}

#[tokio::test]
async fn a_read_only_user_lists_all_states_despite_bad_rows() {
    let mut shop = open(
        "values (1, 'new', 'J'), (2, 'draft', 'J'), (3, 'paid', 'W'), (4, 'paid void', null), (5, 'void', 'N'),
             (6, 'paid', null), (7, 'paid', null), (8, 'draft', null), (9, 'void', null), (10, 'void', null);
         update sales set gateway = case id when 3 then 'wallet' else 'none' end where id in (3, 5);
         update sales set amount = case id when 6 then 'much' end where id in (6, 7, 8);
         update sales set at = case id when 9 then now() - interval '3 days' end where id in (9, 10)",
    )
    .await;
    shop.use_new_user().await;
    let user = shop.user();
    shop.execute(&format!(
        r#"grant usage on schema "Shop" to {user}; grant select on sales to {user};
           alter role {user} set default_transaction_read_only = on"#
    ))
    .await;

    let source = ShopOrders::new(reader(&shop));
    let [recent, older] = recent_and_older();
    let expected = [
        "1 Unpaid wechat:J",
        "2 Unclassified wechat:J",
        "3 Paid (wallet:W) with W",
        "4 Cancelled",
        "5 Cancelled (none:N)",
        "6 unreadable",
        "7 unreadable",
    ];
    assert_eq!(listed(&source, recent).await, expected);
    assert_eq!(listed(&source, older).await, ["10 Cancelled", "9 Cancelled"]);
    assert_eq!(current(&source, &["1", "6", "99", "x"]).await, expected[..2]);
    shop.finish().await;
}

#[tokio::test]
async fn pages_contain_each_order_once_for_any_type_of_id() {
    let shop = open(
        "(id, state, at)
         select n, 'void', case when n <= 4500 or n > 24990 then now() end from generate_series(1, 25000) n",
    )
    .await;
    shop.write_file(ORDERS.split_once("paid_with").unwrap().0);

    for id_type in ["bigint", "text", "uuid using md5(id)::uuid"] {
        shop.execute(&format!("alter table sales alter id type {id_type}; analyze sales"))
            .await;
        let select = "select id || ' Cancelled' from sales where at is not null";
        let mut expected = shop.query_strings(select).await;
        expected.sort();

        let lines = listed(&ShopOrders::new(reader(&shop)), recent_and_older()[0]).await;
        assert!(lines == expected, "{id_type}: {} orders", lines.len());
    }
    shop.finish().await;
}

#[tokio::test]
async fn an_id_with_several_rows_is_unreadable_wherever_a_query_ends() {
    let shop = open("(id, state, number) select n, 'paid', 'T' || n from generate_series(1, 2100) n").await;
    shop.execute("alter table sales drop constraint sales_pkey; create index on sales (number)")
        .await;

    // A query returns 2048 rows. The first repetition is just beyond them, and the others fill a whole query.
    for repetitions in [1, 2048] {
        shop.execute(&format!(
            "insert into sales (id, state) select 2048, 'void' from generate_series(1, {repetitions})"
        ))
        .await;
        let select =
            "select case id when 2048 then '2048 unreadable' else format('%s Paid wechat:T%1$s with T%1$s', id) end
                      from sales where number is not null";
        let mut expected = shop.query_strings(select).await;
        expected.sort();

        let lines = listed(&ShopOrders::new(reader(&shop)), recent_and_older()[0]).await;
        assert!(lines == expected, "{repetitions} repetitions: {} lines", lines.len());
    }
    shop.finish().await;
}

#[tokio::test]
async fn a_file_that_is_loaded_for_reading_needs_no_close_and_never_closes() {
    let shop = open("values (1, 'new'), (2, 'void')").await;
    let orders = ORDERS.replace("cancelled =", "# cancelled =");

    for (section, is_complete, state) in [
        ("", false, "2 Unclassified"),
        ("[close]\nset = '…'", false, "2 Unclassified"),
        ("[close]\nset = \"state = 'void'\"", true, "2 Cancelled"),
    ] {
        shop.write_file(&format!("{orders}{section}"));
        assert_eq!(ShopFile::read(Path::new(shop.file_path()), None).is_ok(), is_complete);

        assert!(close(&*reader(&shop), &["1"]).await.is_err(), "{section}");
        let source = ShopOrders::new(reader(&shop));
        assert_eq!(current(&source, &["1", "2"]).await, ["1 Unpaid", state]);
    }
    shop.finish().await;
}

#[tokio::test]
async fn overwritten_numbers_are_added_unless_the_id_was_reused() {
    let shop = open("values (1, 'void', 'A2'), (2, 'new', 'B2'), (3, 'new', 'C2'), (4, 'new', null)").await;
    let records = r#"
        insert into orders (id, amount_minor, currency, created_at, payment_deadline)
        select id, 100, 'CNY', at - (id = 2)::integer * interval '9 days', at + interval '1 hour'
        from "Shop".sales where id <> 3;
        set local session_replication_role = replica;
        insert into payments (order_id, gateway, trade_no)
        values (1, 'none', 1), (1, 'wechat', 'A1'), (1, 'wechat@old', 'A1'), (2, 'wechat', 'B1'), (4, 'wechat', 'A1');
        insert into received_payments (order_id, trade_no, gateway, account, transaction_id)
        values (1, 'A0', 'wechat', 'wechat', 'T1'), (1, '1', 'wechat', 'wechat', 'of another till');
        insert into watched_orders (order_id, known_trades, seen_at)
        values (2, '{wechat B0}', now() - interval '9 days'), (3, '{wechat C1}', now());
        insert into watched_trades (order_id, gateway, trade_no, is_seen) values (3, 'wechat', 'C0', true)"#;
    shop.world.execute(records).await;

    let source = ShopOrders::new(reader(&shop)).with_records(&shop.world.client(1, Purpose::Settle));
    let expected = [
        "1 Cancelled wechat:A0 wechat:A1 wechat:A2",
        "2 Unpaid wechat:B2",
        "3 Unpaid wechat:C0 wechat:C1 wechat:C2",
        "4 Unpaid wechat:A1",
    ];
    assert_eq!(listed(&source, recent_and_older()[0]).await, expected);
    assert_eq!(current(&source, &["4"]).await, [expected[0], expected[3]]);
    shop.finish().await;
}
