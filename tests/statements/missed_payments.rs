//! `record_payments.sql` for a payment whose order stays pending at the shop.

use order::OrderStatus;
use shop_types::ShopRecord;
use tests::{World, read};

use crate::payment_helpers::{payment, record_remote};
use crate::rows::{OrderLocation, arrange, assert_rows, assert_table, insert_orders, set_order_location};

async fn world_with_missed_payments() -> World {
    let world = World::without_broker().await;
    set_order_location(&world, OrderLocation::Remote).await;

    for (order, due_in, paid_minutes_ago, record) in [
        ("due-fresh", "-1 second", 0, ShopRecord::Unsupported),
        ("due-old", "-1 second", 2, ShopRecord::Unsupported),
        ("due-soon", "3 minutes", 2, ShopRecord::Unsupported),
        ("failed", "1 hour", 2, ShopRecord::Failed("deadlock".into())),
        ("waiting-fresh", "1 hour", 8, ShopRecord::Unsupported),
        ("waiting-old", "1 hour", 10, ShopRecord::Unsupported),
    ] {
        let payment = payment(order, paid_minutes_ago);
        let trade_no = &payment.trade_no;
        insert_orders(&world, order, "pending", due_in).await;
        let trade =
            format!("insert into payments (order_id, gateway, trade_no) values ('{order}', 'wechat', '{trade_no}')");
        arrange(&world, &trade).await;

        record_remote(&world, &payment, OrderStatus::Pending, record).await;
    }
    world
}

#[tokio::test]
async fn the_entry_waits_ten_minutes_before_the_deadline_and_one_after_it() {
    let world = world_with_missed_payments().await;

    let entries = "select order_id from refunds where cause = 'missed_by_shop' and state = 'needs_person'";
    assert_rows(&world, entries, &["due-old", "waiting-old"]).await;

    // The columns are the minutes until the next decision, and until the payment counts as undecided.
    let follow_ups = "select p.order_id, round(extract(epoch from ask_at - received_at) / 60),
                             round(extract(epoch from decide_by - received_at) / 60)
                      from payments p join received_payments using (trade_no) where ask_at = early_at";
    let expected = [
        ["due-fresh", "1", "3"],
        ["due-old", "10", "null"],
        ["due-soon", "3", "5"],
        ["failed", "0", "10"],
        ["waiting-fresh", "2", "4"],
        ["waiting-old", "10", "null"],
    ];
    assert_table(&world, follow_ups, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn the_order_is_overdue_only_if_it_outlasts_its_entry() {
    let world = world_with_missed_payments().await;
    let overdue = read("crates/engine/store/src/sql/overdue_orders.sql") + "select id from overdue_orders";
    assert_rows(&world, &overdue, &[]).await;

    world
        .execute("select overdue_end_entry(refund_no, 'resolved', 'by hand') from refunds")
        .await;
    assert_rows(&world, &overdue, &["due-old"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_sweep_hands_payments_that_an_older_program_has_found_to_the_workers() {
    let world = world_with_missed_payments().await;
    arrange(&world, "update payments set ask_at = now(), early_at = null").await;

    world.store().claim_open_payments(10).await.unwrap();

    let due = world.store().claim_early_queries("wechat", 10).await.unwrap();
    assert!(
        due.iter()
            .any(|query| query.id.as_str() == "due-old" && query.is_recordable),
        "{due:?}"
    );
    world.close().await;
}

#[tokio::test]
async fn a_payment_is_missed_only_at_its_own_gateway() {
    let world = world_with_missed_payments().await;
    let same_number = "insert into payments (order_id, gateway, trade_no) values ('other', 'alipay', 'due-fresh/0')";
    arrange(&world, same_number).await;

    let missed = "select order_id from payments p, overdue_missed_trades(order_id) where p.trade_no = 'due-fresh/0'";
    assert_rows(&world, missed, &["due-fresh"]).await;
    world.close().await;
}

#[tokio::test]
async fn only_the_trade_of_a_missed_payment_is_scheduled_for_another_decision() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "pending", "1 hour").await;
    let trades = "insert into payments (order_id, gateway, trade_no)
                  values ('a', 'wechat', 'a/2'), ('a', 'alipay', 'a/2'), ('a', 'wechat', 'other')";
    arrange(&world, trades).await;

    record_remote(&world, &payment("a", 2), OrderStatus::Pending, ShopRecord::Unsupported).await;

    let scheduled = "select gateway, trade_no from payments where ask_at = early_at";
    assert_table(&world, scheduled, &[["wechat", "a/2"]]).await;
    world.close().await;
}
