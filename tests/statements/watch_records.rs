//! `watch/record_*.sql`: the records that a watch keeps of orders, gateway responses and payments. A reading is one
//! observation of an order's status and deadline.

use database::Purpose;
use order::{Deadline, OrderStatus, Receipt};
use store::{MissedPayments, OrderReading, Payment, PendingOrder, ReadingCause, TradeFinding, TradeNote, WatchLog};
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
        state: Some((status, Deadline::at(at_minute(due_in_minutes)))),
        has_trades: true,
    }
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

    watch_log(&world)
        .record_found(&pending, &[id("ended")], Some(at_minute(0)))
        .await
        .unwrap();
    let to_read = watched_where(&world, "next_read_at is not null").await;

    assert_eq!(to_read, ["moved", "never-due", "new", "reopened", "without-timeout"]);

    let query = "select order_id from outbox";
    assert_rows(&world, query, &["moved", "new", "reopened", "without-timeout"]).await;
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

    watch_log(&world)
        .record_readings(&readings, at_minute(0), ReadingCause::Poll)
        .await
        .unwrap();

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
            ('extended-undecided', 'pending', null)) cases";
    arrange(&world, rows).await;

    let cases = [
        ("reopened", 30),
        ("same-deadline", -60),
        ("extended", 30),
        ("extended-undecided", 30),
    ];
    let readings = cases.map(|(order, due_in)| reading(order, OrderStatus::Pending, due_in));
    watch_log(&world)
        .record_readings(&readings, at_minute(0), ReadingCause::Poll)
        .await
        .unwrap();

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
async fn order_ends_once_and_a_message_after_a_late_end_does_not_count_as_its_timeout() {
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

    assert_eq!(
        watched_where(&world, "next_query_at is not null").await,
        ["ends-early", "ends-late"]
    );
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
        watch_log(&world)
            .record_readings(
                &[reading(order, OrderStatus::Closed, -60)],
                at_minute(0),
                ReadingCause::Poll,
            )
            .await
            .unwrap();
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
    world.close().await;
}

#[tokio::test]
async fn missed_payment_counts_once_and_needs_an_operator_if_it_cannot_be_recorded() {
    let world = World::without_broker().await;
    let ids = "unnest('{recordable, unrecordable, recorded-by-shop}'::text[])";
    let rows = format!("insert into watched_orders (order_id, status) select {ids}, 'pending'");
    arrange(&world, &rows).await;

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

    log.record_readings(
        &[reading("recorded-by-shop", OrderStatus::Paid, -1)],
        at_minute(1),
        ReadingCause::Poll,
    )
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

    let rows = "
        update orders set
            paid_at = case id when 'marked-in-time' then timestamptz '2024-01-01 11:56Z' else '2024-01-01 11:00Z' end,
            transaction_id = case id when 'same-transaction' then 't' when 'other-transaction' then 'other' end;
        insert into watched_orders (order_id, status, was_due)
        select id, 'paid', false from orders union all values
            ('closed-early', 'closed', false),
            ('closed-when-due', 'closed', true)";
    arrange(&world, rows).await;

    // Values of `order_book (is_elsewhere, place)`, and the orders that then need an operator.
    let books: [(&str, &[&str]); 3] = [
        ("false, null", &["marked-earlier", "other-transaction"]),
        (
            "false, 'shop.orders'",
            &["closed-early", "marked-earlier", "other-transaction"],
        ),
        ("true, null", &[]),
    ];
    let log = watch_log(&world);
    for (book, expected) in books {
        let rows = format!("delete from order_book; insert into order_book (is_elsewhere, place) values ({book})");
        arrange(&world, &rows).await;

        for order in watched_where(&world, "true").await {
            let paid_at = (order != "time-unknown").then(|| at_minute(0));
            log.record_payment(&payment(&order, paid_at), at_minute(1), MissedPayments::Recordable)
                .await
                .unwrap();
        }

        assert_eq!(
            watched_where(&world, "problem_kind = 'order'").await,
            expected,
            "is_elsewhere, place: {book}"
        );
    }
    world.close().await;
}
