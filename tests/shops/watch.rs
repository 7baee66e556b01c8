//! The watch over the tables of a shop, by a user who may only read them.

use tests::{WatchReport, World, eventually};

use crate::shop::{NOW, Shop};

async fn report(shop: &Shop, world: &World, url: &str) -> WatchReport {
    let mut command = world.command(&["watch"]);
    command
        .env("OVERDUE_SHOP_FILE", shop.file())
        .env("OVERDUE_SHOP_DATABASE_URL", url);
    WatchReport::of(command).await
}

/// Adds an order that was created so many minutes ago. Customers have 120.
pub(crate) async fn add_order(shop: &Shop, id: u32, minutes_ago: f64) {
    let seconds = minutes_ago * 60.0;
    shop.execute(&format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status)
         values ({id}, 1, {NOW} - interval {seconds} second, 1, 0);
         insert into oms_order_item (order_id, product_sku_id, product_quantity) values ({id}, 202, 1);
         update pms_sku_stock set lock_stock = lock_stock + 1 where id = 202"
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_with_select_suffices_and_the_switch_closes_what_the_job_has_left() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    shop.execute("create user reader@'127.0.0.1' identified by 'secret'; grant select on mall.* to reader@'127.0.0.1'")
        .await;
    let reader = shop.url().replace("root", "reader:secret");
    for id in [201, 202, 203] {
        add_order(&shop, id, 130.0).await;
    }
    let (tables, digests) = (shop.tables().await, world.digests().await);
    let process = shop.run(
        &world,
        &[("OVERDUE_WATCH", "true"), ("OVERDUE_SHOP_DATABASE_URL", &reader)],
    );
    let has_recorded = async |count, condition: &str| {
        let query =
            format!("select count(*) from watched_orders, watch_mode where listed_at is not null and {condition}");
        eventually(condition, async || world.number(&query).await == count).await;
    };
    has_recorded(3, "decision = 'close'").await;

    let found = report(&shop, &world, &reader).await;
    assert!(found.has("would_close", &["201", "202", "203"]), "{found:#?}");
    let counts = ["seen", "in_shop", "close_at_once", "held"].map(|name| &found.0["pending"][name]);
    assert_eq!(counts, [6, 6, 3, 2]);
    assert!(
        found.obstacles().contains("grant select, update on `mall`.`oms_order`"),
        "{}",
        found.obstacles()
    );
    assert_eq!(found.0["stock"], "failed");
    let found = report(&shop, &world, &shop.url()).await;
    assert!(
        found.0["stock"].to_string().contains(r#""column":"lock_stock""#),
        "{found:#?}"
    );
    assert_eq!(found.obstacles(), "");
    assert_eq!((shop.tables().await, world.digests().await), (tables, digests));

    shop.execute("update oms_order set status = 4 where id = 201").await;
    shop.execute(&format!(
        "update oms_order set status = 1, payment_time = {NOW} where id = 202"
    ))
    .await;
    // Half a minute passes, after which orders of this age are read again.
    world
        .execute("update watched_orders set next_read_at = now() where decision is not null")
        .await;
    add_order(&shop, 204, 119.9).await;
    has_recorded(2, "status <> 'pending'").await;
    has_recorded(4, "decision = 'close'").await;
    let found = report(&shop, &world, &reader).await;
    assert!(
        found.has("also_closed", &["201"]) && found.has("paid_afterwards", &["202"]),
        "{found:#?}"
    );
    process.stop().await;
    let found = report(&shop, &world, &reader).await;
    assert!(found.obstacles().contains("no process sweeps"), "{}", found.obstacles());

    add_order(&shop, 205, 119.9).await;
    let process = shop.run(&world, &[("OVERDUE_SWEEP_GRACE", "1day")]);
    process
        .says("2 orders were due in the last hour and close at once; 2 are older")
        .await;
    let waiting = async || {
        shop.texts("select id from oms_order where status = 0 order by id")
            .await
    };
    eventually("the orders of the last hour close", async || {
        waiting().await == ["101", "102", "104"]
    })
    .await;
    process.says("and stay pending").await;
    let output = world.overdue(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("close 2 orders"),
        "{output:?}"
    );
    eventually("the old orders close", async || waiting().await == ["102"]).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_agrees_with_a_shop_whose_cron_job_closes_the_orders() {
    let world = World::bare(&[]).await;
    let output = world
        .command(&["demo", "--watch", "--orders", "120", "--skus", "7"])
        .output()
        .await
        .unwrap();
    let (text, errors) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    assert_eq!(output.status.code(), Some(0), "{text}{errors}");
    assert!(text.contains("Alipay's trades: exact; 120 orders"), "{text}");
    for fate in [
        "that your job never closed",
        "that your job closed although the customer had paid",
    ] {
        assert!(text.contains(fate) && !text.contains(&format!(" 0 {fate}")), "{text}");
    }
    world.close().await;
}
