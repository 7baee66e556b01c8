//! No order closes early if the shop stores times in another zone than its file declares.
//!
//! mall's file declares +08:00 and a payment timeout of two hours. The tests simulate a different zone by backdating
//! new orders.

use tests::{Process, WatchReport, World, eventually};
use time::{Duration, OffsetDateTime};

use crate::shop::{NOW, Shop};
use crate::support::orders::{id, load_for_close};
use crate::support::process::{assert_cli_succeeds, assert_contains_all, http_get, output_of, wait_for_rows};

/// Apparent age of a new order if the shop writes UTC.
const UTC_AGE_MINUTES: i32 = 8 * 60;

/// Orders whose customers have all their time left.
const WITH_FULL_TIME: &str = "orders where status = 'pending' and payment_deadline > now() + interval '110 minutes'";

async fn open_empty_mall(world: &World) -> Shop {
    let shop = Shop::open(world, "mall").await;
    shop.execute("truncate oms_order").await;
    shop
}

/// Places orders whose creation time is `age_minutes` in the past.
async fn place_orders(shop: &Shop, ids: &[u32], age_minutes: i32) {
    let rows: Vec<String> = ids
        .iter()
        .map(|id| format!("({id}, 1, {NOW} - interval {age_minutes} minute, 1, 0)"))
        .collect();
    let insert = format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status) values {}",
        rows.join(",")
    );
    shop.execute(&insert).await;
}

/// Starts Overdue, and waits until it has seen all orders.
async fn start_overdue(shop: &Shop, world: &World, settings: &[(&str, &str)]) -> Process {
    let started = OffsetDateTime::now_utc().unix_timestamp() + 1;
    let process = shop.start_overdue(world, settings);
    let rows = format!("order_book where seen_until > to_timestamp({started})");
    wait_for_rows(world, 1, &rows).await;
    process
}

/// Stops Overdue, and moves the search's own records back by twelve hours.
async fn simulate_long_outage(world: &World, process: Process) {
    process.stop().await;
    let backdate = "update order_book
                    set seen_until = seen_until - interval '12 h', old_before = old_before - interval '12 h'";
    world.execute(backdate).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_a_shop_that_writes_utc_keep_their_time_and_the_right_zone_is_suggested() {
    let world = World::new().await;
    let shop = open_empty_mall(&world).await;

    // An existing order may simply be old, so the zone is only unverified.
    place_orders(&shop, &[1], UTC_AGE_MINUTES).await;
    let check = output_of(shop.command(&world, &["shop", "check", &shop.file_path()])).await;
    assert_contains_all(&check, &["Not verified:\n- `time_zone`", r#"time_zone = "+00:00""#]);
    let process = start_overdue(&shop, &world, &[("OVERDUE_LISTEN", "127.0.0.1:0")]).await;
    process
        .wait_for_log("do not close them yet: if `time_zone` in the shop file is wrong")
        .await;

    // New orders prove the offset, which the log, `doctor` and the metrics report.
    place_orders(&shop, &[2, 3, 4], UTC_AGE_MINUTES).await;
    wait_for_rows(&world, 3, WITH_FULL_TIME).await;
    process.wait_for_log("backdated = true").await;
    for text in [
        process.log_text().replace('\\', ""),
        output_of(shop.command(&world, &["doctor"])).await,
    ] {
        assert!(text.contains(r#"time_zone = "+00:00""#), "{text}");
        assert!(!text.contains("close-old"), "{text}");
    }

    // The offset is about 28,800 seconds.
    let url = format!("{}/metrics", process.http_base().await);
    let metric = r#"overdue_shop_time_offset_seconds{fitting_time_zone="+00:00"} 28"#;
    eventually(metric, async || http_get(&url).await.contains(metric)).await;

    // Neither `close-old` nor an outage shortens the time to pay.
    assert_cli_succeeds(&world, &["order", "close-old"]).await;
    simulate_long_outage(&world, process).await;
    place_orders(&shop, &[5], UTC_AGE_MINUTES).await;
    let process = start_overdue(&shop, &world, &[]).await;
    wait_for_rows(&world, 5, WITH_FULL_TIME).await;
    process.stop().await;

    // With the right zone, new deadlines follow the rows. `UTC` works although the server has no time zone tables.
    shop.edit_file(&[("\"+08:00\"", "\"UTC\"")]);
    let process = start_overdue(&shop, &world, &[]).await;
    place_orders(&shop, &[6], UTC_AGE_MINUTES).await;
    wait_for_rows(
        &world,
        1,
        "orders where id = '6' and payment_deadline = created_at + interval '2 h'",
    )
    .await;
    wait_for_rows(&world, 6, WITH_FULL_TIME).await;
    let doctor = output_of(shop.command(&world, &["doctor"])).await;
    assert!(!doctor.contains("time_zone"), "{doctor}");
    assert_eq!(world.query_i64("select count(*) from orders").await, 6);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offset_below_the_timeout_is_detected_even_without_ascending_ids() {
    let world = World::new().await;
    let shop = open_empty_mall(&world).await;
    shop.execute("alter table oms_order modify id varchar(64) not null")
        .await;
    place_orders(&shop, &[1], 60).await;
    let process = start_overdue(&shop, &world, &[]).await;

    place_orders(&shop, &[2, 3, 4], 60).await;
    // A worker may load an order before the search finds it.
    let loaded = load_for_close(&*shop.store(&world), &["2"]).await;
    assert!(
        loaded[0].deadline.instant() > OffsetDateTime::now_utc() + Duration::minutes(110),
        "{loaded:?}"
    );

    process.wait_for_log("+07:00").await;
    wait_for_rows(&world, 4, WITH_FULL_TIME).await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_confirmed_zone_orders_of_an_outage_close_promptly_but_reopened_ones_wait() {
    let world = World::new().await;
    let shop = open_empty_mall(&world).await;
    place_orders(&shop, &[1], 20 * 60).await;
    let process = start_overdue(&shop, &world, &[]).await;

    // A new order with the current time confirms the zone.
    place_orders(&shop, &[2], 0).await;
    process.wait_for_log("overdue order close-old").await;

    simulate_long_outage(&world, process).await;
    place_orders(&shop, &[3], 180).await;
    let process = start_overdue(&shop, &world, &[]).await;
    world.wait_for_status(&id("3"), "closed").await;

    // The shop reopens the order.
    shop.execute("update oms_order set status = 0 where id = 3").await;
    wait_for_rows(&world, 1, &format!("{WITH_FULL_TIME} and id = '3'")).await;
    let query = "select id from oms_order where status = 0 order by id";
    assert_eq!(shop.query_column(query).await, ["1", "2", "3"]);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backdated_order_closes_once_its_full_time_has_passed() {
    let world = World::new().await;
    let shop = open_empty_mall(&world).await;
    shop.edit_file(&[("minutes = 120", "minutes = 0.05")]);
    let process = start_overdue(&shop, &world, &[]).await;

    place_orders(&shop, &[1], 90 * 24 * 60).await;
    process.wait_for_log("backdated = true").await;
    let rows = "orders, shop_sightings where closed_at >= seen_at + interval '3 s'";
    wait_for_rows(&world, 1, rows).await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_watch_reports_an_offset_in_either_direction() {
    let world = World::new().await;
    let shop = open_empty_mall(&world).await;
    let process = start_overdue(&shop, &world, &[("OVERDUE_WATCH", "true")]).await;

    for (ids, age_minutes, zone) in [([1, 2, 3], 150, "+05:30"), ([4, 5, 6], -60, "+09:00")] {
        place_orders(&shop, &ids, age_minutes).await;
        let waiting = "watched_orders where decision is null and payment_deadline > now() + interval '110 minutes'";
        // IDs count from 1, so the last one is the number of orders so far.
        wait_for_rows(&world, ids[2].into(), waiting).await;

        let blockers = WatchReport::of(shop.command(&world, &["watch"])).await.blockers();
        assert_contains_all(&blockers, &["time_zone", zone]);
    }

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_time_that_occurred_twice_counts_as_the_later_one() {
    let world = World::without_broker().await;
    let shop = open_empty_mall(&world).await;
    // In this zone, clocks were put back from +09:00 to +08:00 half an hour ago.
    shop.execute(
        "insert into mysql.time_zone values (1, 'N');
         insert into mysql.time_zone_name values ('Test/Autumn', 1);
         insert into mysql.time_zone_transition_type values (1, 0, 28800, 0, 'STD'), (1, 1, 32400, 1, 'DST');
         insert into mysql.time_zone_transition
             values (1, unix_timestamp() - 864000, 1), (1, unix_timestamp() - 1800, 0)",
    )
    .await;
    shop.edit_file(&[("+08:00", "Test/Autumn")]);
    shop.allow_backdating();

    for (order, apparent_age_minutes, real_age_minutes) in [
        (1, 10, 10),  // The second occurrence is in the past.
        (2, -20, 40), // The second occurrence is in the future.
        (3, 45, 105), // The time occurred only once.
    ] {
        place_orders(&shop, &[order], apparent_age_minutes).await;
        let requests = load_for_close(&*shop.store(&world), &[order.to_string()]).await;
        let deadline = requests[0].deadline.instant();

        let expected = OffsetDateTime::now_utc() + Duration::minutes(120 - real_age_minutes);
        assert!(
            (deadline - expected).abs() < Duration::minutes(10),
            "order {order}: {deadline}"
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_a_common_trade_wait_for_the_one_that_is_postponed() {
    let world = World::without_broker().await;
    let shop = open_empty_mall(&world).await;
    shop.edit_file(&[(
        "order_sn as trade_no from oms_order where id in (:orders)",
        "'joint' as trade_no from oms_order where id in (:orders, 1, 2)",
    )]);

    // Order 1 is overdue in any zone, but order 2 may be new.
    place_orders(&shop, &[1], 9000).await;
    place_orders(&shop, &[2], UTC_AGE_MINUTES).await;

    let loaded = load_for_close(&*shop.store(&world), &["1"]).await;
    assert!(loaded[0].deadline.instant() > OffsetDateTime::now_utc(), "{loaded:?}");
    world.close().await;
}
