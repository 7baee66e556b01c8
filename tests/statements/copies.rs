//! If a shop's view returns an order or a SKU twice, the order must not change, because its stock would move twice.

use order::Receipt;
use store::orders::{Actor, Payment};
use tests::World;

use crate::rows::{arrange, assert_rows, cny, id, insert_orders};

/// Returns a world with the overdue order `o-1` for one tea. `view` lowercases its key, which turns `second_row` into
/// a duplicate.
async fn world_with_duplicate(view: &str, second_row: &str) -> World {
    let world = World::without_broker().await;
    insert_orders(&world, "o-1", "pending", "-1 minute").await;
    let rows = "insert into inventory values ('tea', 9, 1); insert into order_items values ('o-1', 'tea', 1)";
    arrange(&world, &format!("{rows}; {second_row}")).await;
    world.execute(view).await;
    world
}

async fn assert_close_and_payment_are_rejected(world: &World) {
    let store = world.store();
    let actor = Actor::on_timeout("worker");
    let payment = Payment {
        id: id("o-1"),
        gateway: "wechat".to_owned(),
        trade_no: "o-1".to_owned(),
        receipt: Receipt {
            transaction_id: "t-1".to_owned(),
            paid_at: None,
            amount: cny(1999),
            combined: false,
        },
        refund_no: "overdue-1".to_owned(),
        payer: None,
        is_accepted: false,
    };

    let direct = store.capabilities().direct_close.unwrap();
    let close_error = direct
        .close_due(&[id("o-1")], &actor, None)
        .await
        .unwrap_err()
        .to_string();
    assert!(close_error.contains("more than one row"), "{close_error}");

    let payment_error = store.pay(&[payment], &actor, None).await.unwrap_err().to_string();
    assert!(payment_error.contains("more than one row"), "{payment_error}");

    assert_rows(world, "select distinct status from orders", &["pending"]).await;
}

#[tokio::test]
async fn duplicated_order_cannot_be_closed_or_paid() {
    let view = "
        alter table orders rename to own_orders;
        create view orders as
        select lower(id) as id, status, amount_minor, currency, payment_deadline, created_at, paid_at, closed_at,
            transaction_id from own_orders";
    let second =
        "insert into orders (id, amount_minor, currency, payment_deadline) values ('O-1', 1999, 'CNY', '2020-01-01Z')";
    let world = world_with_duplicate(view, second).await;

    assert_close_and_payment_are_rejected(&world).await;
    world.close().await;
}

#[tokio::test]
async fn order_with_a_duplicated_sku_cannot_be_closed_paid_or_cancelled() {
    let view = "
        alter table inventory rename to own_stock;
        create view inventory as select lower(sku_id) as sku_id, available, reserved from own_stock";
    let world = world_with_duplicate(view, "insert into inventory values ('TEA', 9, 1)").await;

    assert_close_and_payment_are_rejected(&world).await;

    let cancel_error = world.cancel(&id("o-1")).await.unwrap_err();
    assert!(
        format!("{cancel_error:?}").contains("more than one row"),
        "{cancel_error:?}"
    );
    assert_rows(&world, "select reserved from inventory", &["1", "1"]).await;
    world.close().await;
}
