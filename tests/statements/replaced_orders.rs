//! `overdue_replace_order`, which moves a copy out of the way of a new order with its ID.

use tests::World;

use crate::rows::{orders, texts};

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_is_replaced_once_and_keeps_its_status_unless_it_is_pending() {
    let world = World::without_broker().await;
    orders(&world, "waiting newer", "pending", "1 hour").await;
    orders(
        &world,
        &format!("{} {}", "x".repeat(128), "🍵".repeat(32)),
        "paid",
        "1 hour",
    )
    .await;

    let replace =
        "select overdue_replace_order(id, case id when 'newer' then now() else created_at end, now()) from orders";
    world.execute(replace).await;

    let replaced = "select status from orders join replaced_orders on order_id = id";
    assert_eq!(texts(&world, replaced).await, ["cancelled", "paid", "paid"]);
    assert_eq!(
        texts(&world, "select id from orders where id not like '%~%'").await,
        ["newer"]
    );
    assert_eq!(
        world
            .query_i64("select count(*) from outbox o join replaced_orders r on r.shop_id = o.order_id")
            .await,
        3
    );
    world.close().await;
}
