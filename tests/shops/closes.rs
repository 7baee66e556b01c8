//! The files for the known shops change exactly the rows in `tables/*.expected`, whose format `main.rs` describes.

use std::collections::BTreeSet;

use order::OrderId;
use shop_types::ShopStatus;
use store::orders::ItemReply;
use tests::{World, read};

use crate::shop::{NOW, Shop, Tables};
use crate::support::orders::{assert_all_done, id, load_for_close, settle};
use crate::support::process::{assert_cli_succeeds, wait_for_rows};

/// Returns the changes in the format of the `.expected` files. Times from `start` to `end` are shown as `now`.
fn differences(before: &Tables, after: &Tables, start: &str, end: &str) -> BTreeSet<String> {
    let display = |value: &Option<String>| match value {
        None => "null".to_owned(),
        Some(text) if text.as_str() >= start && text.as_str() <= end => "now".to_owned(),
        Some(text) => text.clone(),
    };

    let mut changes = BTreeSet::new();
    for ((table, key), row) in after {
        let old = before.get(&(table.clone(), key.clone()));
        for (column, value) in row {
            let line = match old {
                None if value.is_some() => format!("{table} +{key} {column} {}", display(value)),
                Some(old) if old[column] != *value => format!("{table} {key} {column} {}", display(value)),
                _ => continue,
            };
            changes.insert(line);
        }
    }

    let deleted = before.keys().filter(|key| !after.contains_key(*key));
    changes.extend(deleted.map(|(table, key)| format!("{table} {key} is gone")));
    changes
}

/// Tests the current and the released files of a shop.
async fn assert_all_files_close(name: &'static str, table: &str, key: &str) {
    for release in [None, Some(33), Some(38), Some(46)] {
        let world = World::new().await;
        let shop = Shop::open(&world, name).await;
        if let Some(schema) = release {
            shop.use_released_file(schema);
        }
        assert_closes(world, shop, table, key).await;
    }
}

/// Publishes the IDs of all orders, and compares what this changes in the shop's tables with the expected changes.
async fn assert_closes(world: World, shop: Shop, table: &str, key: &str) {
    let name = shop.name;
    let expected = read(&format!("tests/shops/tables/{name}.expected"));
    let (due_lines, change_lines): (Vec<&str>, Vec<&str>) =
        expected.lines().partition(|line| line.starts_with("close "));

    let all_ids = shop
        .query_column(&format!("select {key} from {table} order by 1"))
        .await;
    assert_eq!(describe_due_orders(&shop, &all_ids).await, due_lines);

    let before = shop.tables().await;
    let start = local_time(&shop).await;
    publish_and_wait(&world, &shop, &all_ids, due_lines.len()).await;
    let end = local_time(&shop).await;
    let after = shop.tables().await;

    let expected_changes: BTreeSet<String> = change_lines.into_iter().map(str::to_owned).collect();
    assert_eq!(differences(&before, &after, &start, &end), expected_changes);

    // Closing the same orders again changes nothing.
    let store = shop.store(&world);
    let due_ids: Vec<&str> = due_lines.iter().filter_map(|line| line.split(' ').nth(1)).collect();
    let mut requests = load_for_close(&*store, &all_ids).await;
    requests.retain(|request| due_ids.contains(&request.id.as_str()));
    let reply = settle(&*store, &requests).await;
    assert!(
        reply.items.values().all(|item| *item == ItemReply::Changed),
        "{reply:?}"
    );
    assert_eq!(shop.tables().await, after);

    world.assert_audit_clean().await;
    world.close().await;
}

/// Returns a line `close ID AMOUNT GATEWAY:TRADE…` for each of these orders that is due.
async fn describe_due_orders(shop: &Shop, ids: &[String]) -> Vec<String> {
    let ids: Vec<OrderId> = ids.iter().map(|text| id(text)).collect();
    let (now, orders) = shop.connector().load(&ids).await.unwrap();

    let mut lines = Vec::new();
    for id in &ids {
        let Ok(order) = &orders[id] else {
            panic!("{id}: {:?}", orders[id])
        };
        if order.status != ShopStatus::Pending || !order.deadline.is_past(now) {
            continue;
        }

        let mut line = format!("close {id} {}", order.amount.minor);
        for trade in order.trades() {
            line += &format!(" {}:{}", trade.gateway, trade.trade_no);
        }
        lines.push(line);
    }
    lines
}

async fn local_time(shop: &Shop) -> String {
    shop.query_column(&format!("select {NOW}")).await.remove(0)
}

/// Publishes a timeout for each order, and runs Overdue until `due_count` orders are closed.
async fn publish_and_wait(world: &World, shop: &Shop, ids: &[String], due_count: usize) {
    let process = shop.start_overdue(world, &[]);

    let mut arguments = vec!["publish", "--after", "1s"];
    arguments.extend(ids.iter().map(String::as_str));
    assert_cli_succeeds(world, &arguments).await;

    wait_for_rows(world, due_count as i64, "orders where status = 'closed'").await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_mall_close_as_the_shop_closes_them() {
    assert_all_files_close("mall", "oms_order", "id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_yudao_close_as_the_shop_closes_them() {
    assert_all_files_close("yudao", "trade_order", "id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_litemall_close_as_the_shop_closes_them() {
    assert_all_files_close("litemall", "litemall_order", "id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_mall4j_close_as_the_shop_closes_them() {
    assert_all_files_close("mall4j", "tz_order", "order_id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_close_together_record_a_running_points_balance() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "yudao").await;
    assert_running_balance(world, shop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_released_file_of_yudao_records_the_same_balances() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "yudao").await;
    shop.use_released_file(33);
    assert_running_balance(world, shop).await;
}

/// Closes two orders of one member together. Order 1001 returns 50 points, and order 1002 returns 7.
async fn assert_running_balance(world: World, shop: Shop) {
    shop.execute(
        "update trade_order set use_point = 7 where id = 1002;
         update trade_order set user_id = (select * from (select user_id from trade_order where id = 1001) first)
         where id = 1002",
    )
    .await;

    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["1001", "1002"]).await;
    assert_all_done(&settle(&*store, &requests).await);

    // Each record as: order, returned points, and recorded balance minus final balance.
    let points = "
            select concat_ws(' ', biz_id, point, total_point - (select point from member_user where id = user_id))
            from member_point_record order by id desc limit 2";
    assert_eq!(shop.query_column(points).await, ["1002 7 0", "1001 50 -7"]);
    world.close().await;
}
