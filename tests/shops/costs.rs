//! The work for an order does not grow with the number of other orders or customers.

use database::Purpose;
use order::{Deadline, Money, OrderStatus, Prepay};
use store::{Actor, ItemReply, RemoteOrder, RemotePayment, ShopSearch};
use tests::{World, read_by};
use time::OffsetDateTime;

use crate::shop::{NOW, Shop, id, load, reply_of};

#[tokio::test(flavor = "multi_thread")]
async fn recording_a_new_order_does_not_read_those_that_wait() {
    let world = World::new().await;
    let order = |number: u32| RemoteOrder {
        id: id(&number.to_string()),
        status: OrderStatus::Pending,
        deadline: Deadline::at(OffsetDateTime::now_utc() + time::Duration::HOUR),
        amount: Money {
            minor: 1,
            currency: "CNY".to_owned(),
        },
        created_at: None,
        payments: vec![RemotePayment {
            gateway: "wechat".to_owned(),
            trade_no: None,
            prepay: Prepay::Attempted,
            begun_at: None,
        }],
    };
    // The plans are made while the tables are empty, as at the first start.
    let client = world.client(1, Purpose::Settle);
    let search = ShopSearch::new(client.clone());
    search
        .record(&(0..1000).map(order).collect::<Vec<_>>(), None)
        .await
        .unwrap();
    let mut reads = Vec::new();
    for (number, table) in (1000..).zip(["orders", "payments"]) {
        let record = async { search.record(&[order(number)], None).await.unwrap() };
        let (rows, entries) = read_by(&client, table, record).await;
        reads.push((table, rows + entries));
    }
    assert!(reads.iter().all(|(_, rows)| *rows < 100), "{reads:?}");
    assert_eq!(
        world
            .number("select count(distinct order_id) from outbox where event is null")
            .await,
        1002
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_a_coupon_of_mall_does_not_read_those_of_other_members() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let entries_read_for = async |order: &str| {
        let store = shop.store(&world);
        let requests = load(&*store, &[order]).await;
        let before = shop.status("Handler_read_next").await;
        let reply = store.settle(&requests, &Actor::on_timeout("test"), None).await.unwrap();
        assert!(matches!(reply_of(&reply, order), ItemReply::Done(_)), "{reply:?}");
        shop.status("Handler_read_next").await - before
    };

    // MySQL also counts the reads of table definitions, and more of them at first. Order 104 has no coupon.
    entries_read_for("104").await;
    shop.execute("update oms_order set status = 0 where id = 104").await;
    let baseline = entries_read_for("104").await;

    // 4,000 members have ten coupons each, of 100 kinds.
    shop.execute(
        "insert into sms_coupon_history (coupon_id, member_id, use_status)
             with recursive numbers (n) as (select 0 union all select n + 1 from numbers where n < 199)
             select b.n % 100, (200 * a.n + b.n) % 4000, 0 from numbers a, numbers b order by a.n, b.n;
         analyze table sms_coupon_history",
    )
    .await;

    let entries = entries_read_for("101").await.saturating_sub(baseline);
    assert!(entries < 200, "{entries} entries of indexes were read");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_between_ids_do_not_enlarge_the_queries_and_late_rows_are_found_in_them() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let database = shop.database();
    let mut search = database.new_orders(None).await.unwrap();
    let insert = async |ids: Vec<u64>| {
        let rows: Vec<String> = ids.iter().map(|id| format!("({id}, 1, {NOW}, 1, 0)")).collect();
        shop.execute(&format!(
            "insert into oms_order (id, member_id, create_time, pay_amount, status) values {}",
            rows.join(",")
        ))
        .await;
    };
    insert((1..=900).map(|order| order << 32).collect()).await;
    assert_eq!(search.poll().await.unwrap().waiting.len(), 900);

    let late = (500 << 32) + 7;
    insert(vec![late]).await;
    let before = shop.status("Bytes_received").await;
    let mut found = Vec::new();
    for _ in 0..10 {
        found.extend(search.poll().await.unwrap().waiting.into_iter().map(|order| order.id));
    }

    assert_eq!(found, [id(&late.to_string())]);
    let bytes = shop.status("Bytes_received").await - before;
    assert!(bytes < 20_000, "ten polls sent {bytes} bytes");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn polls_by_a_numeric_time_share_their_prepared_statements() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute("truncate oms_order; alter table oms_order modify id bigint, modify create_time bigint")
        .await;
    let database = shop.database();
    let mut search = database.new_orders(Some("2026-01-01T00:00:00Z")).await.unwrap();

    for order in 1..=40 {
        let row = format!("{order}, 1, unix_timestamp() - 3000 + 60 * {order}, 1, 0");
        shop.execute(&format!(
            "insert into oms_order (id, member_id, create_time, pay_amount, status) values ({row})"
        ))
        .await;
        let found = search.poll().await.unwrap().waiting;
        assert!(
            found.iter().any(|found| found.id == id(&order.to_string())),
            "{found:?}"
        );
    }

    assert!(shop.status("Prepared_stmt_count").await < 20);
    world.close().await;
}
