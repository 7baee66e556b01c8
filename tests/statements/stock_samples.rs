//! `stock_changes.sql` and `trial_order.sql`: the orders with which checks show what a close does to the stock.

use database::Purpose;
use dry_run::stock_changes::SampledItem;
use tests::{World, read};

use crate::rows::{arrange, assert_table, insert_orders};

/// Returns a world with watched, pending orders for one tea each. Only one tea is reserved.
async fn world_with_orders(ids: &str) -> World {
    let world = World::without_broker().await;
    insert_orders(&world, ids, "pending", "1 hour").await;

    // The dropped constraints do not exist on a view.
    let rows = "
        alter table order_items drop constraint order_items_quantity_check;
        alter table orders alter payment_deadline drop not null;
        alter table inventory alter available drop not null;
        insert into inventory (sku_id, available, reserved) values ('tea', 9, 1);
        insert into order_items (order_id, sku_id, quantity) select id, 'tea', 1 from orders;
        insert into watched_orders (order_id, status) select id, 'pending' from orders";
    arrange(&world, rows).await;
    world
}

async fn sample(world: &World) -> Vec<SampledItem> {
    dry_run::stock_changes::stock_sample(&world.client(1, Purpose::Shop), 10)
        .await
        .unwrap()
}

#[tokio::test]
async fn the_sample_omits_orders_that_have_a_payment() {
    let world = world_with_orders("paid unpaid").await;
    arrange(
        &world,
        "update watched_orders set transaction_id = 't' where order_id = 'paid'",
    )
    .await;

    let orders: Vec<_> = sample(&world).await.into_iter().map(|item| item.order).collect();

    assert_eq!(orders, ["unpaid"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_that_has_reserved_nothing_causes_no_shortage() {
    let world = world_with_orders("reserved unreserved").await;
    assert!(sample(&world).await[0].problem.is_some());

    arrange(&world, "insert into unreserved_orders (order_id) values ('unreserved')").await;

    assert_eq!(sample(&world).await[0].problem, None);
    world.close().await;
}

#[tokio::test]
async fn a_negative_quantity_does_not_hide_a_shortage() {
    let world = world_with_orders("first second return").await;
    arrange(&world, "update order_items set quantity = -1 where order_id = 'return'").await;

    assert!(sample(&world).await[0].problem.is_some());
    world.close().await;
}

#[tokio::test]
async fn a_sku_whose_stock_is_null_shows_no_change() {
    let world = world_with_orders("a").await;
    arrange(&world, "update inventory set available = null").await;

    assert_eq!(sample(&world).await[0].stock, None);
    world.close().await;
}

#[tokio::test]
async fn the_trial_close_prefers_an_order_with_a_deadline_and_reserved_stock() {
    let world = world_with_orders("reserved no-quantity unreserved no-deadline").await;
    // Among equally suitable orders, the one that is due last would be chosen.
    let differences = "
        update orders set payment_deadline = now() where id = 'reserved';
        update orders set payment_deadline = null where id = 'no-deadline';
        update order_items set quantity = 0 where order_id = 'no-quantity';
        insert into unreserved_orders (order_id) values ('unreserved')";
    arrange(&world, differences).await;

    let choice = read("crates/operations/doctor/src/database_setup/trial_order.sql");

    assert_table(&world, &choice, &[["reserved", "true"]]).await;
    world.close().await;
}
