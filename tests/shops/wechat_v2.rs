//! litemall with WeChat Pay v2, the API version that this shop has credentials for.

use gateway_sim::{Simulator, State};
use tests::{Process, World, eventually, simulator};
use tokio::process::Command;

use crate::shop::Shop;
use crate::support::litemall::{self, CLOSED, UNPAID};
use crate::support::process::{assert_cli_succeeds, wait_for_rows, wait_for_search};

fn command(shop: &Shop, world: &World, simulator: &Simulator) -> Command {
    let mut command = shop.command(world, &["run", "--sweep-every", "200ms"]);
    command
        .args(["--gateway-not-found-gap", "200ms"])
        .args(["--gateway-look-again-after", "200ms"])
        .args(["--gateway-back-off-initial", "100ms"])
        .envs(simulator.wechat_v2_settings());
    command
}

async fn start_overdue(world: &World, command: Command) -> Process {
    let process = world.start_command(command);
    wait_for_search(world).await;
    process
}

/// Places an order, waits for its close, and then pays it.
async fn pay_late(shop: &Shop, simulator: &Simulator, trade_no: &str) {
    litemall::place_order(shop, None, trade_no).await;
    eventually("the order closes", async || {
        litemall::order_status(shop, trade_no).await == CLOSED
    })
    .await;

    simulator.ledger().open(trade_no, 1990, "CNY");
    simulator.ledger().pay_closed(trade_no);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_order_closes_a_paid_one_stays_and_a_late_payment_is_refunded() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    let ledger = simulator.ledger();
    let process = start_overdue(&world, command(&shop, &world, &simulator)).await;

    ledger.open("order-unpaid", 1990, "CNY");
    ledger.open("order-paid", 1990, "CNY");
    ledger.pay("order-paid");
    litemall::place_order(&shop, None, "order-unpaid").await;
    litemall::place_order(&shop, None, "order-paid").await;
    pay_late(&shop, &simulator, "order-late").await;

    eventually("the unpaid order closes", async || {
        litemall::order_status(&shop, "order-unpaid").await == CLOSED
    })
    .await;
    wait_for_rows(&world, 1, "received_payments where trade_no = 'order-paid'").await;
    wait_for_rows(&world, 1, "refunds where state = 'succeeded'").await;

    assert_eq!(ledger.trade("order-unpaid").unwrap().state, State::Closed);
    assert_eq!(ledger.trade("order-paid").unwrap().state, State::Paid);
    assert_eq!(ledger.trade("order-late").unwrap().state, State::Refunded);
    assert_eq!(litemall::order_status(&shop, "order-paid").await, UNPAID);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_waits_for_an_operator_until_the_certificate_is_set() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    let mut without_certificate = command(&shop, &world, &simulator);
    without_certificate.env_remove("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE");
    let process = start_overdue(&world, without_certificate).await;

    pay_late(&shop, &simulator, "order-late").await;
    wait_for_rows(&world, 1, "refunds where state = 'needs_person'").await;
    let list = String::from_utf8(world.run_cli(&["refunds", "list"]).await.stdout).unwrap();
    assert!(list.contains("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE"), "{list}");
    assert!(simulator.ledger().refunds().is_empty());
    process.stop().await;

    let process = start_overdue(&world, command(&shop, &world, &simulator)).await;
    assert_cli_succeeds(&world, &["refunds", "retry", "--all"]).await;
    wait_for_rows(&world, 1, "refunds where state = 'succeeded'").await;

    process.stop().await;
    world.close().await;
}
