//! Payments for orders in a shop's tables that need an operator or another gateway query.

use gateway_sim::{Simulator, State};
use tests::{World, alipay_environment, eventually, named_environment, simulator};

use crate::shop::Shop;
use crate::support::litemall::{self, CLOSED, PAID, start_with_wechat};
use crate::support::orders::id;
use crate::support::process::{SLOW_POLL_LIMIT, assert_contains_all, output_of, wait_for_rows, wait_for_search};

/// Places an order of 19.90 CNY with the trade number `trade-ID`.
async fn place_order(shop: &Shop, id: u32) {
    litemall::place_order(shop, Some(id), &format!("trade-{id}")).await;
}

fn pay(simulator: &Simulator, trade_no: &str, amount_minor: i64) {
    simulator.ledger().open(trade_no, amount_minor, "CNY");
    assert!(simulator.ledger().pay(trade_no));
}

async fn decide_as_operator(world: &World, command: &str, order: &str) -> String {
    output_of(world.command(&["order", command, order, "--reason", "agreed"])).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_accepts_or_returns_a_payment_of_a_wrong_amount() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    let process = start_with_wechat(&shop, &world, &simulator).await;

    // Each customer pays 0.01 CNY instead of 19.90.
    for order in [501, 502, 503] {
        pay(&simulator, &format!("trade-{order}"), 1);
        place_order(&shop, order).await;
    }
    let update = "update litemall_order set order_status = 201, pay_time = now() where id = 503";
    shop.execute(update).await;
    let rows = "refunds where cause = 'wrong_amount' and state = 'needs_person'";
    wait_for_rows(&world, 3, rows).await;

    // The file has no `[payment]` section, so accepting the payment changes nothing in the shop.
    let before = shop.tables().await;
    decide_as_operator(&world, "accept-payment", "501").await;
    let rows = "refunds where state = 'needs_person' and accepted_at is not null";
    wait_for_rows(&world, 1, rows).await;
    assert_eq!(shop.tables().await, before);
    let rows = "(select from parked where '501' = any(orders) limit 1) parked";
    wait_for_rows(&world, 1, rows).await;

    let details = output_of(world.command(&["order", "show", "501"])).await;
    assert_contains_all(&details, &["0.01 CNY", "operator (missed_by_shop)", "obstacle  parked"]);

    // Returning the payment refunds it and closes the order.
    decide_as_operator(&world, "return-payment", "502").await;
    eventually("the order closes", async || {
        litemall::order_status(&shop, "trade-502").await == CLOSED
    })
    .await;
    wait_for_rows(&world, 1, "refunds where kind = 'refund' and state = 'succeeded'").await;

    // A repeated notification reaches the shop, which does not check the status.
    let update = "update litemall_order set order_status = 201, pay_time = now() where id = 502";
    shop.execute(update).await;
    let rows = "refunds where cause = 'paid_after_refund' and order_id = '502'";
    wait_for_rows(&world, 1, rows).await;
    assert_eq!(simulator.ledger().refunds().len(), 1);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accepting_runs_the_statements_of_the_file_and_reports_their_failure() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.execute("create table tills (id int primary key, cents int)").await;
    let payment = r#"[payment]
set = "order_status = 201, pay_time = :paid_at"
[[payment.step]]
must_change = ["update tills set cents = cents + :amount_minor where id = 1"]
[close]
"#;
    shop.edit_file(&[("[close]\n", payment)]);

    let process = start_with_wechat(&shop, &world, &simulator).await;
    pay(&simulator, "trade-501", 1500);
    place_order(&shop, 501).await;
    wait_for_rows(&world, 1, "refunds where cause = 'wrong_amount'").await;

    // The payment step fails while `tills` is empty.
    decide_as_operator(&world, "accept-payment", "501").await;
    let rows = "refunds where state = 'needs_person' and problem like '%cannot be recorded%'";
    wait_for_rows(&world, 1, rows).await;

    shop.execute("insert into tills values (1, 0)").await;
    decide_as_operator(&world, "accept-payment", "501").await;
    wait_for_rows(&world, 1, "orders where id = '501' and transaction_id is not null").await;
    assert_eq!(litemall::order_status(&shop, "trade-501").await, PAID);
    assert_eq!(shop.query_column("select cents from tills").await, ["1500"]);
    assert_eq!(world.audit_report().await.balances[0].applied_minor, 1500);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overwritten_trade_number_is_closed() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.edit_file(&[("minutes = 0.05", "minutes = 30")]);
    let process = start_with_wechat(&shop, &world, &simulator).await;

    simulator.ledger().open("trade-501", 1990, "CNY");
    place_order(&shop, 501).await;
    let stored = "select count(*) from payments where trade_no = 'trade-501'";
    tests::eventually_within(SLOW_POLL_LIMIT, stored, async || world.query_i64(stored).await == 1).await;

    let update = "update litemall_order set order_sn = 'replaced', order_status = 102 where id = 501";
    shop.execute(update).await;
    shop.store(&world).sync(&[id("501")], None).await.unwrap();

    let is_closed = async || simulator.ledger().trade("trade-501").unwrap().state == State::Closed;
    eventually("the first trade is closed", is_closed).await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payment_of_a_deleted_order_goes_to_an_operator() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.edit_file(&[("minutes = 0.05", "minutes = 30")]);
    let process = start_with_wechat(&shop, &world, &simulator).await;
    let store = shop.store(&world);
    place_order(&shop, 501).await;
    store.sync(&[id("501")], None).await.unwrap();

    pay(&simulator, "trade-501", 1990);
    shop.execute("delete from litemall_order where id = 501").await;
    store.sync(&[id("501")], None).await.unwrap();

    let rows = "refunds where cause = 'unknown_order' and state = 'needs_person'";
    wait_for_rows(&world, 1, rows).await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_of_a_mall4j_trade_follows_its_pay_type() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    // The released file ignores `pay_type`, so the current one is always used.
    shop.write_file(&tests::read("examples/shops/mall4j.toml"), &[]);

    for (pay_type, gateway) in [(1, "wechat"), (2, "alipay"), (9, "other")] {
        shop.execute(&format!("update tz_order_settlement set pay_type = {pay_type}"))
            .await;

        let trades = shop.connector().trades(&[id("801")]).await.unwrap();
        let (_, trade) = &trades[0];
        assert_eq!(trade.gateway, gateway);
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missed_payment_that_two_applications_report_gets_one_entry() {
    let world = World::new().await;
    let simulator = simulator().await;
    let app = simulator.add_application("app").unwrap();
    world.skip_head_start().await;

    let shop = litemall::open(&world).await;
    shop.execute("delete from litemall_order").await;
    shop.edit_file(&[(
        "'wechat' as gateway, order_sn as trade_no from litemall_order",
        "gateway, order_sn as trade_no from litemall_order, (select 'alipay' as gateway union select 'alipay:app') g",
    )]);

    let mut command = shop.command(&world, &["run", "--sweep-every", "1s"]);
    command
        .envs(alipay_environment(&simulator))
        .envs(named_environment("app", &app));
    let process = world.start_command(command);
    wait_for_search(&world).await;

    // The payment is so old that the shop's own notification is not awaited.
    pay(&simulator, "trade_501", 1990);
    let paid_at = time::OffsetDateTime::now_utc() - time::Duration::seconds(62);
    simulator.ledger().set_paid_at("trade_501", Some(paid_at));
    litemall::place_order(&shop, Some(501), "trade_501").await;

    wait_for_rows(&world, 1, "refunds where state = 'needs_person'").await;
    assert_eq!(litemall::order_status(&shop, "trade_501").await, litemall::UNPAID);

    shop.execute("update litemall_order set order_status = 201, pay_time = now()")
        .await;
    output_of(shop.command(&world, &["order", "check", "501"])).await;
    wait_for_rows(&world, 0, "refunds where state = 'needs_person'").await;
    wait_for_rows(&world, 1, "payments where (gateway, state) = ('alipay:app', 'closed')").await;

    assert_eq!(world.query_i64("select count(*) from refunds").await, 1);
    assert_eq!(world.query_i64("select count(*) from received_payments").await, 1);
    assert_eq!(simulator.ledger().trade("trade_501").unwrap().state, State::Paid);
    process.stop().await;
    world.close().await;
}
