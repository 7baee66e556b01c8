//! The work for an order does not grow with the number of other orders or customers.

use database::Purpose;
use order::{Deadline, Money};
use shop_types::{PaymentAttempt, ShopOrder, Trade};
use sqlx::Row as _;
use store::orders::remote::ShopSearch;
use tests::{WatchReport, World, eventually, read_by};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::shop::{NOW, Shop};
use crate::support::mall;
use crate::support::orders::{assert_done, id, load_for_close, settle};
use crate::support::process::wait_for_rows;

fn pending_order(number: u32) -> ShopOrder {
    let deadline = Deadline::at(OffsetDateTime::now_utc() + time::Duration::HOUR);
    let amount = Money {
        minor: 1,
        currency: "CNY".to_owned(),
    };
    let trade = Trade {
        gateway: "wechat".to_owned(),
        trade_no: number.to_string(),
    };

    ShopOrder {
        attempts: vec![PaymentAttempt::of(trade)],
        ..ShopOrder::pending(id(&number.to_string()), deadline, amount)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recording_a_new_order_does_not_read_other_pending_orders() {
    let world = World::new().await;
    // PostgreSQL plans the statements while the tables are empty, as at the first start.
    let client = world.client(1, Purpose::Settle);
    let search = ShopSearch::new(client.clone());
    let existing_orders: Vec<_> = (0..1000).map(pending_order).collect();
    search.record(&existing_orders, None).await.unwrap();

    for (number, table) in [(1000, "orders"), (1001, "payments")] {
        let record = async { search.record(&[pending_order(number)], None).await.unwrap() };
        let reads = read_by(&client, table, record).await;
        assert!(reads.total() < 100, "{table}: {reads:?}");
    }

    let armed_orders = "select count(distinct order_id) from outbox where event is null";
    assert_eq!(world.query_i64(armed_orders).await, 1002);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_a_coupon_of_mall_does_not_read_those_of_other_members() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let index_reads_to_close = async |order: &str| {
        let store = shop.store(&world);
        let requests = load_for_close(&*store, &[order]).await;

        let before = shop.server_counter("Handler_read_next").await;
        let reply = settle(&*store, &requests).await;
        assert_done(&reply, order);
        shop.server_counter("Handler_read_next").await - before
    };

    // MySQL also counts the reads of table definitions, and more of them at first. Order 104 has no coupon.
    index_reads_to_close("104").await;
    shop.execute("update oms_order set status = 0 where id = 104").await;
    let baseline = index_reads_to_close("104").await;

    // 4,000 members have ten coupons each, of 100 kinds.
    shop.execute(
        "insert into sms_coupon_history (coupon_id, member_id, use_status)
             with recursive numbers (n) as (select 0 union all select n + 1 from numbers where n < 199)
             select b.n % 100, (200 * a.n + b.n) % 4000, 0 from numbers a, numbers b order by a.n, b.n;
         analyze table sms_coupon_history",
    )
    .await;

    let entries = index_reads_to_close("101").await.saturating_sub(baseline);
    assert!(entries < 200, "{entries} index entries were read");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_is_current_without_reading_the_table_of_orders() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    let add_completed = async |first_id: u32, hundreds: u32| {
        let insert = format!(
            "insert into oms_order (id, member_id, create_time, pay_amount, status)
                 with recursive numbers (n) as (select 0 union all select n + 1 from numbers where n < 399)
                 select {first_id} + 100 * a.n + b.n, 1, '2026-01-05 10:00:00', 1, 3 from numbers a, numbers b
                 where a.n < {hundreds} and b.n < 100;
             analyze table oms_order"
        );
        shop.execute(&insert).await;
    };
    let rows_read = async || {
        let mut rows = 0;
        for counter in ["Handler_read_next", "Handler_read_prev", "Handler_read_rnd_next"] {
            rows += shop.server_counter(counter).await;
        }
        rows
    };

    add_completed(1000, 400).await;
    let process = shop.start_overdue(&world, &[("OVERDUE_WATCH", "true")]);
    wait_for_rows(&world, 1, "watch_mode where listed_at is not null").await;
    process.stop().await;

    // One of three watched orders ends. The search has not seen a new order, which is not among the newest rows either.
    shop.execute("update oms_order set status = 4 where id = 101").await;
    mall::add_order(&shop, 50_000, 130.0).await;
    add_completed(50_001, 6).await;

    let before = rows_read().await;
    let report = WatchReport::of(shop.command(&world, &["watch"])).await;
    let rows = rows_read().await - before;

    let pending = &report.0["pending"];
    assert_eq!([&pending["in_shop"], &pending["seen"], &pending["missed"]], [3, 2, 1]);
    assert!(report.0["stock"]["changes"][0].is_object(), "{report:#?}");
    assert!(rows < 30_000, "{rows} rows were read");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_between_ids_do_not_enlarge_the_queries_and_late_rows_are_found_in_them() {
    const ID_GAP: u64 = 1 << 32;

    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let connector = shop.connector();
    let mut search = connector.new_orders(None).await.unwrap();
    let insert = async |ids: Vec<u64>| {
        let rows: Vec<String> = ids.iter().map(|id| format!("({id}, 1, {NOW}, 1, 0)")).collect();
        let insert = format!(
            "insert into oms_order (id, member_id, create_time, pay_amount, status) values {}",
            rows.join(",")
        );
        shop.execute(&insert).await;
    };

    insert((1..=900).map(|order| order * ID_GAP).collect()).await;
    assert_eq!(search.poll().await.unwrap().waiting.len(), 900);

    let late = 500 * ID_GAP + 7;
    insert(vec![late]).await;
    let before = shop.server_counter("Bytes_received").await;
    let mut found = Vec::new();
    for _ in 0..10 {
        found.extend(search.poll().await.unwrap().waiting.into_iter().map(|order| order.id));
    }

    assert_eq!(found, [id(&late.to_string())]);
    let bytes = shop.server_counter("Bytes_received").await - before;
    assert!(bytes < 20_000, "ten polls sent {bytes} bytes");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn polls_by_a_numeric_time_share_their_prepared_statements() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute("truncate oms_order; alter table oms_order modify id bigint, modify create_time bigint")
        .await;
    let connector = shop.connector();
    let position = (OffsetDateTime::now_utc() - time::Duration::HOUR)
        .format(&Rfc3339)
        .unwrap();
    let mut search = connector.new_orders(Some(&position)).await.unwrap();

    for order in 1..=40 {
        // Each order is a minute newer than the last, so each poll starts from a different time.
        let row = format!("{order}, 1, unix_timestamp() - 3000 + 60 * {order}, 1, 0");
        let insert = format!("insert into oms_order (id, member_id, create_time, pay_amount, status) values ({row})");
        shop.execute(&insert).await;

        let found = search.poll().await.unwrap().waiting;
        assert!(
            found.iter().any(|found| found.id == id(&order.to_string())),
            "{found:?}"
        );
    }

    assert!(shop.server_counter("Prepared_stmt_count").await < 20);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_poll_takes_three_statements_and_no_ping() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let mut search = shop.connector().new_orders(None).await.unwrap();

    let mut connection = shop.connect("mall").await;
    let mut statements = async || -> u64 {
        let show = "show global status where variable_name in ('Questions', 'Com_admin_commands', 'Com_stmt_prepare')";
        let rows = sqlx::raw_sql(show).fetch_all(&mut connection).await.unwrap();
        rows.iter()
            .map(|row| row.get_unchecked::<String, _>(1).parse::<u64>().unwrap())
            .sum()
    };

    // Some polls also read the clock or the indexes. The count includes one `show`.
    eventually("a poll sends begin, one query and commit", async || {
        let before = statements().await;
        search.poll().await.unwrap();
        statements().await - before == 3 + 1
    })
    .await;
    world.close().await;
}
