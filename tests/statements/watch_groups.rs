//! `watch/groups.sql`: the orders that each group of the report of a watch lists.

use database::Purpose;
use store::{Comparison, OrderGroup, WatchRecords};
use tests::World;

use crate::rows::arrange;

/// Returns the report of a watch that has lasted two hours and ends at `now()`, so that its clock stands still. Each
/// case is an ID and assignments to the order's row, which are applied after those in `common`.
async fn report(world: &World, common: &str, cases: &[(&str, &str)]) -> Comparison {
    let mut statements = "delete from watched_orders; delete from watch_mode;
        insert into watch_mode (begun_at, ended_at, is_first) values (now() - interval '2 hours', now(), true)"
        .to_owned();
    for (id, difference) in cases {
        statements += &format!(
            "; insert into watched_orders (order_id, status, payment_deadline, seen_at)
               values ('{id}', 'pending', now() - interval '30 minutes', now() - interval '2 hours')"
        );
        for assignments in [common, difference]
            .into_iter()
            .filter(|assignments| !assignments.is_empty())
        {
            statements += &format!("; update watched_orders set {assignments} where order_id = '{id}'");
        }
    }
    arrange(world, &statements).await;
    store::compare(&world.client(1, Purpose::Shop), WatchRecords::Latest, None, 100)
        .await
        .unwrap()
}

fn ids(group: &OrderGroup) -> Vec<&str> {
    let mut ids: Vec<&str> = group.orders.iter().map(|order| order.id.as_str()).collect();
    ids.sort_unstable();
    ids
}

#[tokio::test]
async fn the_report_sorts_decided_orders_by_their_fate_in_the_shop() {
    let world = World::without_broker().await;
    let cases = [
        ("pending", ""),
        ("closed", "status = 'closed'"),
        ("cancelled", "status = 'cancelled'"),
        ("deleted", "status = 'deleted'"),
        ("paid", "status = 'paid'"),
        ("paid-at-gateway", "transaction_id = 't'"),
        ("closed-with-money", "status = 'closed', transaction_id = 't'"),
        ("missed", "decision = 'pay', transaction_id = 't'"),
        (
            "recorded-late",
            "decision = 'pay', transaction_id = 't', status = 'paid'",
        ),
    ];
    let report = report(&world, "decision = 'close', gateway = 'wechat'", &cases).await;
    assert_eq!(
        ids(&report.also_closed),
        ["cancelled", "closed", "closed-with-money", "deleted"]
    );
    assert_eq!(ids(&report.never_closed), ["pending"]);
    assert_eq!(ids(&report.paid_around_close), ["closed-with-money"]);
    assert_eq!(
        ids(&report.paid_afterwards),
        ["closed-with-money", "paid", "paid-at-gateway"]
    );
    assert_eq!(ids(&report.missed_payments), ["missed"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_counts_as_never_closed_only_after_the_longest_delay_of_the_shops_job_during_the_watch() {
    let world = World::without_broker().await;
    let cases = [
        (
            "closed-after-10-minutes",
            "status = 'closed', ended_at = now() - interval '20 minutes'",
        ),
        (
            "paid-after-50-minutes",
            "status = 'paid', payment_deadline = now() - interval '50 minutes', ended_at = now()",
        ),
        (
            "due-before-the-watch",
            "status = 'closed', payment_deadline = now() - interval '3 hours', ended_at = now()",
        ),
        ("due-for-30-minutes", ""),
        ("due-for-5-minutes", "payment_deadline = now() - interval '5 minutes'"),
    ];
    assert_eq!(
        ids(&report(&world, "decision = 'close'", &cases).await.never_closed),
        ["due-for-30-minutes"]
    );
    world.close().await;
}

#[tokio::test]
async fn the_shop_was_first_if_it_closed_an_overdue_unpaid_order_that_overdue_could_have_closed() {
    let world = World::without_broker().await;
    let cases = [
        ("first", ""),
        ("decided", "decision = 'close'"),
        ("pending", "status = 'pending'"),
        ("before-its-deadline", "was_due = false"),
        ("paid-at-gateway", "transaction_id = 't'"),
        ("with-a-problem", "problem_kind = 'order'"),
    ];
    assert_eq!(
        ids(&report(&world, "status = 'closed', was_due = true", &cases)
            .await
            .closed_first),
        ["first"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_timeout_is_missing_if_the_order_came_due_during_the_watch_and_the_message_had_time_to_arrive() {
    let world = World::without_broker().await;
    let cases = [
        ("missing", ""),
        ("never-due", "was_due = false"),
        ("arrived", "has_timeout = true"),
        ("due-before-the-watch", "payment_deadline = now() - interval '3 hours'"),
        ("just-due", "payment_deadline = now() - interval '5 seconds'"),
        (
            "just-due-and-decided",
            "payment_deadline = now() - interval '5 seconds', decision = 'close'",
        ),
    ];
    let report = report(&world, "was_due = true", &cases).await;
    assert_eq!(ids(&report.without_timeout), ["just-due-and-decided", "missing"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_that_is_not_queried_again_counts_as_unanswered_only_until_a_gateway_answers() {
    let world = World::without_broker().await;
    let answer =
        "insert into watched_trades (order_id, gateway, trade_no, is_seen) values ('other', 'wechat', 'other', true)";
    arrange(&world, answer).await;
    let cases = [
        ("pending", ""),
        ("at-fault-itself", "problem_kind = 'order'"),
        ("decided", "decision = 'close'"),
        ("ended", "status = 'closed'"),
        ("ended-with-a-planned-query", "status = 'closed', next_query_at = now()"),
        (
            "ended-since-the-answer",
            "status = 'closed', problem_at = now() + interval '1 minute'",
        ),
    ];
    let report = report(
        &world,
        "problem_kind = 'gateway', problem_at = now() - interval '1 hour'",
        &cases,
    )
    .await;
    assert_eq!(
        ids(&report.unanswered),
        ["ended-since-the-answer", "ended-with-a-planned-query", "pending"]
    );
    world.close().await;
}

#[tokio::test]
async fn an_order_is_undecided_if_overdue_had_ten_minutes_for_it_and_nothing_explains_the_delay() {
    let world = World::without_broker().await;
    let cases = [
        ("undecided", ""),
        ("ended", "status = 'paid'"),
        ("decided", "decision = 'close'"),
        ("with-a-problem", "problem_kind = 'gateway'"),
        ("held", "payment_deadline = now() - interval '4 hours'"),
        ("just-due", "payment_deadline = now() - interval '9 minutes'"),
        ("just-seen", "seen_at = now() - interval '9 minutes'"),
    ];
    assert_eq!(ids(&report(&world, "", &cases).await.undecided), ["undecided"]);
    world.close().await;
}

#[tokio::test]
async fn the_job_is_blamed_only_for_overdue_orders_that_were_paid_before_their_close() {
    let world = World::without_broker().await;
    let closed = "status = 'closed', transaction_id = 't', was_due = true, paid_at = payment_deadline + '1 minute',
                  pending_at = payment_deadline + '5 minutes', ended_at = payment_deadline + '6 minutes'";
    let cases = [
        ("paid-first", ""),
        ("found-while-pending", "decision = 'pay', paid_at = null"),
        ("with-a-stored-close", "was_due = false, pending_at = ended_at"),
        ("paid-later", "paid_at = ended_at + '1 second'"),
        ("between-readings", "paid_at = pending_at + '30 seconds'"),
        ("same-second", "paid_at = date_trunc('second', pending_at)"),
        (
            "cancelled",
            "was_due = false, pending_at = null, ended_at = payment_deadline + '1 second'",
        ),
        ("read-after-an-outage", "was_due = false, pending_at = null"),
        (
            "with-that-status",
            "was_due = false, pending_at = null, status = 'cancelled'",
        ),
        ("returned", "was_paid = true"),
        ("unpaid", "transaction_id = null"),
        ("pending", "status = 'pending'"),
    ];

    let report = report(&world, closed, &cases).await;
    assert_eq!(
        ids(&report.closed_although_paid),
        ["found-while-pending", "paid-first", "with-a-stored-close"]
    );
    assert_eq!(ids(&report.paid_after_close), ["paid-later"]);
    assert_eq!(ids(&report.cancelled_with_payment), ["cancelled", "with-that-status"]);
    assert_eq!(
        ids(&report.paid_around_close),
        ["between-readings", "read-after-an-outage", "same-second"]
    );

    arrange(
        &world,
        "insert into order_book (is_elsewhere, place) values (true, 'shop.orders')",
    )
    .await;
    assert_eq!(
        ids(&self::report(&world, closed, &cases).await.cancelled_with_payment),
        ["cancelled"]
    );
    world.close().await;
}
