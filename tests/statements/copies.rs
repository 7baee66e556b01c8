//! A shop's view shows an order or a SKU twice: no statement changes the order, because its stock would move twice.

use order::{Money, Receipt};
use store::{Actor, Payment};
use tests::World;

use crate::rows::{arrange, id, orders, texts};

/// Returns a world with the due order `o-1` for a tea. Its `view` ignores the case of its key, and has a second row.
async fn world_with(view: &str, second_row: &str) -> World {
    let world = World::without_broker().await;
    orders(&world, "o-1", "pending", "-1 minute").await;
    let rows = "insert into inventory values ('tea', 9, 1); insert into order_items values ('o-1', 'tea', 1)";
    arrange(&world, &format!("{rows}; {second_row}")).await;
    world.execute(view).await;
    world
}

async fn assert_close_and_payment_are_refused(world: &World) {
    let (store, by) = (world.store(), Actor::on_timeout("worker"));
    let amount = Money {
        minor: 1999,
        currency: "CNY".to_owned(),
    };
    let payment = Payment {
        id: id("o-1"),
        gateway: "wechat".to_owned(),
        trade_no: "o-1".to_owned(),
        receipt: Receipt {
            transaction_id: "t-1".to_owned(),
            paid_at: None,
            amount,
            combined: false,
        },
        refund_no: "overdue-1".to_owned(),
    };
    let closed = store.close_due(&[id("o-1")], &by, None).await.unwrap_err().to_string();
    assert!(closed.contains("more than one row"), "{closed}");
    let paid = store.pay(&[payment], &by, None).await.unwrap_err().to_string();
    assert!(paid.contains("more than one row"), "{paid}");
    assert_eq!(texts(world, "select distinct status from orders").await, ["pending"]);
}

#[tokio::test]
async fn an_order_that_a_view_shows_twice_is_neither_closed_nor_paid() {
    let view = "alter table orders rename to own_orders;
        create view orders as select lower(id) as id, status, amount_minor, currency, payment_deadline, created_at, paid_at, closed_at,
            transaction_id from own_orders";
    let second =
        "insert into orders (id, amount_minor, currency, payment_deadline) values ('O-1', 1999, 'CNY', '2020-01-01Z')";
    let world = world_with(view, second).await;
    assert_close_and_payment_are_refused(&world).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_of_a_sku_that_a_view_shows_twice_is_neither_closed_nor_paid_nor_cancelled() {
    let view = "alter table inventory rename to own_stock;
        create view inventory as select lower(sku_id) as sku_id, available, reserved from own_stock";
    let world = world_with(view, "insert into inventory values ('TEA', 9, 1)").await;
    assert_close_and_payment_are_refused(&world).await;
    let cancelled = world.cancel(&id("o-1")).await.unwrap_err();
    assert!(format!("{cancelled:?}").contains("more than one row"), "{cancelled:?}");
    assert_eq!(texts(&world, "select reserved from inventory").await, ["1", "1"]);
    world.close().await;
}
