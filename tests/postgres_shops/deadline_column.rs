//! Shop files with `deadline` instead of `minutes`.

use order::Deadline;
use tests::World;
use time::macros::datetime;

use crate::shop::{Shop, findings, load, problems};

async fn shop_with_column(world: World, column_type: &str) -> Shop {
    let shop = Shop::empty(world).await;
    shop.execute(&format!(r#"alter table "Order" add expire_time {column_type}"#))
        .await;
    shop.edit_file("minutes = 30", "deadline = 'expire_time'");
    shop
}

async fn insert(shop: &Shop, id: u32, created: &str, deadline: &str) {
    let insert = r#"insert into "Order" (id, "placedAt", expire_time)"#;
    shop.execute(&format!("{insert} values ({id}, {created}, {deadline})"))
        .await;
}

/// Changes an order, and sends a message for it instead of waiting for the next reading of the table.
async fn update(shop: &Shop, id: u32, assignments: &str) {
    shop.execute(&format!(
        r#"update "Order" set {assignments} where id = {id};
           insert into public.outbox (order_id, due_at) values ('{id}', now())"#
    ))
    .await;
}

/// Waits until an order is pending in Overdue's copy, and due in about this many minutes.
async fn wait_for_deadline(shop: &Shop, id: u32, minutes: u32) {
    shop.wait_for_row(&format!(
        "orders where id = '{id}' and status = 'pending'
         and payment_deadline - interval '{minutes} min' between now() - interval '1 min' and now() + interval '1 s'"
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deadline_is_followed_and_a_past_one_gets_the_grace() {
    let shop = shop_with_column(World::new().await, "timestamptz").await;
    let process = shop.start(Vec::new()).await;
    insert(&shop, 1, "now()", "now() + interval '1 hour'").await;
    wait_for_deadline(&shop, 1, 60).await;

    for (assignments, minutes) in [
        ("expire_time = now() + interval '3 hours'", 180),
        ("expire_time = now() + interval '10 min'", 10),
        ("expire_time = now() - interval '1 day'", 5),
    ] {
        update(&shop, 1, assignments).await;
        wait_for_deadline(&shop, 1, minutes).await;
    }

    // Staff reopen an order with its old deadline, and then with new times.
    insert(&shop, 2, "now()", "now() + interval '1 ms'").await;
    shop.wait_for_row("orders where id = '2' and status = 'closed'").await;
    update(&shop, 2, r#""orderStatus" = 'UNPAID'"#).await;
    wait_for_deadline(&shop, 2, 5).await;
    let new_times = r#""placedAt" = "placedAt" - interval '3595 s', expire_time = now() + interval '20 min'"#;
    update(&shop, 2, new_times).await;
    wait_for_deadline(&shop, 2, 20).await;

    assert_eq!(shop.state().await, "UNPAID UNPAID, stock 100");
    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_zone_or_a_missing_deadline_closes_no_order() {
    let shop = shop_with_column(World::new().await, "timestamptz").await;
    let process = shop.start(Vec::new()).await;
    shop.wait_for_row("order_book where seen_until is not null").await;

    insert(&shop, 1, "now() - interval '8 hours'", "now() - interval '450 min'").await;
    insert(&shop, 2, "now() - interval '8 hours'", "now() + interval '16 hours'").await;
    insert(&shop, 3, "now()", "now() - interval '450 min'").await;
    insert(&shop, 4, "now()", "null").await;
    insert(&shop, 5, "now()", "'infinity'").await;
    wait_for_deadline(&shop, 1, 30).await;
    wait_for_deadline(&shop, 2, 24 * 60).await;
    shop.wait_for_row("orders where id = '5'").await;

    // A message changes nothing about that.
    let amqp = shop.world.amqp_client().await;
    insert(&shop, 6, "now()", "now() + interval '1 ms'").await;
    amqp.publish_due(b"[1, 2, 3, 4, 5, 6]").await;
    shop.wait_for_state("UNPAID UNPAID UNPAID UNPAID UNPAID EXPIRED, stock 100")
        .await;

    let doctor = shop.command(&["doctor"]).output().await.unwrap();
    let report = String::from_utf8_lossy(&doctor.stdout);
    assert!(report.contains("in 3 pending orders, such as 3"), "{report}");

    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_reports_an_order_without_a_deadline_and_keeps_reading_it() {
    let shop = shop_with_column(World::new().await, "timestamptz").await;
    assert!(
        shop.command(&["watch", "start"])
            .output()
            .await
            .unwrap()
            .status
            .success()
    );
    let process = shop.start(Vec::new()).await;

    shop.place(1).await;

    shop.wait_for_row("watched_orders where pending_at is not null and next_read_at < now() + interval '1 hour'")
        .await;
    let doctor = shop.command(&["doctor"]).output().await.unwrap();
    assert!(
        String::from_utf8_lossy(&doctor.stdout).contains("in 1 pending order"),
        "{doctor:?}"
    );

    process.stop().await;
    shop.finish().await;
}

#[tokio::test]
async fn each_type_of_column_gives_an_instant_that_is_never_early() {
    let shop = shop_with_column(World::without_broker().await, "text").await;
    shop.edit_file("[orders]", "time_zone = 'America/New_York'\n[orders]");
    shop.place(1).await;

    for (column_type, value, expected) in [
        ("timestamptz", "'2026-07-01 12:00Z'", datetime!(2026-07-01 12:00 UTC)),
        ("timestamp", "'2026-07-01 12:00'", datetime!(2026-07-01 12:00 -4)),
        ("timestamp", "'2026-11-01 01:30'", datetime!(2026-11-01 01:30 -5)),
        ("timestamp", "'-infinity'", Deadline::NEVER.instant()),
        ("timestamp", "'9999-12-31'", Deadline::NEVER.instant()),
        ("bigint", "1782907200", datetime!(2026-07-01 12:00 UTC)),
        ("bigint", "1782907200000", datetime!(2026-07-01 12:00 UTC)),
        ("bigint", "0", Deadline::NEVER.instant()),
    ] {
        shop.execute(&format!(
            r#"alter table "Order" alter expire_time type {column_type} using {value}"#
        ))
        .await;

        let deadline = load(&*shop.connector(), "1").await.deadline;
        assert_eq!(deadline.instant(), expected, "{column_type} {value}");
    }
    shop.finish().await;
}

#[tokio::test]
async fn the_check_reports_columns_that_cannot_serve() {
    let shop = shop_with_column(World::without_broker().await, "timestamp").await;
    shop.place(1).await;
    assert!(problems(&shop.check().await).contains("in 1 pending order, such as 1"));

    insert(&shop, 2, "now()", "now() + interval '1 hour'").await;
    let report = shop.check().await;
    assert_eq!(problems(&report), "");
    assert!(findings(&report).contains("in 1 pending order, such as 1"));
    assert!(report.not_verified.iter().any(|finding| finding.object == "`deadline`"));

    shop.execute(r#"alter table "Order" alter expire_time type date"#).await;
    assert!(
        shop.connector()
            .ready()
            .await
            .unwrap_err()
            .text
            .contains("`deadline` is a date")
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_draft_proposes_the_column_and_asks_for_no_amount_that_the_table_lacks() {
    let shop = shop_with_column(World::without_broker().await, "timestamptz").await;
    shop.execute(r#"alter table "Order" drop total, add created_at timestamptz; drop table public.orders cascade"#)
        .await;

    let draft = shop.world.run_cli(&["shop", "init", &shop.url]).await;
    let draft = String::from_utf8(draft.stdout).unwrap();

    assert!(draft.contains("\ndeadline = \"expire_time\"  # GUESS"), "{draft}");
    for key in ["minutes", "amount_minor", "currency", "trades"] {
        assert!(!draft.contains(&format!("\n{key} =")), "{draft}");
    }
    shop.finish().await;
}
