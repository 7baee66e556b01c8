//! `overdue dev` with a shop file.

use tests::{DevFolder, World, eventually};

use crate::shop::Shop;
use crate::support::mall;

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_is_only_watched_until_close_or_go_live() {
    let _permit = tests::heavy_load_permit().await;
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    mall::add_order(&shop, 201, 130.0).await;
    let tables = shop.tables().await;

    let folder = DevFolder::create();
    std::fs::copy(shop.file_path(), folder.path().join("shop.toml")).unwrap();
    let start = async |flags: &[&str]| {
        let mut command = folder.overdue(&["dev", "--shop-file", "shop.toml"]);
        command.args(flags).env("OVERDUE_SHOP_DATABASE_URL", shop.url());
        DevFolder::start(command).await
    };

    // By default, the overdue order is reported and nothing changes.
    let dev = start(&[]).await;
    // The settings also work in another folder. `watch` exits with 1 if it has findings.
    let report = async || {
        folder
            .second_terminal("cd /; overdue watch --json || test $? = 1")
            .await
    };
    eventually("the watch has the overdue order", async || {
        report().await.contains(r#""close_at_once": 1"#)
    })
    .await;
    dev.stop().await;
    assert_eq!(shop.tables().await, tables);

    // With `--close`, it is closed.
    let dev = start(&["--close"]).await;
    mall::wait_until_closed(&shop, 201).await;
    dev.stop().await;

    // `go-live` switches a running process from watching to closing.
    mall::add_order(&shop, 202, 130.0).await;
    let dev = start(&[]).await;
    eventually("the watch has the next order", async || {
        report().await.contains(r#""id": "202""#)
    })
    .await;
    folder.second_terminal("overdue go-live --force").await;
    mall::wait_until_closed(&shop, 202).await;
    dev.stop().await;
    world.close().await;
}
