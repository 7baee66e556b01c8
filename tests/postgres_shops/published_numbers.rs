//! Messages that name orders by their numbers. No search runs in these tests, so only a message can close an order.

use lapin::BasicProperties;
use tests::{Process, World};

use crate::shop::{Shop, id};

/// Opens a shop whose orders 1 to 3 are overdue, and whose order 4 is not.
async fn shop_with_numbers(number: &str) -> Shop {
    let shop = Shop::empty(World::new().await).await;
    shop.execute(r#"alter table "Order" add sn text"#).await;
    for id in 1..=4 {
        shop.place(id).await;
    }

    shop.execute(&format!(
        r#"update "Order" set sn = {number};
           update "Order" set "placedAt" = now() - interval '1 hour' where id < 4"#
    ))
    .await;
    shop.edit_file("[close]", "number = 'sn'\nbackdated = true\n[close]");
    shop
}

fn start_worker(shop: &Shop) -> Process {
    shop.world.start_command(shop.command(&["run", "--only", "worker"]))
}

async fn publish(shop: &Shop, body: &str) {
    let amqp = shop.world.amqp_client().await;
    amqp.publish("overdue.timeouts", "", body.as_bytes(), BasicProperties::default())
        .await;
}

async fn wait_until_loaded(shop: &Shop, id: u32) {
    shop.wait_for_row(&format!("orders where id = '{id}'")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_cannot_be_an_id_is_a_number() {
    let shop = shop_with_numbers("'SN' || id").await;
    let worker = start_worker(&shop);

    publish(&shop, r#"["SN1", "SN4", 3]"#).await;

    wait_until_loaded(&shop, 4).await;
    shop.wait_for_state("EXPIRED UNPAID EXPIRED UNPAID, stock 96").await;

    // A number must lead to exactly one order.
    shop.execute(r#"update "Order" set sn = 'SN2' where id = 4"#).await;
    publish(&shop, r#"["SN2", "sn2"]"#).await;
    shop.wait_for_row("parked where detail like '%both have the number SN2%'")
        .await;
    shop.wait_for_row("parked where detail = 'no order has this number'")
        .await;
    assert_eq!(shop.state().await, "EXPIRED UNPAID EXPIRED UNPAID, stock 96");

    worker.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_number_is_not_taken_for_the_id_of_another_order() {
    // The orders 1 to 4 have the numbers 4 to 1.
    let shop = shop_with_numbers("5 - id").await;
    shop.edit_file("[close]", "published_as = 'number'\n[close]");
    let worker = start_worker(&shop);

    publish(&shop, "1").await;
    wait_until_loaded(&shop, 4).await;
    publish(&shop, "2").await;
    shop.wait_for_state("UNPAID UNPAID EXPIRED UNPAID, stock 94").await;

    // The name remains a number while its message is retried, parked and requeued.
    shop.execute(r#"update "Order" set sn = null where id in (2, 4)"#).await;
    publish(&shop, "1").await;
    shop.wait_for_row("parked where reason = 'unknown_order'").await;
    shop.execute(r#"update "Order" set sn = '1' where id = 2"#).await;
    let requeue = shop.command(&["parked", "requeue", "--all"]).output().await.unwrap();
    assert!(requeue.status.success(), "{requeue:?}");
    shop.wait_for_state("UNPAID EXPIRED EXPIRED UNPAID, stock 96").await;

    worker.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_key_a_name_that_can_be_an_id_is_one_and_the_advice_names_the_key() {
    let shop = shop_with_numbers("case id when 2 then 1 else 2027000 + id end").await;
    let worker = start_worker(&shop);

    publish(&shop, "[1, 2027003]").await;
    shop.wait_for_row("parked where reason = 'unknown_order'").await;
    assert_eq!(shop.state().await, "EXPIRED UNPAID UNPAID UNPAID, stock 94");

    let groups = shop.command(&["parked", "groups"]).output().await.unwrap();
    assert!(
        String::from_utf8_lossy(&groups.stdout).contains("published_as"),
        "{groups:?}"
    );

    worker.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_follows_a_number() {
    let shop = shop_with_numbers("'SN' || id").await;
    assert!(
        shop.command(&["watch", "start"])
            .output()
            .await
            .unwrap()
            .status
            .success()
    );
    let worker = start_worker(&shop);

    publish(&shop, "SN2").await;

    shop.wait_for_row("watched_orders where order_id = '2' and decision = 'close'")
        .await;
    worker.stop().await;
    shop.finish().await;
}

#[tokio::test]
async fn a_large_table_is_searched_only_with_an_index() {
    let shop = Shop::open().await;
    shop.execute(
        r#"alter table "Order" add sn text;
           insert into "Order" (id, sn) select n, 'SN' || n from generate_series(4, 12000) n; analyze "Order""#,
    )
    .await;
    shop.edit_file("[close]", "number = 'sn'\n[close]");
    let numbers: Vec<_> = (4..604).map(|number| id(&format!("SN{number}"))).collect();

    // The failure does not affect a name that is an ID.
    let found = shop.connector().orders_numbered(&[id("SN4"), id("1")]).await.unwrap();
    assert!(
        found[&id("SN4")].as_ref().unwrap_err().contains("create index"),
        "{found:?}"
    );
    assert_eq!(found.len(), 1);

    shop.execute(r#"create index on "Order" (sn)"#).await;
    let found = shop.connector().orders_numbered(&numbers).await.unwrap();
    assert_eq!(found.values().flatten().filter(|orders| orders.len() == 1).count(), 600);
    shop.finish().await;
}
