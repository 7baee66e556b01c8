//! Missed payments with `overdue run` and a simulated gateway.

use gateway_sim::State;
use tests::{World, eventually, simulator};

use crate::shop::Shop;
use crate::support::litemall::{self, PAID, UNPAID, start_with_wechat};
use crate::support::orders::id;
use crate::support::process::{assert_cli_succeeds, wait_for_rows};

#[tokio::test(flavor = "multi_thread")]
async fn a_group_buy_and_a_failed_recording_go_to_an_operator() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.enable_payments();
    shop.execute(
        "insert into litemall_groupon (order_id) values (502);
         alter table litemall_order add constraint frozen check (order_sn <> 'failing' or order_status <> 201)",
    )
    .await;
    let amqp = world.amqp_client().await;
    amqp.subscribe("listener", "payment.unrecorded").await;
    let process = start_with_wechat(&shop, &world, &simulator).await;

    for (order, trade_no) in [(501, "ordinary"), (502, "group-buy"), (503, "failing")] {
        litemall::open_trade(&simulator, trade_no);
        assert!(simulator.ledger().pay(trade_no));
        litemall::place_order(&shop, Some(order), trade_no).await;
    }
    wait_for_rows(&world, 1, "orders where id = '501' and status = 'paid'").await;
    amqp.wait_for_message_count("listener", 2).await;

    for (order, reason) in [(502, "`only`"), (503, "frozen")] {
        let of_order = format!("where order_id = '{order}'");
        let age = format!("update received_payments set received_at = now() - interval '1 minute' {of_order}");
        let decide = format!("update payments set ask_at = now(), early_at = now() {of_order}");
        let entries = format!(
            "select count(*) from refunds {of_order}
             and cause = 'missed_by_shop' and state = 'needs_person' and problem like '%{reason}%'"
        );

        eventually(&entries, async || {
            world.execute(&age).await;
            world.execute(&decide).await;
            world.query_i64(&entries).await == 1
        })
        .await;
    }

    let statuses = "select order_status from litemall_order where id > 500 order by id";
    assert_eq!(shop.query_column(statuses).await, [PAID, UNPAID, UNPAID]);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 2);
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joint_payment_is_recorded_although_a_new_attempt_has_replaced_its_number() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = Shop::open(&world, "mall4j").await;
    shop.enable_payments();
    shop.edit_file(&[("\nunqueried_gateways", "\n# unqueried_gateways")]);

    shop.execute("update tz_order_settlement set pay_no = 'attempt-1' where settlement_id <= 2")
        .await;
    simulator.ledger().open("attempt-1", 10000, "CNY");
    let process = start_with_wechat(&shop, &world, &simulator).await;
    shop.store(&world).sync(&[id("801"), id("802")], None).await.unwrap();

    // The customer opens the payment page again, but pays the first code.
    simulator.ledger().open("attempt-2", 10000, "CNY");
    shop.execute("update tz_order_settlement set pay_no = 'attempt-2' where settlement_id <= 2")
        .await;
    assert!(simulator.ledger().pay("attempt-1"));

    assert_cli_succeeds(&world, &["publish", "--after", "0s", "801", "802"]).await;
    wait_for_rows(&world, 2, "orders where id in ('801', '802') and status = 'paid'").await;
    let is_closed = async || simulator.ledger().trade("attempt-2").unwrap().state == State::Closed;
    eventually("the second trade is closed", is_closed).await;

    let settled = "select pay_no from tz_order_settlement where settlement_id <= 2 and pay_status = 1";
    assert_eq!(shop.query_column(settled).await, ["attempt-1", "attempt-1"]);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);

    process.stop().await;
    world.close().await;
}
