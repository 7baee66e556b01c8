//! Early queries during a dry run, and after its end. `tests/shops/watch.rs` covers shop files.

use gateway_sim::Simulator;
use tests::{DatabaseRoles, ShopService, World, eventually, fast_gateway_command, simulator};
use time::{Duration, OffsetDateTime};
use tokio::process::Command;

use super::{assert_group, report, wait_for_initial_listing, wait_for_watched_orders};
use crate::remote_orders::with_service;

fn run_command(world: &World, simulator: &Simulator, roles: &str, mode: &str) -> Command {
    let mut command = fast_gateway_command(world, simulator, roles);
    command.args([mode, "--early-queries", "1s,5s,15s", "--gateway", "wechat"]);
    command
}

/// Pays a trade so long ago that the shop's callback has had its time.
fn pay_earlier(simulator: &Simulator, trade_no: &str) {
    assert!(simulator.ledger().pay(trade_no));
    simulator
        .ledger()
        .set_paid_at(trade_no, Some(OffsetDateTime::now_utc() - Duration::seconds(40)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missed_payment_is_only_reported_until_the_switch() {
    let world = World::new().await;
    let simulator = simulator().await;
    let roles = DatabaseRoles::create(&world).await;
    let start = |mode| {
        let mut command = run_command(&world, &simulator, "worker,sweep", mode);
        command.env("OVERDUE_DATABASE_URL", roles.url("worker"));
        world.start_command(command)
    };

    world.add_stock("tea", 10).await;
    let id = world.order_at_gateway(&simulator, &[]).await.id;
    let wait = "update orders set created_at = now() - interval '5 minutes', payment_deadline = now() + '1 hour';
                update payments set ask_at = now() + '1 hour', early_at = null";
    world.execute(wait).await;
    pay_earlier(&simulator, id.as_str());
    let before = world.table_digests().await;

    let process = start("--watch");
    wait_for_watched_orders(&world, 1, "decision = 'pay'").await;
    assert_group(&report(&world).await, "missed_payments", &[id.as_str()]);

    let text = String::from_utf8(world.run_cli(&["watch"]).await.stdout).unwrap();
    assert!(
        text.contains("1 payment of 19.99 CNY\n  1 whose order was still pending"),
        "{text}"
    );
    process.stop().await;
    assert_eq!(world.table_digests().await, before);

    let process = start("--watch=false");
    world.wait_for_status(&id, "paid").await;

    process.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_a_service_needs_no_second_message_after_the_switch() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = ShopService::default();
    let server = shop.listen().await;
    let start = |mode| {
        let command = run_command(&world, &simulator, "relay,worker,sweep", mode);
        world.start_command(with_service(command, &server))
    };

    shop.add_order("missed-1", 3600);
    simulator.ledger().open("missed-1", 1999, "CNY");
    pay_earlier(&simulator, "missed-1");

    let process = start("--watch");
    wait_for_initial_listing(&world).await;
    world.amqp_client().await.publish_due(b"missed-1").await;
    wait_for_watched_orders(&world, 1, "decision = 'pay'").await;
    process.stop().await;
    assert_eq!(shop.calls("/orders/settle") + shop.calls("/orders/note"), 0);

    let process = start("--watch=false");
    eventually("the payment is recorded", async || shop.status("missed-1") == "paid").await;

    process.stop().await;
    world.close().await;
}
