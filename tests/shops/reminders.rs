//! Orders in a shop's tables get reminders, and cannot be revived.

use sqlx::Row as _;
use tests::{World, eventually};

use crate::shop::{NOW, Shop};
use crate::support::mall;

#[tokio::test(flavor = "multi_thread")]
async fn only_unpaid_orders_get_reminders_and_late_payments_cannot_be_accepted() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    shop.edit_file(&[("# unqueried_gateways", "unqueried_gateways")]);

    assert_only_the_unpaid_order_is_reminded(&world, &shop).await;
    assert_late_payments_cannot_be_accepted(&world, &shop).await;
    world.close().await;
}

async fn assert_only_the_unpaid_order_is_reminded(world: &World, shop: &Shop) {
    // Overdue finds two pending orders that are due in five minutes.
    for id in [201, 202] {
        mall::add_order(shop, id, 115.0).await;
    }
    let process = shop.start_overdue(world, &[("OVERDUE_ONLY", "sweep")]);
    let known = "select count(*) from orders where id in ('201', '202')";
    eventually("the orders are found", async || world.query_i64(known).await == 2).await;
    process.stop().await;

    // Order 202 is paid before the reminders are sent.
    let update = format!("update oms_order set status = 1, payment_time = {NOW} where id = 202");
    shop.execute(&update).await;
    let process = shop.start_overdue(world, &[("OVERDUE_ONLY", "worker"), ("OVERDUE_REMIND_BEFORE", "10m")]);
    let done = "select count(*) from reminders where order_id in ('201', '202') and next_attempt_at is null";
    eventually("both reminders are done", async || world.query_i64(done).await == 2).await;
    process.stop().await;

    let query = "select order_id, data ->> 'amount_minor' as amount_minor, data ->> 'items' as items
                 from outbox where event = 'order.expiring' and order_id > '200'";
    let events = sqlx::query(query).fetch_all(&world.pool).await.unwrap();
    assert_eq!(events.len(), 1, "{events:?}");
    assert_eq!(events[0].get::<&str, _>("order_id"), "201");
    assert_eq!(events[0].get::<&str, _>("amount_minor"), "100");
    assert_eq!(events[0].get::<Option<&str>, _>("items"), None);
}

async fn assert_late_payments_cannot_be_accepted(world: &World, shop: &Shop) {
    let mut process = shop.start_overdue(world, &[("OVERDUE_LATE_PAYMENTS", "accept")]);
    assert_eq!(process.wait_for_exit().await.code(), Some(2));
    process
        .wait_for_log("cannot be accepted for orders of a shop file")
        .await;

    let output = world.run_cli(&["late-payments", "accept"]).await;
    assert_eq!(output.status.code(), Some(2));
}
