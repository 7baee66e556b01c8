//! `overdue_replace_order`: when a shop reuses an order ID, Overdue's copy of the old order is renamed to an ID that
//! contains `~`.

use tests::World;

use crate::rows::{assert_rows, insert_orders};

#[tokio::test(flavor = "multi_thread")]
async fn replaced_copy_is_renamed_and_cancelled_if_it_was_pending() {
    let world = World::without_broker().await;
    insert_orders(&world, "waiting newer", "pending", "1 hour").await;
    let longest_ids = format!("{} {}", "x".repeat(128), "🍵".repeat(32));
    insert_orders(&world, &longest_ids, "paid", "1 hour").await;

    // `newer` is not replaced, because its creation time differs from the one in the call.
    let replace =
        "select overdue_replace_order(id, case id when 'newer' then now() else created_at end, now()) from orders";
    world.execute(replace).await;

    let replaced = "select status from orders join replaced_orders on order_id = id";
    assert_rows(&world, replaced, &["cancelled", "paid", "paid"]).await;
    assert_rows(&world, "select id from orders where id not like '%~%'", &["newer"]).await;

    let count = "select count(*) from outbox o join replaced_orders r on r.shop_id = o.order_id";
    assert_eq!(world.query_i64(count).await, 3);
    world.close().await;
}
