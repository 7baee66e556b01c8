//! `watch/record_*.sql`: the records that a dry run keeps of orders, gateway responses and payments.
//!
//! During a dry run, Overdue changes no order, and records in `watched_orders` what it would have done. A reading is
//! one observation of an order's status and deadline. The tests check these columns:
//!
//! - `decision`: the action that Overdue would have taken, `close` or `pay`.
//! - `was_due`: the order was seen pending after its deadline.
//! - `has_timeout`: the order has a timeout message.
//! - `next_read_at`, `next_query_at`: when to read the order again, and when to query its gateway.
//! - `problem_kind`: `order` if the order would need an operator, `gateway` if a query has failed.

use database::Purpose;
use order::{Deadline, OrderStatus, Receipt};
use store::orders::remote::PendingOrder;
use store::orders::{Payment, TradeFinding, TradeNote};
use store::watch::{MissedPayments, OrderReading, ReadingCause, WatchLog};
use tests::World;
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

use crate::rows::{OrderLocation, arrange, assert_rows, cny, id, insert_orders, query_strings, set_order_location};

/// Returns a time relative to 2024-01-01 12:00 UTC, which these tests use as the order store's current time.
fn at_minute(minutes: i64) -> OffsetDateTime {
    datetime!(2024-01-01 12:00 UTC) + Duration::minutes(minutes)
}

fn watch_log(world: &World) -> WatchLog {
    WatchLog::new(world.client(1, Purpose::Shop))
}

/// Returns the watched orders that meet the condition.
async fn watched_where(world: &World, condition: &str) -> Vec<String> {
    query_strings(world, &format!("select order_id from watched_orders where {condition}")).await
}

/// Returns the reading of an order with an open trade.
fn reading(order: &str, status: OrderStatus, due_in_minutes: i64) -> OrderReading {
    OrderReading {
        id: id(order),
        state: Some((status.into(), Deadline::at(at_minute(due_in_minutes)))),
        has_trades: true,
    }
}

/// Records readings that were polled at minute 0.
async fn record_poll(world: &World, readings: &[OrderReading]) {
    watch_log(world)
        .record_readings(readings, at_minute(0), ReadingCause::Poll)
        .await
        .unwrap();
}

/// Returns a payment with the transaction `t`.
fn payment(order: &str, paid_at: Option<OffsetDateTime>) -> Payment {
    Payment {
        id: id(order),
        gateway: "wechat".to_owned(),
        trade_no: order.to_owned(),
        receipt: Receipt {
            transaction_id: "t".to_owned(),
            paid_at,
            amount: cny(1999),
            combined: false,
        },
        refund_no: "overdue-1".to_owned(),
        payer: None,
        is_accepted: false,
    }
}

#[tokio::test]
async fn a_found_order_is_read_and_armed_unless_its_record_is_up_to_date() {
    let world = World::without_broker().await;
    let rows = "
        insert into watched_orders (order_id, status, payment_deadline, has_timeout, decision, problem_kind) values
            ('unchanged', 'pending', '2024-01-01 12:30Z', true, null, null),
            ('reopened', 'closed', '2024-01-01 12:30Z', true, null, null),
            ('without-timeout', 'pending', '2024-01-01 12:30Z', false, null, null),
            ('moved', 'pending', '2024-01-01 11:00Z', true, null, null),
            ('moved-after-decision', 'pending', '2024-01-01 11:00Z', true, 'close', null),
            ('moved-while-parked', 'pending', '2024-01-01 11:00Z', true, null, 'order'),
            ('too-old-for-timeout', 'pending', '2024-01-01 11:00Z', false, null, null),
            ('ended', 'paid', '2024-01-01 12:30Z', true, null, null)";
    arrange(&world, rows).await;

    // A search of the shop finds these pending orders, most of them due at 12:30.
    let found = |order, deadline| PendingOrder {
        id: id(order),
        deadline: Deadline::at(deadline),
    };
    let ids = "new unchanged reopened without-timeout moved moved-after-decision moved-while-parked";
    let mut pending: Vec<_> = ids.split(' ').map(|order| found(order, at_minute(30))).collect();
    pending.extend([
        found("too-old-for-timeout", at_minute(-60)),
        found("never-due", at_minute(0).replace_year(9999).unwrap()),
    ]);

    let ended = [id("ended")];
    let arm_from = Some(at_minute(0));
    watch_log(&world)
        .record_found(&pending, &ended, arm_from)
        .await
        .unwrap();

    let to_read = watched_where(&world, "next_read_at is not null").await;
    assert_eq!(to_read, ["moved", "never-due", "new", "reopened", "without-timeout"]);

    let armed = "select order_id from outbox";
    assert_rows(&world, armed, &["moved", "new", "reopened", "without-timeout"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_first_reading_shows_whether_an_order_was_due_and_whether_its_trades_need_a_query() {
    let world = World::without_broker().await;

    let readings = [
        reading("overdue", OrderStatus::Pending, -1),
        reading("not-due", OrderStatus::Pending, 1),
        reading("closed", OrderStatus::Closed, -1),
        OrderReading {
            has_trades: false,
            ..reading("closed-without-trades", OrderStatus::Closed, -1)
        },
    ];

    record_poll(&world, &readings).await;

    assert_eq!(watched_where(&world, "was_due").await, ["overdue"]);
    assert_eq!(watched_where(&world, "next_query_at is not null").await, ["closed"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_loses_its_decision_only_if_the_shop_opens_it_again_with_another_deadline() {
    let world = World::without_broker().await;
    let rows = "
        insert into watched_orders (order_id, status, decision, payment_deadline, was_due)
        select *, timestamptz '2024-01-01 11:00Z', true from (values
            ('reopened', 'closed', 'close'),
            ('same-deadline', 'closed', 'close'),
            ('extended', 'pending', 'close'),
            ('extended-undecided', 'pending', null)
        ) cases (order_id, status, decision)";
    arrange(&world, rows).await;

    let readings = [
        reading("reopened", OrderStatus::Pending, 30),
        reading("same-deadline", OrderStatus::Pending, -60),
        reading("extended", OrderStatus::Pending, 30),
        reading("extended-undecided", OrderStatus::Pending, 30),
    ];
    record_poll(&world, &readings).await;

    for kept in [
        "decision = 'close'",
        "was_due",
        "payment_deadline = '2024-01-01 11:00Z'",
    ] {
        assert_eq!(
            watched_where(&world, kept).await,
            ["extended", "same-deadline"],
            "{kept}"
        );
    }
    world.close().await;
}

#[tokio::test]
async fn reading_caused_by_a_message_records_the_end_and_the_timeout_of_an_order() {
    let world = World::without_broker().await;
    let rows = "
        insert into watched_orders (order_id, status, was_due) values
            ('ends-late', 'pending', true),
            ('ends-early', 'pending', false),
            ('ended-before', 'closed', true),
            ('stays-pending', 'pending', true),
            ('vanishes', 'pending', true),
            ('never-existed', 'unknown', false)";
    arrange(&world, rows).await;

    let absent = |order| OrderReading {
        id: id(order),
        state: None,
        has_trades: false,
    };
    let readings = [
        reading("ends-late", OrderStatus::Closed, -1),
        reading("ends-early", OrderStatus::Closed, -1),
        reading("ended-before", OrderStatus::Closed, -1),
        reading("stays-pending", OrderStatus::Pending, -1),
        absent("vanishes"),
        absent("never-existed"),
    ];
    watch_log(&world)
        .record_readings(&readings, at_minute(0), ReadingCause::Message)
        .await
        .unwrap();

    // The gateway is queried only when an order is first seen as ended.
    assert_eq!(
        watched_where(&world, "next_query_at is not null").await,
        ["ends-early", "ends-late"]
    );

    // Ending an order also causes a message. So for an overdue order that has ended, a message proves no timeout.
    assert_eq!(
        watched_where(&world, "has_timeout").await,
        ["ends-early", "never-existed", "stays-pending"]
    );
    assert_eq!(watched_where(&world, "status = 'deleted'").await, ["vanishes"]);
    world.close().await;
}

#[tokio::test]
async fn end_time_is_the_stored_time_for_local_orders_and_the_reading_time_for_remote_ones() {
    let world = World::without_broker().await;
    insert_orders(&world, "local remote", "closed", "-1 minute").await;
    arrange(&world, "update orders set closed_at = '2024-01-01 11:30Z'").await;

    for (order, location) in [("local", OrderLocation::Local), ("remote", OrderLocation::Remote)] {
        set_order_location(&world, location).await;
        record_poll(&world, &[reading(order, OrderStatus::Closed, -60)]).await;
    }

    assert_eq!(watched_where(&world, "ended_at = '2024-01-01 11:30Z'").await, ["local"]);
    assert_eq!(
        watched_where(&world, "ended_at = '2024-01-01 12:00Z'").await,
        ["remote"]
    );
    world.close().await;
}

#[tokio::test]
async fn unpaid_trade_is_queried_again_15_minutes_after_its_order_has_ended() {
    let world = World::without_broker().await;
    let rows = "
        insert into watched_orders (order_id, status, ended_at, decision, decided_at, problem_kind) values
            ('just-closed', 'closed', '2024-01-01 11:55Z', null, null, 'gateway'),
            ('closed-long-ago', 'closed', '2024-01-01 11:40Z', null, null, 'gateway'),
            ('just-decided', 'pending', null, 'close', '2024-01-01 11:55Z', 'gateway'),
            ('undecided', 'pending', null, null, null, 'gateway')";
    arrange(&world, rows).await;

    let notes = ["just-closed", "closed-long-ago", "just-decided", "undecided"].map(|order| TradeNote {
        id: id(order),
        gateway: "wechat".to_owned(),
        trade_no: order.to_owned(),
        finding: TradeFinding::NotFound,
        exists: false,
        next_query: None,
    });
    watch_log(&world).record_notes(&notes, at_minute(0)).await.unwrap();

    assert_eq!(
        watched_where(&world, "next_query_at is not null").await,
        ["just-closed", "just-decided"]
    );
    // An undecided order keeps its blocker until the decision.
    assert_eq!(watched_where(&world, "problem_kind is not null").await, ["undecided"]);

    // The time of a response is compared with `ended_at`, so it must come from the same clock.
    let by_another_clock = "select order_id from watched_trades where answered_at <> '2024-01-01 12:00Z'";
    assert_rows(&world, by_another_clock, &[]).await;
    world.close().await;
}

#[tokio::test]
async fn missed_payment_counts_once_and_needs_an_operator_if_it_cannot_be_recorded() {
    let world = World::without_broker().await;
    let rows = "
        insert into watched_orders (order_id, status)
        values ('recordable', 'pending'), ('unrecordable', 'pending'), ('recorded-by-shop', 'pending')";
    arrange(&world, rows).await;

    let log = watch_log(&world);
    for (order, missed_payments) in [
        ("recordable", MissedPayments::Recordable),
        ("unrecordable", MissedPayments::Unrecordable),
        ("recorded-by-shop", MissedPayments::Unrecordable),
    ] {
        let payment = payment(order, None);
        let is_counted = log
            .record_payment(&payment, at_minute(0), missed_payments)
            .await
            .unwrap();
        assert!(is_counted, "{order}");
    }

    // The shop marks one order as paid after all, and the gateway reports its payment again.
    let paid = reading("recorded-by-shop", OrderStatus::Paid, -1);
    log.record_readings(&[paid], at_minute(1), ReadingCause::Poll)
        .await
        .unwrap();
    let repeated = payment("recorded-by-shop", None);
    let is_counted_again = log
        .record_payment(&repeated, at_minute(2), MissedPayments::Unrecordable)
        .await
        .unwrap();

    assert!(!is_counted_again);
    assert_eq!(watched_where(&world, "problem_kind = 'order'").await, ["unrecordable"]);
    world.close().await;
}

#[tokio::test]
async fn payment_of_an_ended_order_needs_an_operator_if_it_cannot_be_refunded_or_matched() {
    let world = World::without_broker().await;
    let ids = "same-transaction other-transaction marked-in-time marked-earlier time-unknown";
    insert_orders(&world, ids, "paid", "1 hour").await;

    // All payments are made at 12:00. An order without a transaction ID matches its payment unless it was marked as
    // paid more than five minutes earlier.
    let rows = "
        update orders set
            paid_at = case id when 'marked-in-time' then timestamptz '2024-01-01 11:56Z' else '2024-01-01 11:00Z' end,
            transaction_id = case id when 'same-transaction' then 't' when 'other-transaction' then 'other' end;
        insert into watched_orders (order_id, status, was_due)
        select id, 'paid', false from orders union all values
            ('closed-early', 'closed', false),
            ('closed-when-due', 'closed', true)";
    arrange(&world, rows).await;

    set_order_location(&world, OrderLocation::Local).await;
    let needing_operator = record_all_payments(&world).await;
    assert_eq!(needing_operator, ["marked-earlier", "other-transaction"]);

    // In the shop's own tables (`place`), an order that closed before it was due was ended by the shop.
    arrange(&world, "update order_book set place = 'shop.orders'").await;
    let needing_operator = record_all_payments(&world).await;
    assert_eq!(
        needing_operator,
        ["closed-early", "marked-earlier", "other-transaction"]
    );

    // A remote order has no transaction ID or time of payment to compare with.
    set_order_location(&world, OrderLocation::Remote).await;
    let needing_operator = record_all_payments(&world).await;
    assert!(needing_operator.is_empty(), "{needing_operator:?}");
    world.close().await;
}

#[tokio::test]
async fn payment_of_a_cancelled_order_needs_no_operator_if_it_came_later_or_had_paid_the_order() {
    let world = World::without_broker().await;
    // All payments are made at 12:00.
    let rows = "
        insert into order_book (is_elsewhere, place) values (true, 'shop.orders');
        insert into watched_orders (order_id, status, was_paid, ended_at) values
            ('cancelled-before', 'cancelled', false, '2024-01-01 11:00Z'),
            ('cancelled-after', 'cancelled', false, '2024-01-01 13:00Z'),
            ('seen-paid', 'cancelled', true, '2024-01-01 13:00Z')";
    arrange(&world, rows).await;

    assert_eq!(record_all_payments(&world).await, ["cancelled-after"]);
    world.close().await;
}

#[tokio::test]
async fn unrecordable_payment_is_a_problem_from_the_time_of_its_entry_until_the_shop_records_it() {
    let world = World::without_broker().await;
    let log = watch_log(&world);

    for (order, due_in_minutes) in [("overdue", -5), ("due-soon", 4), ("due-later", 30)] {
        record_poll(&world, &[reading(order, OrderStatus::Pending, due_in_minutes)]).await;
        log.record_payment(&payment(order, None), at_minute(0), MissedPayments::Unrecordable)
            .await
            .unwrap();
    }
    let delays = "select (problem_at - first_paid_at)::text from watched_orders where problem_kind = 'order'";
    assert_rows(&world, delays, &["00:01:00", "00:04:00", "00:10:00"]).await;

    let readings = [
        reading("overdue", OrderStatus::Paid, -5),
        reading("due-later", OrderStatus::Pending, 30),
    ];
    record_poll(&world, &readings).await;
    assert_rows(&world, delays, &["00:04:00", "00:10:00"]).await;

    let read_soon = watched_where(&world, "next_read_at < now() + '1 minute'").await;
    assert_eq!(read_soon, ["due-later", "due-soon"]);
    world.close().await;
}

#[tokio::test]
async fn cancellation_needs_no_operator_if_overdue_would_have_recorded_the_payment_before() {
    let world = World::without_broker().await;
    let log = watch_log(&world);
    arrange(
        &world,
        "insert into order_book (is_elsewhere, place) values (true, 'shop.orders')",
    )
    .await;

    for (order, missed_payments) in [
        ("recordable", MissedPayments::Recordable),
        ("excluded", MissedPayments::Unrecordable),
    ] {
        record_poll(&world, &[reading(order, OrderStatus::Pending, 30)]).await;
        log.record_payment(&payment(order, None), at_minute(0), missed_payments)
            .await
            .unwrap();
        record_poll(&world, &[reading(order, OrderStatus::Cancelled, 30)]).await;
    }

    assert_eq!(record_all_payments(&world).await, ["excluded"]);
    world.close().await;
}

/// Records a payment for every watched order, and returns the orders that then need an operator.
async fn record_all_payments(world: &World) -> Vec<String> {
    let log = watch_log(world);

    for order in query_strings(world, "select order_id from watched_orders").await {
        let paid_at = (order != "time-unknown").then(|| at_minute(0));
        log.record_payment(&payment(&order, paid_at), at_minute(1), MissedPayments::Recordable)
            .await
            .unwrap();
    }

    watched_where(world, "problem_kind = 'order'").await
}
