//! `monitoring/*.sql`: the counts of the console, and the totals per minute.

use console::queries::Overview;
use database::Purpose;
use tests::World;

use crate::rows::{arrange, assert_rows, insert_orders};

async fn overview(world: &World) -> Overview {
    console::queries::overview(&world.client(1, Purpose::Shop))
        .await
        .unwrap()
}

#[tokio::test]
async fn overview_counts_orders_due_soon_and_overdue_orders_that_are_not_on_hold() {
    let world = World::without_broker().await;
    insert_orders(&world, "old", "pending", "-3 hours").await;
    insert_orders(&world, "overdue", "pending", "-2 minutes").await;
    insert_orders(&world, "due-soon", "pending", "50 minutes").await;
    insert_orders(&world, "due-later", "pending", "2 hours").await;
    let rows = "insert into order_book (is_elsewhere, held_before) values (false, now() - interval '1 hour')";
    arrange(&world, rows).await;

    let overview = overview(&world).await;

    assert_eq!(overview.overdue.count.number, 1);
    assert_eq!(overview.due_in_an_hour.number, 1);
    world.close().await;
}

#[tokio::test]
async fn the_overview_counts_timers_that_are_due_soon_and_overdue_ones_that_had_a_minute_to_fire() {
    let world = World::without_broker().await;
    // The change to `just-set` is dated in the future, so that it stays recent however long the test takes.
    let rows = "
        insert into timers (kind, subject, due_at, changed_at)
        select 'review', subject, now() + due_in::interval, now() + changed_in::interval from (values
            ('overdue', '-2 minutes', '-1 day'),
            ('just-set', '-2 minutes', '1 hour'),
            ('due-soon', '50 minutes', '-1 day'),
            ('due-later', '2 hours', '-1 day')) cases (subject, due_in, changed_in)";
    arrange(&world, rows).await;

    let overview = overview(&world).await;

    assert_eq!(overview.timers_overdue.count.number, 1);
    assert_eq!(overview.timers_due.number, 1);
    world.close().await;
}

#[tokio::test]
async fn overdue_orders_await_an_operator_if_each_has_an_open_entry_or_a_parked_message() {
    let world = World::without_broker().await;
    insert_orders(&world, "entry parked", "pending", "-1 hour").await;
    let rows = "
        insert into refunds (refund_no, state, order_id, trade_no, transaction_id, gateway, amount_minor, currency,
                             reason)
        values ('1', 'needs_person', 'entry', '1', '1', 'wechat', 1500, 'CNY', 'wrong');
        insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
        values ('not_closed', '{parked}', '', '', '', now(), now())";
    arrange(&world, rows).await;
    assert!(overview(&world).await.overdue_await_operator);

    arrange(&world, "update refunds set state = 'requested'").await;

    assert!(!overview(&world).await.overdue_await_operator);
    world.close().await;
}

#[tokio::test]
async fn minute_is_totalled_only_when_no_heartbeat_can_add_to_it() {
    let world = World::without_broker().await;
    // Every minute of the next hour has work too, so that the test passes in whichever minute the statement runs.
    let rows = "
        insert into process_minutes (minute, process, late, paid)
        select date_trunc('minute', now()) + n * interval '1 minute', gen_random_uuid(), '{}', 1
        from generate_series(-5, 60) n";
    arrange(&world, rows).await;

    store::monitoring::record_minute(&world.client(1, Purpose::Shop))
        .await
        .unwrap();

    // The outbox is sampled for the current minute, while the totals of paid orders are two minutes behind.
    let lag_of_totals = "
        select max(minute) filter (where outbox_rows is not null) - max(minute) filter (where paid > 0)
        from minute_totals";
    assert_rows(&world, lag_of_totals, &["00:02:00"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_with_a_payment_under_way_counts_as_overdue_only_once_the_payment_has_arrived() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "pending", "-1 hour").await;
    let trade = "insert into payments (order_id, gateway, trade_no, under_way_at) values ('a', 'stripe', 'a', now())";
    arrange(&world, trade).await;
    assert_eq!(overview(&world).await.overdue.count.number, 0);

    let arrival = "
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id)
        values ('a', 'stripe', 't-1', 'stripe', 'a')";
    arrange(&world, arrival).await;

    assert_eq!(overview(&world).await.overdue.count.number, 1);
    world.close().await;
}
