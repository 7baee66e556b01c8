//! `recovered_payments.sql`: which payments count as recovered.

use order::Money;
use order::OrderStatus::Paid;
use shop_types::ShopRecord::{Accepted, This, Unknown};
use store::orders::Payment;
use tests::{World, eventually};

use crate::payment_helpers::{joint_payment, payment, record_local, record_remote};
use crate::rows::{OrderLocation, arrange, assert_rows, cny, insert_orders, set_order_location};

const TOTALS: &str = "
    select concat_ws(' ', currency, sum(payments), sum(amount_minor))
    from recovery_totals group by currency order by 1";

async fn count(world: &World, payments: &[Payment]) -> Vec<Money> {
    world.store().count_recovered(payments).await.unwrap()
}

#[tokio::test]
async fn only_payments_of_waiting_orders_count_and_currencies_stay_apart() {
    let world = World::without_broker().await;
    insert_orders(&world, "first second dollars", "pending", "1 hour").await;
    insert_orders(&world, "marked", "paid", "1 hour").await;
    insert_orders(&world, "late", "closed", "-1 minute").await;
    arrange(&world, "update orders set currency = 'USD' where id = 'dollars'").await;

    let mut payments = ["first", "dollars", "second", "marked", "late"].map(|order| payment(order, 0));
    payments[1].receipt.amount.currency = "USD".to_owned();
    for payment in &payments {
        record_local(&world, payment).await;
    }

    assert_eq!(count(&world, &payments[..1]).await, [cny(1999)]);
    assert_eq!(count(&world, &payments).await.len(), 2);
    assert_rows(&world, TOTALS, &["CNY 2 3998", "USD 1 1999"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_payment_that_the_shop_has_recorded_does_not_count() {
    let world = World::without_broker().await;
    set_order_location(&world, OrderLocation::Remote).await;

    // A service has no table.
    for (order, table, copy, record, expected) in [
        ("service-missed", "null", "pending", Accepted, 1),
        ("service-had-it", "null", "paid", Accepted, 0),
        ("table-missed", "'t'", "pending", Accepted, 1),
        ("table-synced-meanwhile", "'t'", "paid", Accepted, 1),
        ("table-names-it", "'t'", "pending", This, 0),
        ("table-had-it", "'t'", "paid", Unknown, 0),
    ] {
        arrange(&world, &format!("update order_book set place = {table}")).await;
        insert_orders(&world, order, copy, "1 hour").await;
        let found = payment(order, 1);
        record_remote(&world, &found, Paid, record).await;

        assert_eq!(count(&world, &[found]).await.len(), expected, "{order}");
    }
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_counts_once_in_a_batch_and_in_a_race() {
    let world = World::without_broker().await;
    insert_orders(&world, "batch-1 batch-2 race-1 race-2", "pending", "1 hour").await;
    let trades = "
        insert into payments (order_id, gateway, trade_no)
        select id, 'wechat', split_part(id, '-', 1) || '/0' from orders";
    arrange(&world, trades).await;

    let payments = ["batch-1", "batch-2", "race-1", "race-2"].map(|order| joint_payment(order, 0));
    for payment in &payments {
        record_local(&world, payment).await;
    }
    assert_eq!(count(&world, &payments[..2]).await, [cny(3998)]);

    // Another process has counted the payment for its first order, and commits while this one waits for the row.
    let mut other = world.pool.begin().await.unwrap();
    let statement = include_str!("../../crates/engine/store/src/orders/postgres/payments/recovered_payments.sql");
    let count_for = |order| sqlx::query(statement).bind([order]).bind(["wechat"]).bind(["race/0"]);
    count_for("race-1").execute(&mut *other).await.unwrap();

    let commit = async {
        let waiters = "
            select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";
        eventually("the count waits", async || world.query_i64(waiters).await > 0).await;
        other.commit().await.unwrap();
    };
    let (counted, ()) = tokio::join!(count_for("race-2").fetch_all(&world.pool), commit);

    assert!(counted.unwrap().is_empty());
    assert_rows(&world, TOTALS, &["CNY 2 7996"]).await;
    world.close().await;
}
