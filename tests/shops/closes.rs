use std::collections::BTreeSet;

use connector::OrderLookup;
use order::OrderStatus;
use store::{Actor, ItemReply};
use tests::{World, eventually, read};

use crate::shop::{Shop, Tables, id, load};

/// Returns the differences in the form of the expected ones. Times of this run are `now`.
fn differences(before: &Tables, after: &Tables, start: &str, end: &str) -> BTreeSet<String> {
    let shown = |value: &Option<String>| match value {
        None => "null".to_owned(),
        Some(text) if text.as_str() >= start && text.as_str() <= end => "now".to_owned(),
        Some(text) => text.clone(),
    };
    let mut found = BTreeSet::new();
    for ((table, key), row) in after {
        let old = before.get(&(table.clone(), key.clone()));
        for (column, value) in row {
            match old {
                None if value.is_some() => found.insert(format!("{table} +{key} {column} {}", shown(value))),
                Some(old) if old[column] != *value => found.insert(format!("{table} {key} {column} {}", shown(value))),
                _ => false,
            };
        }
    }
    let gone = before.keys().filter(|key| !after.contains_key(*key));
    found.extend(gone.map(|(table, key)| format!("{table} {key} is gone")));
    found
}

/// Tests the current and the released file of a shop.
async fn closes(name: &'static str, table: &str, key: &str) {
    for is_released in [false, true] {
        let world = World::new().await;
        let shop = Shop::open(&world, name).await;
        if is_released {
            shop.use_released_file();
        }
        assert_closes(world, shop, table, key).await;
    }
}

/// Publishes the IDs of all orders, and compares what this changes in the shop's tables with the expected changes.
async fn assert_closes(world: World, shop: Shop, table: &str, key: &str) {
    let name = shop.name;
    let expected = read(&format!("tests/shops/tables/{name}.expected"));
    let (due, expected): (Vec<&str>, Vec<&str>) = expected.lines().partition(|line| line.starts_with("close "));
    let all = shop.texts(&format!("select {key} from {table} order by 1")).await;
    let ids: Vec<_> = all.iter().map(|text| id(text)).collect();

    let database = shop.database();
    let (now, orders) = database.load(&ids).await.unwrap();
    let found = ids.iter().filter_map(|id| match &orders[id] {
        OrderLookup::Order(order) if order.status == OrderStatus::Pending && order.deadline.is_past(now) => {
            let trades = order
                .trades
                .iter()
                .map(|trade| format!(" {}:{}", trade.gateway, trade.trade_no));
            Some(format!(
                "close {id} {}{}",
                order.amount.minor,
                trades.collect::<String>()
            ))
        }
        OrderLookup::Order(_) => None,
        other => panic!("{id}: {other:?}"),
    });
    assert_eq!(found.collect::<Vec<_>>(), due);

    let local_time = "select date_add(utc_timestamp(), interval 8 hour)";
    let (before, start) = (shop.tables().await, shop.texts(local_time).await.remove(0));
    let process = shop.run(&world, &[]);
    let mut arguments = vec!["publish", "--after", "1s"];
    arguments.extend(all.iter().map(String::as_str));
    let published = world.overdue(&arguments).await;
    assert!(published.status.success(), "{published:?}");
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("the due orders are closed", async || {
        world.number(closed).await == due.len() as i64
    })
    .await;
    process.stop().await;
    let end = shop.texts(local_time).await.remove(0);
    let after = shop.tables().await;
    let expected: BTreeSet<String> = expected.into_iter().map(str::to_owned).collect();
    assert_eq!(differences(&before, &after, &start, &end), expected);

    // A second close changes nothing, whether the order has ended before or since it was loaded.
    let store = shop.store(&world);
    let texts: Vec<&str> = all.iter().map(String::as_str).collect();
    let requests = load(&*store, &texts).await;
    let due: Vec<&str> = due.iter().filter_map(|line| line.split(' ').nth(1)).collect();
    let again = requests
        .into_iter()
        .filter(|request| due.contains(&request.id.as_str()))
        .collect::<Vec<_>>();
    let reply = store.settle(&again, &Actor::on_timeout("test"), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| *item == ItemReply::Changed),
        "{reply:?}"
    );
    assert_eq!(shop.tables().await, after);
    world.audit().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_mall_close_as_the_shop_closes_them() {
    closes("mall", "oms_order", "id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_yudao_close_as_the_shop_closes_them() {
    closes("yudao", "trade_order", "id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_litemall_close_as_the_shop_closes_them() {
    closes("litemall", "litemall_order", "id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_mall4j_close_as_the_shop_closes_them() {
    closes("mall4j", "tz_order", "order_id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn points_of_two_orders_that_close_together_are_recorded_one_after_the_other() {
    let world = World::new().await;
    let shop = Shop::open(&world, "yudao").await;
    assert_running_balance(world, shop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_released_file_of_yudao_records_the_same_balances() {
    let world = World::new().await;
    let shop = Shop::open(&world, "yudao").await;
    shop.use_released_file();
    assert_running_balance(world, shop).await;
}

async fn assert_running_balance(world: World, shop: Shop) {
    shop.execute(
        "update trade_order set use_point = 7 where id = 1002;
         update trade_order set user_id = (select * from (select user_id from trade_order where id = 1001) first) where id = 1002",
    )
    .await;
    let points =
        "select concat_ws(' ', biz_id, point, total_point - (select point from member_user where id = user_id))
                  from member_point_record order by id desc limit 2";
    let store = shop.store(&world);
    let reply = store
        .settle(
            &load(&*store, &["1001", "1002"]).await,
            &Actor::on_timeout("test"),
            None,
        )
        .await
        .unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    assert_eq!(shop.texts(points).await, ["1002 7 0", "1001 50 -7"]);
    world.close().await;
}
