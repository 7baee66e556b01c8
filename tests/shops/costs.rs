//! The work for an order does not grow with the number of other orders or customers.

use database::Purpose;
use order::{Deadline, Money, OrderStatus, Prepay};
use store::{Actor, ItemReply, RemoteOrder, RemotePayment, ShopSearch};
use tests::{World, read_by};
use time::OffsetDateTime;

use crate::shop::{Shop, id, load, reply_of};

#[tokio::test(flavor = "multi_thread")]
async fn recording_a_new_order_does_not_read_those_that_wait() {
    let world = World::new().await;
    let order = |number: u32| RemoteOrder {
        id: id(&number.to_string()),
        status: OrderStatus::Pending,
        deadline: Deadline::at(OffsetDateTime::now_utc() + time::Duration::HOUR),
        amount: Money { minor: 1, currency: "CNY".to_owned() },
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
    search.record(&(0..1000).map(order).collect::<Vec<_>>(), None).await.unwrap();
    let mut reads = Vec::new();
    for (number, table) in (1000..).zip(["orders", "payments"]) {
        let record = async { search.record(&[order(number)], None).await.unwrap() };
        let (rows, entries) = read_by(&client, table, record).await;
        reads.push((table, rows + entries));
    }
    assert!(reads.iter().all(|(_, rows)| *rows < 100), "{reads:?}");
    assert_eq!(world.number("select count(distinct order_id) from outbox where event is null").await, 1002);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_a_coupon_of_mall_does_not_read_those_of_other_members() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    // 4,000 members have ten coupons each, of 100 kinds.
    shop.execute(
        "insert into sms_coupon_history (coupon_id, member_id, use_status)
             with recursive numbers (n) as (select 0 union all select n + 1 from numbers where n < 199)
             select b.n % 100, (200 * a.n + b.n) % 4000, 0 from numbers a, numbers b order by a.n, b.n;
         analyze table sms_coupon_history",
    )
    .await;
    let store = shop.store(&world);
    let requests = load(&*store, &["101"]).await;
    let before = shop.status("Handler_read_next").await;
    let reply = store.settle(&requests, &Actor::on_timeout("test"), None).await.unwrap();
    assert!(matches!(reply_of(&reply, "101"), ItemReply::Done(_)), "{reply:?}");
    let entries = shop.status("Handler_read_next").await - before;
    assert!(entries < 200, "{entries} entries of indexes were read");
    world.close().await;
}
