//! No order closes early if the shop's times are not in the zone of its file. Customers of mall have two hours.

use tests::{Process, WatchReport, World, eventually};
use time::{Duration, OffsetDateTime};

use crate::shop::{NOW, Shop, id, load, output_of, wait_for_rows};

/// Orders whose customers have all their time left.
const WITH_FULL_TIME: &str = "orders where status = 'pending' and payment_deadline > now() + interval '110 minutes'";

async fn empty_mall(world: &World) -> Shop {
    let shop = Shop::open(world, "mall").await;
    shop.execute("truncate oms_order").await;
    shop
}

/// Places orders whose rows claim this age.
async fn place(shop: &Shop, ids: &[u32], age_minutes: i32) {
    let rows: Vec<String> = ids
        .iter()
        .map(|id| format!("({id}, 1, {NOW} - interval {age_minutes} minute, 1, 0)"))
        .collect();
    shop.execute(&format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status) values {}",
        rows.join(",")
    ))
    .await;
}

/// Starts Overdue, and waits until it has seen all orders.
async fn start(shop: &Shop, world: &World, settings: &[(&str, &str)]) -> Process {
    let started = OffsetDateTime::now_utc().unix_timestamp() + 1;
    let process = shop.run(world, settings);
    wait_for_rows(
        world,
        1,
        &format!("order_book where seen_until > to_timestamp({started})"),
    )
    .await;
    process
}

/// Stops Overdue, and moves the search's own records back by twelve hours.
async fn long_outage(world: &World, process: Process) {
    process.stop().await;
    world.execute("update order_book set seen_until = seen_until - interval '12 h', old_before = old_before - interval '12 h'").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_writes_utc_loses_no_order_and_learns_the_right_zone() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    place(&shop, &[1], 480).await;
    let check = output_of(shop.command(&world, &["shop", "check", &shop.file()])).await;
    assert!(
        check.contains("Not verified:\n- `time_zone`") && check.contains(r#"time_zone = "+00:00""#),
        "{check}"
    );
    let process = start(&shop, &world, &[("OVERDUE_LISTEN", "127.0.0.1:0")]).await;
    process.says("until new orders have confirmed `time_zone`").await;

    place(&shop, &[2, 3, 4], 480).await;
    wait_for_rows(&world, 3, WITH_FULL_TIME).await;
    process.says("backdated = true").await;
    for text in [
        process.log_text().replace('\\', ""),
        output_of(shop.command(&world, &["doctor"])).await,
    ] {
        assert!(
            text.contains(r#"time_zone = "+00:00""#) && !text.contains("close-old"),
            "{text}"
        );
    }
    let url = format!("{}/metrics", process.http_base().await);
    let metric = r#"overdue_shop_time_offset_seconds{fitting_time_zone="+00:00"} 28"#;
    eventually(metric, async || {
        reqwest::get(&url).await.unwrap().text().await.unwrap().contains(metric)
    })
    .await;

    // Neither `close-old` nor an outage shortens the time to pay.
    assert!(world.overdue(&["order", "close-old"]).await.status.success());
    long_outage(&world, process).await;
    place(&shop, &[5], 480).await;
    let process = start(&shop, &world, &[]).await;
    wait_for_rows(&world, 5, WITH_FULL_TIME).await;
    process.stop().await;

    // The server has no time zone tables.
    shop.edit(&[("\"+08:00\"", "\"UTC\"")]);
    let process = start(&shop, &world, &[]).await;
    wait_for_rows(
        &world,
        5,
        "orders where status = 'pending' and payment_deadline = created_at + interval '2 h'",
    )
    .await;
    let doctor = output_of(shop.command(&world, &["doctor"])).await;
    assert!(!doctor.contains("time_zone"), "{doctor}");
    assert_eq!(world.number("select count(*) from orders").await, 5);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offset_below_the_timeout_is_noticed_also_without_ascending_ids() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    shop.execute("alter table oms_order modify id varchar(64) not null")
        .await;
    place(&shop, &[1], 60).await;
    let process = start(&shop, &world, &[]).await;

    place(&shop, &[2, 3, 4], 60).await;
    // A worker may load an order before the search finds it.
    let loaded = load(&*shop.store(&world), &["2"]).await;
    assert!(
        loaded[0].deadline.instant() > OffsetDateTime::now_utc() + Duration::minutes(110),
        "{loaded:?}"
    );

    process.says("+07:00").await;
    wait_for_rows(&world, 4, WITH_FULL_TIME).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_confirmed_zone_orders_of_an_outage_and_reopened_ones_close_promptly() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    place(&shop, &[1], 20 * 60).await;
    let process = start(&shop, &world, &[]).await;
    place(&shop, &[2], 0).await;
    process.says("overdue order close-old").await;

    long_outage(&world, process).await;
    place(&shop, &[3], 180).await;
    let process = start(&shop, &world, &[]).await;
    world.becomes(&id("3"), "closed").await;

    shop.execute("update oms_order set status = 0 where id = 3").await;
    wait_for_rows(&world, 2, "order_log where order_id = '3' and to_status = 'closed'").await;
    assert_eq!(
        shop.texts("select id from oms_order where status = 0 order by id")
            .await,
        ["1", "2"]
    );
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backdated_order_closes_once_its_full_time_has_passed() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    shop.edit(&[("minutes = 120", "minutes = 0.05")]);
    let process = start(&shop, &world, &[]).await;

    place(&shop, &[1], 90 * 24 * 60).await;
    process.says("backdated = true").await;
    wait_for_rows(
        &world,
        1,
        "orders, shop_sightings where closed_at >= seen_at + interval '3 s'",
    )
    .await;
    process.stop().await;
    world.audit().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_watch_reports_an_offset_in_either_direction() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    let process = start(&shop, &world, &[("OVERDUE_WATCH", "true")]).await;

    for (ids, age_minutes, zone) in [([1, 2, 3], 150, "+05:30"), ([4, 5, 6], -60, "+09:00")] {
        place(&shop, &ids, age_minutes).await;
        let waiting = "watched_orders where decision is null and payment_deadline > now() + interval '110 minutes'";
        wait_for_rows(&world, ids[2].into(), waiting).await;

        let obstacles = WatchReport::of(shop.command(&world, &["watch"])).await.obstacles();
        assert!(
            obstacles.contains("time_zone") && obstacles.contains(zone),
            "{obstacles}"
        );
    }
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_time_that_occurred_twice_counts_as_the_later_one() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    // In this zone, clocks were put back from +09:00 to +08:00 half an hour ago.
    shop.execute(
        "insert into mysql.time_zone values (1, 'N');
         insert into mysql.time_zone_name values ('Test/Autumn', 1);
         insert into mysql.time_zone_transition_type values (1, 0, 28800, 0, 'STD'), (1, 1, 32400, 1, 'DST');
         insert into mysql.time_zone_transition values (1, unix_timestamp() - 864000, 1), (1, unix_timestamp() - 1800, 0)",
    )
    .await;
    shop.edit(&[("+08:00", "Test/Autumn")]);
    shop.allow_backdating();

    // The second occurrence is in the past, in the future, or does not exist.
    for (order, local_age, real_age) in [(1, 10, 10), (2, -20, 40), (3, 45, 105)] {
        place(&shop, &[order], local_age).await;
        let deadline = load(&*shop.store(&world), &[&order.to_string()]).await[0]
            .deadline
            .instant();

        let expected = OffsetDateTime::now_utc() + Duration::minutes(120 - real_age);
        assert!(
            (deadline - expected).abs() < Duration::minutes(10),
            "order {order}: {deadline}"
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_a_common_trade_wait_for_the_one_that_is_postponed() {
    let world = World::new().await;
    let shop = empty_mall(&world).await;
    shop.edit(&[(
        "order_sn as trade_no from oms_order where id in (:orders)",
        "'joint' as trade_no from oms_order where id in (:orders, 1, 2)",
    )]);
    place(&shop, &[1], 9000).await;
    place(&shop, &[2], 480).await;

    let loaded = load(&*shop.store(&world), &["1"]).await;
    assert!(loaded[0].deadline.instant() > OffsetDateTime::now_utc(), "{loaded:?}");
    world.close().await;
}
