//! `record_payments.sql` and `balance.sql`: how the timing of a payment and the shop's records decide its outcome.
//! `docs/design/decision-table.md` lists the reasons that are expected. Only `late` and `second_payment` cause a
//! refund.
//!
//! `payment("a", 20)` is a payment of the order `a`, made 20 minutes ago, with the trade number `a/20`. A `ShopRecord`
//! describes which payment the shop itself has stored for the order.

use order::OrderStatus::{self, Cancelled, Closed, Paid, Pending};
use shop::OrderError;
use shop_types::ShopRecord::{self, Accepted, Internal, Other, This, Unknown, Unsupported};
use store::orders::Actor;
use tests::World;

use crate::payment_helpers::{
    insert_aged_order, joint_payment, payment, reasons, record_local, record_remote, return_payment,
};
use crate::rows::{arrange, assert_rows, assert_table, insert_orders, query_strings};

/// Asserts that the audit finds no violation of its rules about payments.
async fn assert_balanced(world: &World) {
    let audit = world.audit_report().await;
    let money_rules = ["payments_balance", "paid_once", "one_payment_kept", "no_refund_of_paid"];

    for rule in money_rules {
        let check = audit.checks.iter().find(|check| check.name == rule).expect(rule);
        assert_eq!(check.violations, 0, "{check:?}");
    }
}

/// Returns a world with remote orders, in which Overdue first started 180 minutes ago, and has stored all payments
/// since an upgrade 60 minutes ago.
async fn world_with_remote_orders() -> World {
    let world = World::without_broker().await;
    let book = "
        insert into order_book (is_elsewhere, registered_at, payments_stored_since)
        values (true, now() - interval '3 hours', now() - interval '1 hour')";
    arrange(&world, book).await;
    world
}

/// Inserts Overdue's copy of a remote order, which got its status 30 minutes ago. It has two open trades that were
/// queried hours ago, which must not affect any outcome.
async fn insert_copy(world: &World, order: &str, status: OrderStatus) {
    insert_aged_order(world, order, status).await;

    let trades = format!(
        "insert into payments (order_id, gateway, trade_no, seen_at) values
             ('{order}', 'wechat', '{order}/0', now() - interval '5 hours'),
             ('{order}', 'wechat', '{order}/40', now() - interval '5 hours')"
    );
    arrange(world, &trades).await;
}

#[tokio::test]
async fn single_payment_of_a_remote_order_is_refunded_only_if_it_is_certainly_surplus() {
    let world = world_with_remote_orders().await;
    let wallet = Internal("W1".into());

    #[rustfmt::skip]
    let cases = [
        // order           copy       at shop    minutes ago  shop's record     expected reason
        ("after-cancel",   Cancelled, Closed,    20,          Unknown,          "late"),
        ("before-cancel",  Cancelled, Closed,    40,          Unknown,          "cancelled_by_shop"),
        ("clock-ahead",    Cancelled, Closed,    -20,         Unknown,          "cancelled_by_shop"),
        ("before-upgrade", Cancelled, Closed,    90,          Unknown,          "before_start"),
        ("service-late",   Cancelled, Cancelled, 90,          ShopRecord::None, "late"),
        ("service-has-it", Cancelled, Cancelled, 40,          Accepted,         "cancelled_after_payment"),
        ("closed",         Closed,    Closed,    90,          Unknown,          "late"),
        ("before-start",   Closed,    Closed,    200,         Unknown,          "before_start"),
        ("kept-late",      Closed,    Paid,      20,          Unknown,          "paid_after_close"),
        ("kept-cancelled", Cancelled, Paid,      20,          This,             "paid_after_close"),
        ("missed",         Pending,   Pending,   20,          Unsupported,      "missed_by_shop"),
        ("accepted",       Pending,   Paid,      20,          Accepted,         "on_time"),
        ("copy-behind",    Pending,   Paid,      20,          Other(None),      "other_payment"),
        ("only",           Paid,      Paid,      40,          Unknown,          "recorded_by_shop"),
        ("only-ahead",     Paid,      Paid,      -20,         Unknown,          "recorded_by_shop"),
        ("after-cash",     Paid,      Paid,      29,          Unknown,          "other_payment"),
        ("wallet",         Paid,      Paid,      40,          wallet,           "second_payment"),
    ];

    for (order, copy_status, shop_status, minutes_ago, shop_record, expected) in cases {
        insert_copy(&world, order, copy_status).await;

        record_remote(&world, &payment(order, minutes_ago), shop_status, shop_record).await;

        assert_eq!(reasons(&world, order).await, [expected], "{order}");
    }

    // Confirming a payment that the shop has recorded adds one event, and no second log entry.
    let query = "select to_status from order_log where order_id = 'only'";
    assert_rows(&world, query, &["paid"]).await;

    let count = "select count(*) from outbox where order_id = 'only' and event is not null";
    assert_eq!(world.query_i64(count).await, 1);
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn one_of_two_payments_is_refunded_only_if_it_is_clear_which_paid_the_remote_order() {
    let world = world_with_remote_orders().await;
    let other = |trade_no: &str| Other(Some(trade_no.into()));

    // Each payment is `(minutes ago, shop's record)`.
    #[rustfmt::skip]
    let cases = [
        // order           reported first           reported second          expected reason of each
        ("sequence",       (40, Unknown),           (20, Unknown),           ["recorded_by_shop", "second_payment"]),
        ("reversed",       (20, Unknown),           (40, Unknown),           ["second_payment", "recorded_by_shop"]),
        ("close-together", (41, Unknown),           (40, Unknown),           ["unclear_surplus", "unclear_surplus"]),
        ("named",          (41, other("named/40")), (40, This),              ["second_payment", "recorded_by_shop"]),
        ("first",          (41, This),              (40, other("first/41")), ["recorded_by_shop", "second_payment"]),
        ("wrong-key",      (41, Unknown),           (40, other("x")),        ["recorded_by_shop", "other_payment"]),
        ("key-removed",    (41, other("x")),        (40, Unknown),           ["other_payment", "recorded_by_shop"]),
        ("overwritten",    (40, This),              (20, This),              ["unclear_surplus", "unclear_surplus"]),
    ];

    for (order, first, second, expected) in cases {
        insert_copy(&world, order, Paid).await;

        for (minutes_ago, shop_record) in [first, second] {
            record_remote(&world, &payment(order, minutes_ago), Paid, shop_record).await;
        }

        assert_eq!(reasons(&world, order).await, expected, "{order}");
    }

    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn a_missed_payment_needs_an_operator_only_after_a_minute_and_until_the_shop_records_it() {
    let world = World::without_broker().await;
    insert_orders(&world, "fresh old resolved", "pending", "-1 minute").await;

    for (order, minutes_ago) in [("fresh", 0), ("old", 2), ("resolved", 2)] {
        record_remote(&world, &payment(order, minutes_ago), Pending, Unsupported).await;
    }

    assert_rows(&world, "select order_id from refunds", &["old", "resolved"]).await;

    // An operator resolves one entry, and the shop records the payment of the other.
    world
        .execute("update refunds set state = 'succeeded', succeeded_at = now() where order_id = 'resolved'")
        .await;
    record_remote(&world, &payment("resolved", 2), Cancelled, ShopRecord::None).await;
    record_remote(&world, &payment("old", 2), Paid, Unknown).await;
    // A slower process reports a stale view of the shop's tables.
    record_remote(&world, &payment("old", 2), Pending, Unsupported).await;

    let entries = "select order_id, resolution from refunds";
    assert_table(&world, entries, &[["old", "matched"], ["resolved", "resolved"]]).await;
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn payments_made_during_a_watch_or_before_a_cancellation_are_not_refunded() {
    let world = World::without_broker().await;
    let ids = "seen-paid seen unseen afterwards logged dated named";
    insert_orders(&world, ids, "cancelled", "-1 minute").await;
    insert_orders(&world, "undated", "paid", "-1 minute").await;

    // A dry run that ended 30 minutes ago saw three of the orders. `logged`, `dated` and `named` each have one trace of
    // an earlier payment: a log entry, `paid_at` or a transaction ID. The dropped constraints do not exist on a view.
    let rows = "
        alter table orders drop constraint orders_check, drop constraint orders_check2;
        insert into order_book (is_elsewhere, registered_at, switched_at)
        values (false, now() - interval '30 minutes', now() - interval '30 minutes');
        insert into watched_orders (order_id, status, was_paid, transaction_id)
        values ('seen-paid', 'cancelled', true, 'seen-paid/40'), ('seen', 'cancelled', false, 'seen/20'),
               ('afterwards', 'cancelled', true, 'other');
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values ('logged', 'pending', 'paid', 'x', 'x');
        update orders
        set paid_at = case id when 'dated' then now() end, transaction_id = case id when 'named' then 'named/20' end";
    arrange(&world, rows).await;

    for (order, minutes_ago, expected) in [
        ("seen-paid", 40, "cancelled_after_payment"),
        ("seen", 20, "before_start"),
        ("unseen", 31, "before_start"),
        ("afterwards", 20, "late"),
        ("logged", 20, "cancelled_by_shop"),
        ("dated", 20, "cancelled_by_shop"),
        ("named", 20, "cancelled_after_payment"),
        ("undated", 20, "recorded_by_shop"),
    ] {
        record_local(&world, &payment(order, minutes_ago)).await;
        assert_eq!(reasons(&world, order).await, [expected], "{order}");
    }

    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn an_operator_can_return_any_of_several_payments_but_not_the_last() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", Paid).await;

    for minutes_ago in [42, 41, 40] {
        record_remote(&world, &payment("a", minutes_ago), Paid, Unknown).await;
    }

    return_payment(&world, "a", "a/42").await.unwrap();
    return_payment(&world, "a", "a/40").await.unwrap();

    assert!(matches!(
        return_payment(&world, "a", "a/41").await,
        Err(OrderError::NoWaitingPayment(_))
    ));

    assert_rows(&world, "select transaction_id from orders", &["a/41"]).await;

    let query = "select trade_no from refunds where state <> 'succeeded'";
    assert_rows(&world, query, &["a/40", "a/42"]).await;
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_counts_once_and_is_returned_only_if_it_pays_no_order() {
    let world = World::without_broker().await;
    // Each pair of orders shares one trade, and is named for how many of the two can still be paid.
    insert_orders(&world, "both-1 both-2 half-1", "pending", "1 hour").await;
    insert_orders(&world, "half-2 none-1 none-2", "closed", "-1 minute").await;
    let rows =
        "insert into payments (order_id, gateway, trade_no) select id, 'wechat', left(id, 4) || '/1' from orders";
    arrange(&world, rows).await;

    for order in query_strings(&world, "select id from orders").await {
        record_local(&world, &joint_payment(&order, 1)).await;
    }

    let query = "select id from orders where status = 'paid'";
    assert_rows(&world, query, &["both-1", "both-2", "half-1"]).await;
    assert_rows(&world, "select distinct state from payments", &["paid"]).await;

    let entries = "select order_id, cause from refunds";
    let expected = [["half-2", "joint_payment"], ["none-1", "joint_payment"]];
    assert_table(&world, entries, &expected).await;

    assert!(matches!(
        return_payment(&world, "half-2", "half/1").await,
        Err(OrderError::IncompletePayment { .. })
    ));

    return_payment(&world, "none-1", "none/1").await.unwrap();

    let balance = world.audit_report().await.balances.remove(0);
    let joint_minor = 2 * 1999;
    assert_eq!(balance.received_minor, 3 * joint_minor);
    assert_eq!(balance.applied_minor, joint_minor);
    assert_eq!(balance.refunding_minor, joint_minor);
    assert_eq!(balance.operator_minor, joint_minor);
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn the_balance_has_a_remainder_if_a_refund_is_missing_or_too_small() {
    let world = World::without_broker().await;
    insert_orders(&world, "missing released small", "closed", "-1 minute").await;

    for order in ["missing", "released", "small"] {
        record_local(&world, &payment(order, 0)).await;
    }

    let damage = "
        delete from refunds where order_id = 'missing';
        delete from received_payments where order_id = 'released';
        update refunds set amount_minor = 1990 where order_id = 'small'";
    world.execute(damage).await;

    let balance = world.audit_report().await.balances.remove(0);
    assert_eq!(balance.received_minor, 3 * 1999);
    assert_eq!(
        balance.remainder_minor,
        1999 + 9,
        "one refund is missing, one is 9 short"
    );
    assert_eq!(balance.examples, ["missing", "small"]);

    let audit = world.run_cli(&["audit"]).await;
    assert!(!audit.status.success(), "{audit:?}");
    assert!(
        String::from_utf8_lossy(&audit.stdout).contains("20.08 CNY"),
        "{audit:?}"
    );
    world.close().await;
}

#[tokio::test]
async fn without_a_transaction_id_only_a_clearly_later_payment_is_surplus() {
    let world = World::without_broker().await;

    // Each order was marked as paid 30 minutes ago. A surplus payment must follow both that and the other payment.
    for (order, ages, expected) in [
        ("in-turn", [28, 26], ["recorded_by_shop", "second_payment"]),
        ("reversed", [26, 28], ["unclear_surplus", "unclear_surplus"]),
        ("both-before", [32, 31], ["unclear_surplus", "unclear_surplus"]),
    ] {
        insert_aged_order(&world, order, Paid).await;
        for minutes_ago in ages {
            record_local(&world, &payment(order, minutes_ago)).await;
        }
        assert_eq!(reasons(&world, order).await, expected, "{order}");
    }
    world.close().await;
}

#[tokio::test]
async fn a_combined_payment_is_not_refunded_because_of_a_wallet_payment() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", Paid).await;

    let mut combined = payment("a", 40);
    combined.receipt.combined = true;

    record_remote(&world, &combined, Paid, Internal("W1".into())).await;

    assert_eq!(reasons(&world, "a").await, ["other_payment"]);
    world.close().await;
}

#[tokio::test]
async fn payment_that_needs_an_operator_does_not_take_the_stock_of_a_revival() {
    let world = World::without_broker().await;
    insert_orders(&world, "older late", "closed", "-1 minute").await;
    let rows = "
        insert into order_policy (late_payments) values ('accept');
        insert into inventory (sku_id, available, reserved) values ('tea', 1, 0);
        insert into order_items (order_id, sku_id, quantity) select id, 'tea', 1 from orders;
        insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
        select id, 'pending', 'closed', 'payment timeout', 'worker', 'payment-timeout:' || id from orders";
    arrange(&world, rows).await;

    // Both orders need the last tea. The first payment is two days old, and so predates its order.
    let payments = [payment("older", 3000), payment("late", 0)];
    world
        .store()
        .pay(&payments, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();

    assert_eq!(reasons(&world, "older").await, ["older_than_order"]);
    assert_eq!(reasons(&world, "late").await, ["revived"]);
    world.close().await;
}

#[tokio::test]
async fn a_payment_made_before_the_shop_cancelled_its_order_is_not_refunded() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", Cancelled).await;

    record_remote(&world, &payment("a", 40), Closed, Unknown).await;

    let entries = "select kind, cause from refunds";
    assert_table(&world, entries, &[["disputed", "cancelled_by_shop"]]).await;
    world.close().await;
}

#[tokio::test]
async fn a_transaction_that_pays_another_order_closes_only_its_own_trade() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", Closed).await;
    let trades = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id) values
            ('other', 'wechat', 'other', 'paid', 'a/1'),
            ('a', 'wechat', 'a/1', 'open', null), ('a', 'alipay', 'a/1', 'open', null), ('a', 'wechat', 'a/2', 'open', null)";
    arrange(&world, trades).await;

    record_local(&world, &payment("a", 1)).await;

    let closed = "select gateway || ' ' || trade_no from payments where state = 'closed'";
    assert_rows(&world, closed, &["wechat a/1"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_accepted_payment_proves_that_overdue_has_paid_the_order_only_in_a_shops_table() {
    let world = World::without_broker().await;

    for (order, place) in [("in-service", "null"), ("in-table", "'x'")] {
        insert_aged_order(&world, order, Paid).await;
        let book = format!(
            "delete from order_book;
             insert into order_book (is_elsewhere, place, registered_at) values (true, {place}, '2020-01-01Z')"
        );
        arrange(&world, &book).await;

        record_remote(&world, &payment(order, 40), Paid, Accepted).await;
    }

    let applied = "select order_id from payments where is_applied_by_overdue";
    assert_rows(&world, applied, &["in-table"]).await;
    world.close().await;
}
