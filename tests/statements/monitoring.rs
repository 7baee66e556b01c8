//! `monitoring/*.sql`: the counts on the start page of the console, and the totals per minute.

use database::Purpose;
use store::Overview;
use tests::World;

use crate::rows::{arrange, orders, texts};

async fn overview(world: &World) -> Overview {
    store::overview(&world.client(1, Purpose::Shop)).await.unwrap()
}

#[tokio::test]
async fn the_overview_counts_orders_that_are_due_soon_and_overdue_ones_that_no_watch_has_held() {
    let world = World::without_broker().await;
    orders(&world, "old", "pending", "-3 hours").await;
    orders(&world, "overdue", "pending", "-2 minutes").await;
    orders(&world, "due-soon", "pending", "50 minutes").await;
    orders(&world, "due-later", "pending", "2 hours").await;
    arrange(
        &world,
        "insert into order_book (is_elsewhere, held_before) values (false, now() - interval '1 hour')",
    )
    .await;
    let without_watch = overview(&world).await;
    assert_eq!(
        (without_watch.overdue.count.number, without_watch.due_in_an_hour.number),
        (2, 1)
    );
    arrange(&world, "update order_book set switched_at = now()").await;
    assert_eq!(overview(&world).await.overdue.count.number, 1);
    world.close().await;
}

#[tokio::test]
async fn the_overview_counts_timers_that_are_due_soon_and_overdue_ones_that_had_a_minute_to_fire() {
    let world = World::without_broker().await;
    // The change of `just-set` lies ahead, so that it stays recent however long the test takes.
    arrange(
        &world,
        "insert into timers (kind, subject, due_at, changed_at)
         select 'review', subject, now() + due_in::interval, now() + changed_in::interval from (values
             ('overdue', '-2 minutes', '-1 day'),
             ('just-set', '-2 minutes', '1 hour'),
             ('due-soon', '50 minutes', '-1 day'),
             ('due-later', '2 hours', '-1 day')) cases (subject, due_in, changed_in)",
    )
    .await;
    let overview = overview(&world).await;
    assert_eq!(
        (overview.timers_overdue.count.number, overview.timers_due.number),
        (1, 1)
    );
    world.close().await;
}

#[tokio::test]
async fn the_overview_counts_refunds_that_their_gateway_has_not_accepted_for_an_hour() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into refunds (refund_no, state, created_at, retried_at, order_id, trade_no, transaction_id, gateway, amount_minor,
                              currency, reason)
         select *, column1, column1, column1, 'wechat', 1999, 'CNY', 'late' from (values
             ('waiting', 'requested', now() - interval '2 hours', null),
             ('accepted', 'processing', now() - interval '2 hours', null),
             ('new', 'requested', now(), null),
             ('retried', 'requested', now() - interval '2 hours', now())) cases",
    )
    .await;
    assert_eq!(overview(&world).await.refunds_waiting.count.number, 1);
    world.close().await;
}

#[tokio::test]
async fn the_work_of_a_minute_is_summed_up_only_when_no_heartbeat_can_add_to_it() {
    let world = World::without_broker().await;
    // Every minute of the next hour has work too, so that the test holds in whichever minute the statement runs.
    arrange(
        &world,
        "insert into process_minutes (minute, process, late, paid)
         select date_trunc('minute', now()) + n * interval '1 minute', gen_random_uuid(), '{}', 1 from generate_series(-5, 60) n",
    )
    .await;
    store::record_minute(&world.client(1, Purpose::Shop)).await.unwrap();
    let unsummed = "select max(minute) filter (where outbox_rows is not null) - max(minute) filter (where paid > 0)
                    from minute_totals";
    assert_eq!(texts(&world, unsummed).await, ["00:02:00"]);
    world.close().await;
}
