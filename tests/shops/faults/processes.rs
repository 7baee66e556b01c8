//! Overdue processes whose shop database is down, or whose shop files conflict.

use tests::{World, eventually, repository};

use crate::shop::Shop;
use crate::support::mall;
use crate::support::process::{assert_cli_succeeds, http_get, wait_for_rows};

#[tokio::test(flavor = "multi_thread")]
async fn orders_wait_for_a_shop_that_is_down() {
    let world = World::new().await;
    let mut shop = Shop::open(&world, "mall").await;
    let process = shop.start_overdue(&world, &[]);
    process.wait_for_log("running").await;

    shop.server.kill().await;
    assert_cli_succeeds(&world, &["publish", "--after", "0s", "101"]).await;
    process.wait_for_log("cannot connect to").await;

    shop.server.run(&world).await;
    let closed = "select count(*) from orders where id = '101' and status = 'closed'";
    eventually("the order closes", async || world.query_i64(closed).await == 1).await;
    assert_eq!(mall::order_status(&shop, 101).await, mall::CLOSED);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_outage_is_reported_by_readyz_and_recorded_for_the_console() {
    let world = World::new().await;
    let mut shop = Shop::open(&world, "mall").await;
    let process = shop.start_overdue(&world, &[("OVERDUE_LISTEN", "127.0.0.1:0")]);
    let url = format!("{}/readyz", process.http_base().await);
    let ready = async || http_get(&url).await;
    eventually("the process is ready", async || ready().await == "ready\n").await;

    shop.server.kill().await;
    eventually("/readyz reports the database", async || {
        ready().await.contains("shop's database")
    })
    .await;
    wait_for_rows(&world, 1, "order_book where shop_problem like '%cannot connect%'").await;

    shop.server.run(&world).await;
    eventually("the process is ready again", async || ready().await == "ready\n").await;
    wait_for_rows(&world, 1, "order_book where shop_away_since is null").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_with_a_different_order_table_fails_to_start() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let process = shop.start_overdue(&world, &[]);
    process.wait_for_log("running").await;

    let mut command = world.command(&["run", "--only", "sweep"]);
    let other_file = repository("examples/shops/litemall.toml");
    let output = command.env("OVERDUE_SHOP_FILE", other_file).output().await.unwrap();

    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(2), "{text}");
    assert!(text.contains("mall.oms_order"), "{text}");

    process.stop().await;
    world.close().await;
}
