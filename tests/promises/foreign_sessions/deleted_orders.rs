//! When a shop deletes pending orders or their items, the reserved stock is released exactly once.

use order::OrderId;
use tests::{Stock, World};

use super::HOUR;

/// Releases the stock of deleted orders. The function runs twice, to show that it is idempotent.
async fn release_freed_stock(world: &World) {
    world
        .execute("select overdue_return_freed_stock(); select overdue_return_freed_stock()")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_orders_release_their_stock_once_and_are_not_parked() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let mut orders: Vec<OrderId> = Vec::new();
    for _ in 0..5 {
        orders.push(world.create_order("tea", HOUR).await.id);
    }

    world
        .execute(&format!("delete from orders where id = '{}'", orders[0]))
        .await;
    world
        .execute(&format!(
            "delete from order_items where order_id = '{0}'; delete from orders where id = '{0}'",
            orders[1]
        ))
        .await;
    // Here the shop releases the stock itself.
    world
        .execute(&format!(
            "delete from orders where id = '{}';
             update inventory set available = available + 1, reserved = reserved - 1",
            orders[2]
        ))
        .await;

    release_freed_stock(&world).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));

    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    for id in &orders[..3] {
        amqp.publish_due(id.as_str().as_bytes()).await;
    }

    // An ID that never existed is published last, and is the only one to be parked.
    amqp.publish_due(b"unheard-of").await;
    assert_eq!(amqp.take_parked(1).await[0].body, b"unheard-of");
    amqp.wait_for_message_count("overdue.v1.due.payment", 0).await;
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// A transaction of the shop on one order of 3 teas and 1 cup, and the net number of units that it must release.
struct Case {
    /// `ORDER` is a placeholder for the order ID.
    statements: &'static [&'static str],
    released_tea: i64,
    released_cups: i64,
}

const DELETE_ORDER: &str = "delete from orders where id = 'ORDER'";
const DELETE_ITEMS: &str = "delete from order_items where order_id = 'ORDER'";
const DELETE_TEA: &str = "delete from order_items where order_id = 'ORDER' and sku_id = 'tea'";
const RELEASE_TEA: &str =
    "update inventory set available = available + 3, reserved = reserved - 3 where sku_id = 'tea'";

const CASES: [Case; 8] = [
    Case {
        statements: &[RELEASE_TEA, DELETE_ORDER],
        released_tea: 3,
        released_cups: 1,
    },
    Case {
        statements: &[DELETE_ITEMS, DELETE_ORDER, RELEASE_TEA],
        released_tea: 3,
        released_cups: 1,
    },
    Case {
        statements: &[DELETE_TEA, RELEASE_TEA],
        released_tea: 3,
        released_cups: 0,
    },
    Case {
        statements: &[DELETE_TEA],
        released_tea: 3,
        released_cups: 0,
    },
    Case {
        statements: &[DELETE_ORDER],
        released_tea: 3,
        released_cups: 1,
    },
    // The same transaction reserves two of the teas for another order.
    Case {
        statements: &[
            DELETE_ORDER,
            "insert into orders (id, amount_minor, currency, payment_deadline)
             values ('new', 1, 'CNY', now() + interval '1 hour')",
            "insert into order_items values ('new', 'tea', 2)",
            "update inventory set available = available - 2, reserved = reserved + 2 where sku_id = 'tea'",
        ],
        released_tea: 1,
        released_cups: 1,
    },
    // An ORM saves the order by replacing all its items: first unchanged, then with less tea.
    Case {
        statements: &[
            DELETE_ITEMS,
            "insert into order_items values ('ORDER', 'tea', 3), ('ORDER', 'cup', 1)",
        ],
        released_tea: 0,
        released_cups: 0,
    },
    Case {
        statements: &[
            DELETE_ITEMS,
            "insert into order_items values ('ORDER', 'tea', 1), ('ORDER', 'cup', 1)",
        ],
        released_tea: 2,
        released_cups: 0,
    },
];

/// Asserts that `reserved` of the SKU's 100 units are reserved, and the rest available.
async fn assert_reserved(world: &World, sku: &str, reserved: i64, context: &str) {
    let expected = Stock::available(100 - reserved).reserved(reserved);
    assert_eq!(world.stock_levels(sku).await, expected, "{sku}: {context}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stock_is_released_once_by_overdue_or_the_shop_and_carts_keep_theirs() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    world.add_stock("cup", 100).await;
    let mut orders: Vec<OrderId> = Vec::new();
    for _ in CASES {
        orders.push(world.create_order_with_items(&[("tea", 3), ("cup", 1)], HOUR).await.id);
    }

    // The shop also reserves stock for carts, which Overdue does not track.
    world
        .execute("update inventory set available = available - 10, reserved = reserved + 10")
        .await;
    let mut reserved_tea = 8 * 3 + 10;
    let mut reserved_cups = 8 + 10;
    assert_reserved(&world, "tea", reserved_tea, "at the start").await;
    assert_reserved(&world, "cup", reserved_cups, "at the start").await;

    for (case, id) in CASES.iter().zip(&orders) {
        let transaction = case.statements.join("; ").replace("ORDER", id.as_str());
        world.execute(&transaction).await;
        release_freed_stock(&world).await;

        reserved_tea -= case.released_tea;
        reserved_cups -= case.released_cups;
        assert_reserved(&world, "tea", reserved_tea, &transaction).await;
        assert_reserved(&world, "cup", reserved_cups, &transaction).await;
    }

    world.close().await;
}
