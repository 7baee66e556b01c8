//! litemall with the credentials that it has: those of WeChat Pay v2.

use gateway_sim::{Simulator, State};
use tests::{Process, World, eventually, simulator};
use tokio::process::Command;

use crate::payments::{litemall, status};
use crate::shop::{NOW, Shop, wait_for_rows};

const UNPAID: &str = "101";
const CLOSED: &str = "103";

fn command(shop: &Shop, world: &World, simulator: &Simulator) -> Command {
    let mut command = shop.command(world, &["run", "--sweep-every", "200ms"]);
    command.args([
        "--gateway-not-found-gap",
        "200ms",
        "--gateway-look-again-after",
        "200ms",
    ]);
    command
        .args(["--gateway-back-off-initial", "100ms"])
        .envs(simulator.wechat_v2_settings());
    command
}

async fn start(world: &World, command: Command) -> Process {
    let process = world.start_command(command);
    wait_for_rows(world, 1, "order_book where searched_to is not null").await;
    process
}

async fn place_order(shop: &Shop, trade_no: &str) {
    shop.execute(&format!(
        "insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, update_time)
         values (1, '{trade_no}', {UNPAID}, 19.9, {NOW}, {NOW})"
    ))
    .await;
}

/// Places an order, waits for its close, and then pays it.
async fn pay_late(shop: &Shop, simulator: &Simulator, trade_no: &str) {
    place_order(shop, trade_no).await;
    eventually("the order closes", async || status(shop, trade_no).await == CLOSED).await;

    simulator.ledger().open(trade_no, 1990, "CNY");
    simulator.ledger().pay_closed(trade_no);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_order_closes_a_paid_one_stays_and_a_late_payment_is_refunded() {
    let (world, simulator) = (World::new().await, simulator().await);
    let (shop, ledger) = (litemall(&world).await, simulator.ledger());
    let process = start(&world, command(&shop, &world, &simulator)).await;

    ledger.open("order-unpaid", 1990, "CNY");
    ledger.open("order-paid", 1990, "CNY");
    ledger.pay("order-paid");
    place_order(&shop, "order-unpaid").await;
    place_order(&shop, "order-paid").await;
    pay_late(&shop, &simulator, "order-late").await;

    eventually("the unpaid order closes", async || {
        status(&shop, "order-unpaid").await == CLOSED
    })
    .await;
    wait_for_rows(&world, 1, "received_payments where trade_no = 'order-paid'").await;
    wait_for_rows(&world, 1, "refunds where state = 'succeeded'").await;

    let states = ["order-unpaid", "order-paid", "order-late"].map(|number| ledger.trade(number).unwrap().state);
    assert_eq!(states, [State::Closed, State::Paid, State::Refunded]);
    assert_eq!(status(&shop, "order-paid").await, UNPAID);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_waits_for_an_operator_until_the_certificate_is_set() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    let mut without_certificate = command(&shop, &world, &simulator);
    without_certificate.env_remove("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE");
    let process = start(&world, without_certificate).await;

    pay_late(&shop, &simulator, "order-late").await;
    wait_for_rows(&world, 1, "refunds where state = 'needs_person'").await;
    let list = String::from_utf8(world.overdue(&["refunds", "list"]).await.stdout).unwrap();
    assert!(list.contains("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE"), "{list}");
    assert!(simulator.ledger().refunds().is_empty());
    process.stop().await;

    let process = start(&world, command(&shop, &world, &simulator)).await;
    assert!(world.overdue(&["refunds", "retry", "--all"]).await.status.success());
    wait_for_rows(&world, 1, "refunds where state = 'succeeded'").await;
    process.stop().await;
    world.close().await;
}
