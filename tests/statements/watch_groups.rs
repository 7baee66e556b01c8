//! `dry-run/src/comparison/groups.sql`: how the dry run report groups orders, by comparing Overdue's decisions with the
//! shop's own job.

use database::Purpose;
use dry_run::comparison::{Comparison, OrderGroup};
use serde_json::json;
use store::mode::WatchRecords;
use tests::World;

use crate::rows::arrange;

/// Returns the report of a two-hour watch that has just ended, so that the result does not depend on the clock.
///
/// Each case is an order ID and SQL assignments. Its row starts as pending and 30 minutes overdue, and is then updated
/// with the `common` assignments and with its own.
async fn build_report(world: &World, common: &str, cases: &[(&str, &str)]) -> Comparison {
    let mut statements = "delete from watched_orders; delete from watch_mode;
        insert into watch_mode (begun_at, ended_at, is_first) values (now() - interval '2 hours', now(), true)"
        .to_owned();

    for (id, difference) in cases {
        statements += &format!(
            "; insert into watched_orders (order_id, status, payment_deadline, seen_at)
               values ('{id}', 'pending', now() - interval '30 minutes', now() - interval '2 hours')"
        );
        for assignments in [common, difference] {
            if !assignments.is_empty() {
                statements += &format!("; update watched_orders set {assignments} where order_id = '{id}'");
            }
        }
    }
    arrange(world, &statements).await;

    dry_run::comparison::compare(&world.client(1, Purpose::Shop), WatchRecords::Latest, None, 100)
        .await
        .unwrap()
}

fn ids(group: &OrderGroup) -> Vec<&str> {
    let mut ids: Vec<&str> = group.orders.iter().map(|order| order.id.as_str()).collect();
    ids.sort_unstable();
    ids
}

#[tokio::test]
async fn decided_orders_are_grouped_by_their_status_in_the_shop() {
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

    let report = build_report(&world, "decision = 'close', gateway = 'wechat'", &cases).await;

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
async fn order_counts_as_never_closed_only_after_the_longest_observed_job_delay() {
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

    let report = build_report(&world, "decision = 'close'", &cases).await;

    assert_eq!(ids(&report.never_closed), ["due-for-30-minutes"]);
    world.close().await;
}

#[tokio::test]
async fn closed_first_lists_unpaid_due_orders_that_the_shop_closed_before_a_decision() {
    let world = World::without_broker().await;

    let cases = [
        ("first", ""),
        ("decided", "decision = 'close'"),
        ("pending", "status = 'pending'"),
        ("before-its-deadline", "was_due = false"),
        ("paid-at-gateway", "transaction_id = 't'"),
        ("with-a-problem", "problem_kind = 'order'"),
    ];

    let report = build_report(&world, "status = 'closed', was_due = true", &cases).await;

    assert_eq!(ids(&report.closed_first), ["first"]);
    world.close().await;
}

#[tokio::test]
async fn timeout_counts_as_missing_only_if_it_had_time_to_arrive_during_the_watch() {
    let world = World::without_broker().await;

    let cases = [
        ("missing", ""),
        ("never-due", "was_due = false"),
        ("arrived", "has_timeout = true"),
        ("due-before-the-watch", "payment_deadline = now() - interval '3 hours'"),
        ("just-due", "payment_deadline = now() - interval '5 seconds'"),
        (
            "just-due-and-paid-early",
            "payment_deadline = now() - interval '5 seconds', decision = 'pay', decided_at = seen_at",
        ),
        (
            "just-due-and-decided",
            "payment_deadline = now() - interval '5 seconds', decision = 'close'",
        ),
    ];

    let report = build_report(&world, "was_due = true", &cases).await;

    assert_eq!(ids(&report.without_timeout), ["just-due-and-decided", "missing"]);
    world.close().await;
}

#[tokio::test]
async fn order_that_is_not_queried_again_is_unanswered_only_until_a_gateway_responds() {
    let world = World::without_broker().await;
    let response =
        "insert into watched_trades (order_id, gateway, trade_no, is_seen) values ('other', 'wechat', 'other', true)";
    arrange(&world, response).await;

    let cases = [
        ("pending", ""),
        ("order-problem", "problem_kind = 'order'"),
        ("decided", "decision = 'close'"),
        ("ended", "status = 'closed'"),
        ("ended-with-a-planned-query", "status = 'closed', next_query_at = now()"),
        (
            "ended-since-the-response",
            "status = 'closed', problem_at = now() + interval '1 minute'",
        ),
    ];

    let gateway_failed = "problem_kind = 'gateway', problem_at = now() - interval '1 hour'";
    let report = build_report(&world, gateway_failed, &cases).await;

    assert_eq!(
        ids(&report.unanswered),
        ["ended-since-the-response", "ended-with-a-planned-query", "pending"]
    );
    world.close().await;
}

#[tokio::test]
async fn order_counts_as_undecided_after_ten_minutes_of_unexplained_delay() {
    let world = World::without_broker().await;

    let cases = [
        ("undecided", ""),
        ("ended", "status = 'paid'"),
        ("decided", "decision = 'close'"),
        ("payment-under-way", "under_way_at = now()"),
        ("with-a-problem", "problem_kind = 'gateway'"),
        ("on-hold", "payment_deadline = now() - interval '4 hours'"),
        ("just-due", "payment_deadline = now() - interval '9 minutes'"),
        ("just-seen", "seen_at = now() - interval '9 minutes'"),
    ];

    let report = build_report(&world, "", &cases).await;

    assert_eq!(ids(&report.undecided), ["undecided"]);
    world.close().await;
}

#[tokio::test]
async fn the_job_is_blamed_only_for_overdue_orders_that_were_paid_before_their_close() {
    let world = World::without_broker().await;

    // `pending_at` is when the order was last seen pending, so the shop closed it between then and `ended_at`.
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

    let report = build_report(&world, closed, &cases).await;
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

    // A shop file has one status for all ended orders, so `cancelled` does not show who ended an order.
    let remote_tables = "insert into order_book (is_elsewhere, place) values (true, 'shop.orders')";
    arrange(&world, remote_tables).await;
    let report = build_report(&world, closed, &cases).await;
    assert_eq!(ids(&report.cancelled_with_payment), ["cancelled"]);
    world.close().await;
}

#[tokio::test]
async fn missed_payments_count_once_with_the_wait_that_was_observed() {
    let world = World::without_broker().await;

    let missed = "gateway = 'wechat', trade_no = order_id, transaction_id = order_id, amount_minor = 100,
                  currency = 'CNY', first_paid_at = seen_at, read_unpaid_at = seen_at + '1 minute'";
    let cases = [
        ("waiting", ""),
        (
            "joint",
            "trade_no = 'waiting', transaction_id = 'waiting', status = 'paid'",
        ),
        ("combined", "transaction_id = 'waiting', amount_minor = 5"),
        ("recorded", "status = 'paid', read_unpaid_at = seen_at + '4 minutes'"),
        ("recorded-and-returned", "status = 'cancelled', was_paid = true"),
        ("cancelled", "status = 'cancelled', currency = 'USD'"),
        (
            "recorded-in-time",
            "status = 'paid', read_unpaid_at = seen_at + '30 seconds'",
        ),
        (
            "never-read-pending",
            "status = 'paid', read_unpaid_at = null, ended_at = now()",
        ),
        ("was-under-way", "status = 'paid', under_way_at = read_unpaid_at"),
        ("unpaid", "transaction_id = null"),
    ];

    let report = build_report(&world, missed, &cases).await;

    let outcome = |payments: i64, max_s: f64| {
        let waits = json!({ "p50_s": 60.0, "p99_s": max_s, "max_s": max_s });
        json!({ "payments": payments, "waits": waits })
    };
    let expected = json!({
        "payments": 4,
        "sums": [{ "currency": "CNY", "amount_minor": 305 }, { "currency": "USD", "amount_minor": 100 }],
        "recorded": outcome(2, 240.0), "ended": outcome(1, 60.0), "waiting": outcome(1, 60.0),
    });
    assert_eq!(json!(report.missed_by_shop), expected);
    world.close().await;
}
