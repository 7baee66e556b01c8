//! The search reads only matching rows, and reports a missing index instead of scanning a large table.

use helpdesk::SearchGap;
use tests::{World, found_orders, read, read_by, search};

use super::search::helpdesk;

const ROWS: &str = "
    set local session_replication_role = replica;
    create temporary table numbers on commit drop as select generate_series(1, 500) as n;

    insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at, transaction_id)
    select n, 'paid', 1, 'CNY', now(), now(), n from numbers;
    insert into payments (order_id, gateway, trade_no, state, transaction_id)
    select n, 'wechat', 'combined:all:' || n, 'paid', n from numbers;
    insert into received_payments (trade_no, gateway, account, transaction_id, order_id, other_ids, outcome)
    select n, 'stripe', 'stripe', n, n, array[n], 'applied' from numbers;
    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, kind)
    select n, n, 'wechat', n, n, 1, 'CNY', 'late', 'refund' from numbers;
    insert into unknown_payments (transaction_id, trade_no, gateway, account, day, paid_at, amount_minor, currency,
                                  is_partly_refunded, candidates)
    select n, n, 'alipay', 'alipay', current_date, now(), 1, 'CNY', false, '{}' from numbers;
    insert into watched_orders (order_id, status, trade_no, transaction_id) select n, 'paid', n, n from numbers;
    insert into watched_trades (order_id, gateway, trade_no, is_seen) select n, 'wechat', n, true from numbers";

const TABLES: &str = "orders, payments, received_payments, refunds, unknown_payments, watched_orders, watched_trades";

#[tokio::test]
async fn only_matching_rows_are_read_with_and_without_statistics() {
    let world = World::without_broker().await;
    world.execute(ROWS).await;
    let helpdesk = helpdesk(&world);

    for preparation in ["select".to_owned(), format!("analyze {TABLES}")] {
        helpdesk.client.execute(&preparation, &[]).await.unwrap();

        for table in TABLES.split(", ") {
            let reads = read_by(&helpdesk.client, table, search(&helpdesk, "250")).await;
            assert!((1..50).contains(&reads.total()), "{preparation}: {table}: {reads:?}");
        }
    }
    world.close().await;
}

#[tokio::test]
async fn many_matches_in_partitioned_tables_are_truncated() {
    let world = World::without_broker().await;
    world.execute(&read("docs/partitioned-tables.sql")).await;
    world.execute(ROWS).await;

    let result = search(&helpdesk(&world), "all").await;
    assert_eq!((result.hits.len(), result.gaps), (50, vec![SearchGap::Truncated]));
    world.close().await;
}

#[tokio::test]
async fn a_large_table_behind_a_view_is_searched_once_it_has_the_advised_index() {
    let world = World::without_broker().await;
    let view = "
        drop table orders cascade;
        create table sales as select n::text as id, ('T' || n)::varchar(64) as receipt from generate_series(1, 10000) n;
        create index on sales (id);
        analyze sales;
        create view orders as
        select id, 'shipped' as status, 1 as amount_minor, 'CNY' as currency, receipt as transaction_id,
               timestamptz 'infinity' as payment_deadline
        from sales";
    world.execute(view).await;
    let helpdesk = helpdesk(&world);

    let result = search(&helpdesk, "T7").await;
    assert!(result.is_empty(), "{result:?}");

    world.execute(result.gaps[0].detail().unwrap()).await;
    assert_eq!(found_orders(&helpdesk, "T7").await, "7 {Transaction}");
    world.close().await;
}
