//! The recipes of `docs/guides/payment-recipes.md` for bank transfers and for orders paid in parts work as written.

use store::orders::Actor;
use tests::manual::{code_blocks, section};
use tests::{Stock, World};

use crate::helpers::{count_rows, run_ok};
use crate::remote_orders::id;

/// Runs the first SQL block under `heading`.
async fn run_recipe(world: &World, heading: &str) {
    let blocks = code_blocks(&section("docs/guides/payment-recipes.md", heading), "sql");
    world.execute(&blocks[0]).await;
}

/// Lets the deadline of an order pass, and closes it.
async fn time_out(world: &World, order: &str) {
    world.set_deadline(&id(order), -1.0).await;
    world
        .direct_close()
        .close_due(&[id(order)], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(&id(order)).await, "closed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bank_transfer_extends_the_deadline_skips_the_gateway_and_may_arrive_late() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    world
        .execute("insert into gateways (name, is_default, default_since) values ('wechat', true, now())")
        .await;
    run_ok(
        &world,
        &["order", "create", "842317", "--item", "tea=2", "--amount-minor", "1999"],
    )
    .await;

    // The recipe can safely run twice.
    for _ in 0..2 {
        run_recipe(&world, "Bank transfers and cash").await;
    }
    assert_eq!(
        count_rows(&world, "orders where payment_deadline > now() + '6 days'").await,
        1
    );

    // The transfer arrives after the order has closed.
    time_out(&world, "842317").await;
    run_ok(
        &world,
        &["order", "reopen", "842317", "--reason", "the transfer has arrived"],
    )
    .await;
    run_ok(
        &world,
        &["order", "pay", "842317", "--transaction-id", "bank:2026-1187"],
    )
    .await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(8));

    world.assert_audit_clean().await;
    world.close().await;
}

async fn world_with_order_in_parts() -> World {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    run_recipe(&world, "Orders paid in parts").await;
    world
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_deposit_releases_the_stock() {
    let world = world_with_order_in_parts().await;

    time_out(&world, "842318_deposit").await;
    run_ok(&world, &["order", "cancel", "842318_balance"]).await;

    assert_eq!(world.stock_levels("tea").await, Stock::available(10));

    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_balance_releases_the_stock() {
    let world = world_with_order_in_parts().await;

    run_ok(&world, &["order", "pay", "842318_deposit"]).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));

    time_out(&world, "842318_balance").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));

    world.assert_audit_clean().await;
    world.close().await;
}
