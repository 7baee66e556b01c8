//! Orders in a shop's tables get reminders, and cannot be revived.

use tests::{World, eventually};

use crate::shop::{NOW, Shop};
use crate::watch::add_order;

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_order_gets_its_reminder_and_one_that_the_shop_has_marked_as_paid_does_not() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    shop.edit(&[("# unqueried_gateways", "unqueried_gateways")]);
    for id in [201, 202] {
        add_order(&shop, id, 115.0).await;
    }
    let process = shop.run(&world, &[("OVERDUE_ONLY", "sweep")]);
    let known = "select count(*) from orders where id in ('201', '202')";
    eventually("the orders are found", async || world.number(known).await == 2).await;
    process.stop().await;
    shop.execute(&format!(
        "update oms_order set status = 1, payment_time = {NOW} where id = 202"
    ))
    .await;
    let process = shop.run(&world, &[("OVERDUE_ONLY", "worker"), ("OVERDUE_REMIND_BEFORE", "10m")]);
    let done = "select count(*) from reminders where order_id in ('201', '202') and next_attempt_at is null";
    eventually("both reminders are done", async || world.number(done).await == 2).await;
    process.stop().await;
    let events = "select order_id, data ->> 'amount_minor', data ->> 'items' from outbox where event = 'order.expiring' and order_id > '200'";
    let events: Vec<(String, String, Option<String>)> = sqlx::query_as(events).fetch_all(&world.pool).await.unwrap();
    assert_eq!(events, [("201".to_owned(), "100".to_owned(), None)]);

    let mut refused = shop.run(&world, &[("OVERDUE_LATE_PAYMENTS", "accept")]);
    assert_eq!(refused.ended().await.code(), Some(2));
    refused.says("cannot be accepted for orders of a shop file").await;
    assert_eq!(world.overdue(&["late-payments", "accept"]).await.status.code(), Some(2));
    world.close().await;
}
