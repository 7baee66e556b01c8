//! The recipes of `docs/payments.md` for bank transfers and for orders paid in parts work as written.

use store::Actor;
use tests::manual::{code_blocks, section};
use tests::{Stock, World};

use crate::remote_orders::id;

async fn follow(world: &World, heading: &str) {
    world
        .execute(&code_blocks(&section("docs/payments.md", heading), "sql")[0])
        .await;
}

/// Lets the deadline of an order pass, and closes it.
async fn time_out(world: &World, order: &str) {
    world.set_deadline(&id(order), -1.0).await;
    world
        .store()
        .close_due(&[id(order)], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(&id(order)).await, "closed");
}

async fn run(world: &World, arguments: &[&str]) {
    let output = world.run_cli(arguments).await;
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_has_days_needs_no_gateway_and_may_come_late() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    world
        .execute("insert into gateways (name, is_default, default_since) values ('wechat', true, now())")
        .await;
    run(
        &world,
        &["order", "create", "842317", "--item", "tea=2", "--amount-minor", "1999"],
    )
    .await;
    for _ in 0..2 {
        follow(&world, "Bank transfers and cash").await;
    }
    assert_eq!(
        world
            .query_i64("select count(*) from orders where payment_deadline > now() + '6 days'")
            .await,
        1
    );
    time_out(&world, "842317").await;
    run(
        &world,
        &["order", "reopen", "842317", "--reason", "the transfer has arrived"],
    )
    .await;
    run(
        &world,
        &["order", "pay", "842317", "--transaction-id", "bank:2026-1187"],
    )
    .await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(8));
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stock_of_an_order_in_parts_returns_whichever_part_is_not_paid() {
    for is_deposit_paid in [false, true] {
        let world = World::new().await;
        world.add_stock("tea", 10).await;
        follow(&world, "Orders paid in parts").await;
        if is_deposit_paid {
            run(&world, &["order", "pay", "842318_deposit"]).await;
            assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));
            time_out(&world, "842318_balance").await;
        } else {
            time_out(&world, "842318_deposit").await;
            run(&world, &["order", "cancel", "842318_balance"]).await;
        }
        assert_eq!(world.stock_levels("tea").await, Stock::available(10));
        world.assert_audit_clean().await;
        world.close().await;
    }
}
