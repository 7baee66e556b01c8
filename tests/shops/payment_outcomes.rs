//! Payments that need an operator or a second look, with orders in a shop's tables.

use gateway_sim::{Simulator, State};
use tests::{World, eventually, simulator};

use crate::payments::{litemall, run, status};
use crate::shop::{NOW, Shop, id, output_of, wait_for_rows};

/// Places an order of 19.90 CNY with the trade number `trade-ID`.
async fn place(shop: &Shop, id: u32) {
    shop.execute(&format!(
        "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
         values ({id}, 1, 'trade-{id}', 101, 19.9, {NOW}, {NOW})"
    ))
    .await;
}

fn pay(simulator: &Simulator, trade_no: &str, amount_minor: i64) {
    simulator.ledger().open(trade_no, amount_minor, "CNY");
    assert!(simulator.ledger().pay(trade_no));
}

async fn decide(world: &World, command: &str, order: &str) -> String {
    output_of(world.command(&["order", command, order, "--reason", "agreed"])).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_leaves_a_payment_to_the_shop_or_returns_it() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    let process = run(&shop, &world, &simulator).await;
    for order in [501, 502, 503] {
        pay(&simulator, &format!("trade-{order}"), 1);
        place(&shop, order).await;
    }
    shop.execute("update litemall_order set order_status = 201, pay_time = now() where id = 503")
        .await;
    wait_for_rows(
        &world,
        3,
        "refunds where cause = 'wrong_amount' and state = 'needs_person'",
    )
    .await;

    let before = shop.tables().await;
    decide(&world, "accept-payment", "501").await;
    wait_for_rows(
        &world,
        1,
        "refunds where resolution = 'accepted' and recheck_at is null",
    )
    .await;
    assert_eq!(shop.tables().await, before);
    wait_for_rows(
        &world,
        1,
        "(select from parked where '501' = any(orders) limit 1) parked",
    )
    .await;
    let shown = output_of(world.command(&["order", "show", "501"])).await;
    assert!(
        shown.contains("0.01 CNY") && shown.contains("left_to_shop") && shown.contains("open      parked"),
        "{shown}"
    );

    decide(&world, "return-payment", "502").await;
    eventually("the order closes", async || status(&shop, "trade-502").await == "103").await;
    wait_for_rows(&world, 1, "refunds where kind = 'refund' and state = 'succeeded'").await;

    // A repeated notification reaches the shop, which does not check the status.
    shop.execute("update litemall_order set order_status = 201, pay_time = now() where id = 502")
        .await;
    wait_for_rows(
        &world,
        1,
        "refunds where cause = 'paid_after_refund' and order_id = '502'",
    )
    .await;
    assert_eq!(simulator.ledger().refunds().len(), 1);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accepting_runs_the_statements_of_the_file_and_reports_their_failure() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    shop.execute("create table tills (id int primary key, cents int)").await;
    let payment = r#"[payment]
set = "order_status = 201, pay_time = :paid_at"
[[payment.step]]
must_change = ["update tills set cents = cents + :amount_minor where id = 1"]
[close]
"#;
    shop.edit(&[("[close]\n", payment)]);
    let process = run(&shop, &world, &simulator).await;
    pay(&simulator, "trade-501", 1500);
    place(&shop, 501).await;
    wait_for_rows(&world, 1, "refunds where cause = 'wrong_amount'").await;

    decide(&world, "accept-payment", "501").await;
    wait_for_rows(
        &world,
        1,
        "refunds where state = 'needs_person' and problem like '%cannot be recorded%'",
    )
    .await;

    shop.execute("insert into tills values (1, 0)").await;
    decide(&world, "accept-payment", "501").await;
    wait_for_rows(&world, 1, "orders where id = '501' and transaction_id is not null").await;
    assert_eq!(status(&shop, "trade-501").await, "201");
    assert_eq!(shop.texts("select cents from tills").await, ["1500"]);
    assert_eq!(world.look_at_the_books().await.balances[0].applied_minor, 1500);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overwritten_trade_number_is_closed() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    shop.edit(&[("minutes = 0.05", "minutes = 30")]);
    let process = run(&shop, &world, &simulator).await;
    simulator.ledger().open("trade-501", 1990, "CNY");
    place(&shop, 501).await;
    // Overdue rests for up to four minutes between two readings if the shop's server is slow.
    let stored = "select count(*) from payments where trade_no = 'trade-501'";
    tests::eventually_within(std::time::Duration::from_mins(5), stored, async || {
        world.number(stored).await == 1
    })
    .await;

    shop.execute("update litemall_order set order_sn = 'replaced', order_status = 102 where id = 501")
        .await;
    shop.store(&world).load(&[id("501")], None).await.unwrap();

    let is_closed = async || simulator.ledger().trade("trade-501").unwrap().state == State::Closed;
    eventually("the first trade is closed", is_closed).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payment_of_a_deleted_order_goes_to_an_operator() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    shop.edit(&[("minutes = 0.05", "minutes = 30")]);
    let (process, store) = (run(&shop, &world, &simulator).await, shop.store(&world));
    place(&shop, 501).await;
    store.load(&[id("501")], None).await.unwrap();

    pay(&simulator, "trade-501", 1990);
    shop.execute("delete from litemall_order where id = 501").await;
    store.load(&[id("501")], None).await.unwrap();

    wait_for_rows(
        &world,
        1,
        "refunds where cause = 'unknown_order' and state = 'needs_person'",
    )
    .await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_of_a_mall4j_trade_follows_its_pay_type() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    // The released file ignores `pay_type`, so the current one is always used.
    shop.describe(&tests::read("examples/shops/mall4j.toml"), &[]);

    for (pay_type, gateway) in [(1, "wechat"), (2, "alipay"), (9, "other")] {
        shop.execute(&format!("update tz_order_settlement set pay_type = {pay_type}"))
            .await;
        assert_eq!(
            shop.database().trades(&[id("801")]).await.unwrap()[0].1.gateway,
            gateway
        );
    }
    world.close().await;
}
