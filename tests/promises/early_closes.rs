//! Orders behind views and in a service stay open if their deadline is doubtful. `tests/shops/time_zones.rs` covers
//! shop files.

use store::orders::Actor;
use tests::{ShopService, World, eventually};
use time::OffsetDateTime;

use crate::own_tables::{insert_shop_order, world_with_shop_tables};
use crate::remote_orders::with_service;

const RUN: [&str; 5] = ["run", "--sweep-every", "1s", "--sweep-grace", "1s"];

const HOUR_S: i64 = 3600;
const YEAR_S: i64 = 365 * 24 * HOUR_S;

/// Counts the orders that are parked because their deadline suggests a time zone mistake.
const PARKED: &str = "select count(*) from parked where state = 'held' and detail like '%time zones%'";

#[tokio::test(flavor = "multi_thread")]
async fn old_orders_of_a_service_wait_for_a_decision_at_the_first_start() {
    let world = World::new().await;
    let shop = ShopService::default();
    let server = shop.listen().await;
    shop.add_order("old", -YEAR_S);

    let process = world.start_command(with_service(world.command(&RUN), &server));
    process.wait_for_log("1 was overdue before Overdue first ran").await;
    process.stop().await;

    // An order that becomes due during a later outage needs no decision.
    shop.add_order("new", 0);
    let process = world.start_command(with_service(world.command(&RUN), &server));
    eventually("the new order closes", async || shop.status("new") == "closed").await;
    assert_eq!(shop.status("old"), "pending");

    // The shop's service manages its stock, so the stock flags are rejected.
    let output = world.run_cli(&["order", "close-old", "--without-stock"]).await;
    assert_eq!(output.status.code(), Some(2));

    let output = world.run_cli(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("close 1 order in the background"),
        "{output:?}"
    );
    eventually("the old order closes", async || shop.status("old") == "closed").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_order_is_parked_if_it_is_due_before_its_creation() {
    let world = World::new().await;
    let shop = ShopService::default();
    let server = shop.listen().await;
    // This row means that Overdue has run before, so old orders are not put on hold.
    world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    shop.add_order("old", -YEAR_S);
    shop.add_order("shifted", -7 * HOUR_S);
    shop.change("shifted", |order| order.created_at = Some(OffsetDateTime::now_utc()));

    let process = world.start_command(with_service(world.command(&RUN), &server));
    eventually("the shifted order is parked", async || {
        world.query_i64(PARKED).await == 1
    })
    .await;
    eventually("the old order closes", async || shop.status("old") == "closed").await;
    assert_eq!(shop.status("shifted"), "pending");

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_behind_a_view_is_parked_if_it_is_due_before_its_creation() {
    let world = world_with_shop_tables("bigint").await;
    world
        .execute("insert into order_book (is_elsewhere) values (false)")
        .await;
    let shifted = insert_shop_order(&world, "1", -7 * 3600).await;
    let due = insert_shop_order(&world, "2", -60).await;

    let actor = Actor::on_timeout("test");
    let closed = world
        .direct_close()
        .close_due(&[shifted.clone(), due.clone()], &actor, None)
        .await
        .unwrap();
    assert_eq!(closed.items.into_keys().collect::<Vec<_>>(), [due]);

    let process = world.start(&RUN);
    eventually("the shifted order is parked", async || {
        world.query_i64(PARKED).await == 1
    })
    .await;
    assert_eq!(world.status(&shifted).await, "pending");

    process.stop().await;
    world.close().await;
}
