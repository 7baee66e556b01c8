//! A shop that empties or restores its table uses IDs again.

use gateway_sim::{Simulator, State};
use tests::{World, eventually, simulator};

use crate::payments::{litemall, run};
use crate::shop::{NOW, Shop, wait_for_rows};

async fn place(shop: &Shop, simulator: &Simulator, id: u32, trade_no: &str) {
    simulator.ledger().open(trade_no, 1990, "CNY");
    if trade_no.starts_with("paid") {
        assert!(simulator.ledger().pay(trade_no));
    }

    shop.execute(&format!(
        "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
         values ({id}, 1, '{trade_no}', 101, 19.9, {NOW}, {NOW})"
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_orders_inherit_nothing_and_a_lost_payment_goes_to_an_operator() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    shop.edit(&[(
        "[close]",
        "[payment]\nset = \"order_status = 201, pay_time = :paid_at\"\n[close]",
    )]);
    shop.execute("truncate litemall_order").await;
    let process = run(&shop, &world, &simulator).await;
    wait_for_rows(&world, 1, "order_book where seen_until is not null").await;
    for (id, trade_no) in [(1, "paid-1"), (2, "paid-2"), (3, "unpaid-3")] {
        place(&shop, &simulator, id, trade_no).await;
    }
    wait_for_rows(&world, 3, "orders where status <> 'pending'").await;

    shop.execute("truncate litemall_order").await;
    for (id, trade_no) in [(1, "unpaid-4"), (2, "paid-5"), (3, "paid-6")] {
        place(&shop, &simulator, id, trade_no).await;
    }
    wait_for_rows(&world, 6, "orders where status <> 'pending'").await;
    let statuses = async || shop.texts("select order_status from litemall_order order by id").await;
    assert_eq!(statuses().await, ["103", "201", "201"]);
    eventually("its trade is closed", async || {
        simulator.ledger().trade("unpaid-4").unwrap().state == State::Closed
    })
    .await;
    wait_for_rows(
        &world,
        2,
        "payments join replaced_orders using (order_id) where state = 'paid'",
    )
    .await;
    world.audit().await;

    // A backup from before the payment is restored.
    shop.execute("update litemall_order set order_status = 101, pay_time = null where id = 2")
        .await;
    wait_for_rows(
        &world,
        1,
        "parked where state = 'held' and orders = '{2}' and detail like '%pending again%'",
    )
    .await;
    assert_eq!(statuses().await, ["103", "101", "201"]);
    assert_eq!(world.number("select count(*) from refunds").await, 0);
    process.stop().await;
    world.close().await;
}
