//! `overdue_orders.sql`: the orders that the sweep, the metrics, the console and the checks treat as overdue.

use database::Purpose;
use store::orders::PageRequest;
use store::sql::REPORTING_GRACE;
use tests::{World, read, remote_table};

use crate::rows::{arrange, assert_rows, assert_table, id, insert_orders};

async fn world_with_all_cases() -> World {
    let world = World::without_broker().await;
    insert_orders(&world, "no-gateway no-trade trade under-way", "pending", "-20 minutes").await;
    insert_orders(&world, "just-due", "pending", "-1 second").await;
    insert_orders(&world, "not-due", "pending", "1 hour").await;
    insert_orders(&world, "on-hold", "pending", "-3 hours").await;
    insert_orders(&world, "paid", "paid", "-20 minutes").await;

    let rows = "
        insert into order_book (is_elsewhere, held_before) values (false, now() - interval '1 hour');
        insert into payments (order_id, gateway, trade_no, under_way_at)
        values ('no-gateway', 'none', 'a', null), ('trade', 'wechat', 'b', null), ('under-way', 'stripe', 'c', now())";
    arrange(&world, rows).await;
    world
}

#[tokio::test]
async fn a_pending_order_past_its_deadline_is_overdue_unless_it_waits_on_purpose() {
    let world = world_with_all_cases().await;

    let query = read("crates/engine/store/src/sql/overdue_orders.sql") + "select id, has_trade from overdue_orders";

    let expected = [
        ["just-due", "false"],
        ["no-gateway", "false"],
        ["no-trade", "false"],
        ["trade", "true"],
    ];
    assert_table(&world, &query, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_whose_hook_has_postponed_the_close_is_overdue_only_if_the_next_call_is_missing() {
    let world = World::without_broker().await;
    insert_orders(&world, "postponed failed forgotten no-call", "pending", "-20 minutes").await;

    let calls = "
        insert into hook_calls (order_id, error, retry_at, attempt, action, state, begun_at, held_until)
        select *, gen_random_uuid(), 'close', 'ended', now(), now() from (values
            ('postponed', null, now() + interval '1 hour'),
            ('failed', 'status 500', now() + interval '1 hour'),
            ('forgotten', null, now() - interval '3 minutes')
        ) cases";
    arrange(&world, calls).await;

    let query = read("crates/engine/store/src/sql/overdue_orders.sql") + "select id from overdue_orders";
    assert_rows(&world, &query, &["failed", "forgotten", "no-call"]).await;
    world.close().await;
}

#[tokio::test]
async fn sweep_counts_overview_and_audit_find_the_same_orders() {
    let world = world_with_all_cases().await;
    let client = world.client(1, Purpose::Shop);
    let expected = ["no-gateway", "no-trade", "trade"];

    let page = PageRequest {
        grace: REPORTING_GRACE,
        after: None,
        orders_max: 10,
    };
    assert_eq!(
        world.store().overdue(&page).await.unwrap().unwrap().ids,
        expected.map(id)
    );

    let counts = doctor::health::overdue_counts(&client, REPORTING_GRACE).await.unwrap();
    assert_eq!((counts.without_trade, counts.at_gateway), (2, 1));
    assert_eq!(
        console::queries::overview(&client).await.unwrap().overdue.count.number,
        3
    );

    let audit = store::check::audit(&client, REPORTING_GRACE).await.unwrap();
    let rule = audit.checks.iter().find(|check| check.name == "overdue_pending");
    assert_eq!(rule.unwrap().examples, expected);
    world.close().await;
}

#[tokio::test]
async fn delays_that_a_pause_explains_raise_no_alarm() {
    let world = world_with_all_cases().await;
    let client = world.client(1, Purpose::Shop);

    // The end is in the future, so that the tolerated delay cannot pass during the test.
    for pause in [
        "insert into pauses (begun_at) values (now() - interval '30 minutes')",
        "update pauses set ended_at = now() + interval '1 hour'",
    ] {
        arrange(&world, pause).await;

        let counts = doctor::health::overdue_counts(&client, REPORTING_GRACE).await.unwrap();
        assert_eq!((counts.without_trade, counts.at_gateway), (0, 0), "{pause}");
        assert_eq!(
            console::queries::overview(&client).await.unwrap().overdue.count.number,
            0,
            "{pause}"
        );

        let audit = store::check::audit(&client, REPORTING_GRACE).await.unwrap();
        let rule = audit.checks.iter().find(|check| check.name == "overdue_pending");
        assert!(rule.unwrap().examples.is_empty(), "{pause}");
    }

    arrange(&world, "update pauses set ended_at = now() - interval '2 minutes'").await;
    assert_eq!(
        console::queries::overview(&client).await.unwrap().overdue.count.number,
        3
    );
    world.close().await;
}

#[tokio::test]
async fn orders_that_a_service_lists_are_not_swept_during_their_returned_time() {
    let world = World::without_broker().await;
    insert_orders(&world, "returned", "pending", "20 minutes").await;
    insert_orders(&world, "shortened", "pending", "5 hours").await;
    insert_orders(&world, "used-up", "pending", "-2 minutes").await;
    arrange(
        &world,
        "insert into pauses values (now() - interval '40 minutes', now() - interval '10 minutes', true)",
    )
    .await;

    let table = remote_table(world.client(1, Purpose::Settle));
    let listed = ["returned", "shortened", "used-up", "uncopied"].map(id);
    let swept = table.without_waiting(listed.to_vec(), REPORTING_GRACE).await.unwrap();

    assert_eq!(swept, listed[1..]);
    world.close().await;
}
