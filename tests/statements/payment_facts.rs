//! `record_payments.sql` and `balance.sql`: the facts that decide a payment, and the outcome that it then has.

use database::Purpose;
use order::OrderStatus::{self, Cancelled, Closed, Paid, Pending};
use order::{Money, Receipt};
use shop::{OrderError, PaymentDecision};
use store::ShopRecord::{self, Accepted, Internal, Other, This, Unknown, Unsupported};
use store::{Actor, ItemReply, OrderStore as _, Payment, RemoteOrderTable, ShopView};
use tests::{World, eventually};
use time::{Duration, OffsetDateTime};

use crate::rows::{arrange, id, orders, texts};

/// Returns a payment of 19.99 CNY that was made so many minutes ago. Trade and transaction are named `ORDER/MINUTES`.
pub(crate) fn payment(order: &str, minutes_ago: i64) -> Payment {
    let number = format!("{order}/{minutes_ago}");
    let paid_at = Some(OffsetDateTime::now_utc() - Duration::minutes(minutes_ago));
    let amount = Money {
        minor: 1999,
        currency: "CNY".into(),
    };
    let receipt = Receipt {
        transaction_id: number.clone(),
        paid_at,
        amount,
        combined: false,
    };
    Payment {
        id: id(order),
        gateway: "wechat".into(),
        refund_no: format!("overdue-{number}"),
        trade_no: number,
        receipt,
    }
}

/// Records a payment twice, because a repeated report must change nothing.
pub(crate) async fn record(world: &World, payment: &Payment, shop: Option<(OrderStatus, ShopRecord)>) {
    let (table, by) = (
        RemoteOrderTable::new(world.client(1, Purpose::Settle)),
        Actor::on_timeout("worker"),
    );
    let attempt = async || {
        let reply = match shop.clone() {
            Some((status, record)) => {
                table
                    .record_payments(&[(payment, ShopView { status, record })], &by, None)
                    .await
            }
            None => table.store().pay(std::slice::from_ref(payment), &by, None).await,
        };
        assert!(!matches!(reply, Err(store::StoreError::Refused(_))), "{reply:?}");
        reply.is_ok_and(|reply| matches!(reply.items[&payment.id], ItemReply::Done(_)))
    };

    eventually("the payment is recorded", &attempt).await;
    eventually("it is recorded again", &attempt).await;
}

/// Returns the reasons of an order's payments, in the order of their arrival.
pub(crate) async fn reasons(world: &World, order: &str) -> String {
    let payments = store::payments_of_order(&world.client(1, Purpose::Shop), &id(order))
        .await
        .unwrap();
    payments
        .into_iter()
        .map(|payment| payment.reason.unwrap_or_default())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Arranges an order that got its status half an hour ago.
pub(crate) async fn ended(world: &World, order: &str, status: OrderStatus) {
    orders(world, order, status.as_str(), "-1 minute").await;
    let log = format!(
        "update orders set paid_at = paid_at - interval '30 minutes' where id = '{order}';
         insert into order_log (order_id, from_status, to_status, reason, actor, at)
         values ('{order}', 'pending', '{status}', 'reported', 'shop', now() - interval '30 minutes')"
    );
    arrange(world, &log).await;
}

pub(crate) async fn return_payment(world: &World, order: &str, payment: &str) -> Result<(), OrderError> {
    let decision = PaymentDecision {
        payment: Some(payment.into()),
        reason: "surplus".into(),
        operator: None,
    };
    shop::return_payment(&mut world.pool.acquire().await.unwrap(), &id(order), &decision).await
}

async fn assert_balanced(world: &World) {
    let audit = world.audit_report().await;
    let money_rules = ["payments_balance", "paid_once", "one_payment_kept", "no_refund_of_paid"];
    for check in audit.checks.iter().filter(|check| money_rules.contains(&check.name)) {
        assert_eq!(check.violations, 0, "{check:?}");
    }
}

#[tokio::test]
async fn a_payment_of_a_remote_order_is_refunded_only_if_it_is_certainly_surplus() {
    let world = World::without_broker().await;
    let book = "insert into order_book (is_elsewhere, registered_at, payments_stored_since)
                values (true, now() - interval '3 hours', now() - interval '1 hour')";
    arrange(&world, book).await;
    let named = |number: &str| Other(Some(number.into()));

    // Order, status of its copy, status at the shop, payments by age in minutes, and their reasons.
    #[rustfmt::skip]
    let cases = [
        ("after-cancel", Cancelled, Closed, vec![(20, Unknown)], "late"),
        ("before-cancel", Cancelled, Closed, vec![(40, Unknown)], "cancelled_by_shop"),
        ("clock-ahead", Cancelled, Closed, vec![(-20, Unknown)], "cancelled_by_shop"),
        ("before-upgrade", Cancelled, Closed, vec![(90, Unknown)], "before_start"),
        ("service-late", Cancelled, Cancelled, vec![(90, ShopRecord::None)], "late"),
        ("service-has-it", Cancelled, Cancelled, vec![(40, Accepted)], "cancelled_after_payment"),
        ("closed", Closed, Closed, vec![(90, Unknown)], "late"),
        ("before-start", Closed, Closed, vec![(200, Unknown)], "before_start"),
        ("kept-late", Closed, Paid, vec![(20, Unknown)], "paid_after_close"),
        ("kept-cancelled", Cancelled, Paid, vec![(20, This)], "paid_after_close"),
        ("missed", Pending, Pending, vec![(20, Unsupported)], "missed_by_shop"),
        ("accepted", Pending, Paid, vec![(20, Accepted)], "on_time"),
        ("copy-behind", Pending, Paid, vec![(20, Other(None))], "other_payment"),
        ("only", Paid, Paid, vec![(40, Unknown)], "recorded_by_shop"),
        ("only-ahead", Paid, Paid, vec![(-20, Unknown)], "recorded_by_shop"),
        ("after-cash", Paid, Paid, vec![(29, Unknown)], "other_payment"),
        ("sequence", Paid, Paid, vec![(40, Unknown), (20, Unknown)], "recorded_by_shop second_payment"),
        ("reversed", Paid, Paid, vec![(20, Unknown), (40, Unknown)], "second_payment recorded_by_shop"),
        ("close-together", Paid, Paid, vec![(41, Unknown), (40, Unknown)], "unclear_surplus unclear_surplus"),
        ("named", Paid, Paid, vec![(41, named("named/40")), (40, This)], "second_payment recorded_by_shop"),
        ("first", Paid, Paid, vec![(41, This), (40, named("first/41"))], "recorded_by_shop second_payment"),
        ("wrong-key", Paid, Paid, vec![(41, Unknown), (40, named("x"))], "recorded_by_shop other_payment"),
        ("key-removed", Paid, Paid, vec![(41, named("x")), (40, Unknown)], "other_payment recorded_by_shop"),
        ("overwritten", Paid, Paid, vec![(40, This), (20, This)], "unclear_surplus unclear_surplus"),
        ("wallet", Paid, Paid, vec![(40, Internal("W1".into()))], "second_payment"),
    ];
    for (order, copy, at_shop, payments, expected) in cases {
        ended(&world, order, copy).await;
        // An abandoned trade and an early query change nothing.
        let trades = format!(
            "insert into payments (order_id, gateway, trade_no, seen_at)
             select '{order}', 'wechat', '{order}/' || n, now() - interval '5 hours' from unnest('{{0, 40}}'::text[]) n"
        );
        arrange(&world, &trades).await;
        for (minutes_ago, shop_record) in payments {
            record(&world, &payment(order, minutes_ago), Some((at_shop, shop_record))).await;
        }
        assert_eq!(reasons(&world, order).await, expected, "{order}");
    }

    assert_eq!(
        texts(&world, "select to_status from order_log where order_id = 'only'").await,
        ["paid"]
    );
    assert_eq!(
        world
            .query_i64("select count(*) from outbox where order_id = 'only' and event is not null")
            .await,
        1
    );
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn a_missed_payment_needs_an_operator_only_after_a_minute_and_until_the_shop_records_it() {
    let world = World::without_broker().await;
    orders(&world, "fresh old resolved", "pending", "-1 minute").await;
    for (order, minutes_ago) in [("fresh", 0), ("old", 2), ("resolved", 2)] {
        record(&world, &payment(order, minutes_ago), Some((Pending, Unsupported))).await;
    }
    assert_eq!(texts(&world, "select order_id from refunds").await, ["old", "resolved"]);

    world
        .execute("update refunds set state = 'succeeded', succeeded_at = now() where order_id = 'resolved'")
        .await;
    record(&world, &payment("resolved", 2), Some((Cancelled, ShopRecord::None))).await;
    record(&world, &payment("old", 2), Some((Paid, Unknown))).await;
    // A slower process has read the shop's tables before that.
    record(&world, &payment("old", 2), Some((Pending, Unsupported))).await;

    let entries = texts(&world, "select concat_ws(' ', order_id, resolution) from refunds").await;
    assert_eq!(entries, ["old matched", "resolved resolved"]);
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn payments_of_a_watch_and_of_orders_that_were_paid_before_their_cancellation_are_not_refunded() {
    let world = World::without_broker().await;
    orders(
        &world,
        "seen-paid seen unseen afterwards logged dated named",
        "cancelled",
        "-1 minute",
    )
    .await;
    orders(&world, "undated", "paid", "-1 minute").await;
    // Views have no such constraints.
    let rows = "alter table orders drop constraint orders_check, drop constraint orders_check2;
        insert into order_book (is_elsewhere, registered_at, switched_at)
        values (false, now() - interval '30 minutes', now() - interval '30 minutes');
        insert into watched_orders (order_id, status, was_paid, transaction_id)
        values ('seen-paid', 'cancelled', true, 'seen-paid/40'), ('seen', 'cancelled', false, 'seen/20'),
               ('afterwards', 'cancelled', true, 'other');
        insert into order_log (order_id, from_status, to_status, reason, actor) values ('logged', 'pending', 'paid', 'x', 'x');
        update orders set paid_at = case id when 'dated' then now() end, transaction_id = case id when 'named' then 'named/20' end";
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
        record(&world, &payment(order, minutes_ago), None).await;
        assert_eq!(reasons(&world, order).await, expected, "{order}");
    }
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn an_operator_can_return_any_of_several_payments_but_not_the_last() {
    let world = World::without_broker().await;
    ended(&world, "a", Paid).await;
    for minutes_ago in [42, 41, 40] {
        record(&world, &payment("a", minutes_ago), Some((Paid, Unknown))).await;
    }

    return_payment(&world, "a", "a/42").await.unwrap();
    return_payment(&world, "a", "a/40").await.unwrap();
    assert!(matches!(
        return_payment(&world, "a", "a/41").await,
        Err(OrderError::NoWaitingPayment(_))
    ));

    assert_eq!(texts(&world, "select transaction_id from orders").await, ["a/41"]);
    assert_eq!(
        texts(&world, "select trade_no from refunds where state <> 'succeeded'").await,
        ["a/40", "a/42"]
    );
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_counts_once_and_is_returned_only_if_it_pays_no_order() {
    let world = World::without_broker().await;
    orders(&world, "both-1 both-2 half-1", "pending", "1 hour").await;
    orders(&world, "half-2 none-1 none-2", "closed", "-1 minute").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no) select id, 'wechat', left(id, 4) || '/1' from orders",
    )
    .await;

    for order in texts(&world, "select id from orders").await {
        let mut joint = Payment {
            id: id(&order),
            ..payment(&order[..4], 1)
        };
        joint.receipt.amount.minor *= 2;
        record(&world, &joint, None).await;
    }

    assert_eq!(
        texts(&world, "select id from orders where status = 'paid'").await,
        ["both-1", "both-2", "half-1"]
    );
    assert_eq!(texts(&world, "select distinct state from payments").await, ["paid"]);
    let entries = texts(&world, "select order_id || ' ' || cause from refunds").await;
    assert_eq!(entries, ["half-2 joint_payment", "none-1 joint_payment"]);
    assert!(matches!(
        return_payment(&world, "half-2", "half/1").await,
        Err(OrderError::IncompletePayment { .. })
    ));
    return_payment(&world, "none-1", "none/1").await.unwrap();

    let balance = world.audit_report().await.balances.remove(0);
    let sums = [
        balance.received_minor,
        balance.applied_minor,
        balance.refunding_minor,
        balance.operator_minor,
    ];
    assert_eq!(sums, [3 * 3998, 3998, 3998, 3998]);
    assert_balanced(&world).await;
    world.close().await;
}

#[tokio::test]
async fn the_balance_has_a_remainder_if_a_refund_is_missing_or_too_small() {
    let world = World::without_broker().await;
    orders(&world, "missing released small", "closed", "-1 minute").await;
    for order in ["missing", "released", "small"] {
        record(&world, &payment(order, 0), None).await;
    }

    let damage = "delete from refunds where order_id = 'missing';
                  delete from received_payments where order_id = 'released';
                  update refunds set amount_minor = 1990 where order_id = 'small'";
    world.execute(damage).await;

    let balance = world.audit_report().await.balances.remove(0);
    assert_eq!((balance.received_minor, balance.remainder_minor), (3 * 1999, 1999 + 9));
    assert_eq!(balance.examples, ["missing", "small"]);
    let audit = world.run_cli(&["audit"]).await;
    assert!(
        !audit.status.success() && String::from_utf8_lossy(&audit.stdout).contains("20.08 CNY"),
        "{audit:?}"
    );
    world.close().await;
}

#[tokio::test]
async fn without_a_transaction_id_a_payment_is_surplus_only_if_it_follows_the_marking_and_the_other_payment() {
    let world = World::without_broker().await;

    for (order, ages, expected) in [
        ("in-turn", [28, 26], "recorded_by_shop second_payment"),
        ("reversed", [26, 28], "unclear_surplus unclear_surplus"),
        ("both-before", [32, 31], "unclear_surplus unclear_surplus"),
    ] {
        ended(&world, order, Paid).await;
        for minutes_ago in ages {
            record(&world, &payment(order, minutes_ago), None).await;
        }
        assert_eq!(reasons(&world, order).await, expected, "{order}");
    }
    world.close().await;
}

#[tokio::test]
async fn a_combined_payment_is_not_refunded_because_of_a_wallet_payment() {
    let world = World::without_broker().await;
    ended(&world, "a", Paid).await;
    let mut combined = payment("a", 40);
    combined.receipt.combined = true;

    record(&world, &combined, Some((Paid, Internal("W1".into())))).await;

    assert_eq!(reasons(&world, "a").await, "other_payment");
    world.close().await;
}

#[tokio::test]
async fn a_payment_for_an_operator_takes_no_stock_from_one_that_revives_its_order() {
    let world = World::without_broker().await;
    orders(&world, "older late", "closed", "-1 minute").await;
    let rows = "insert into order_policy (late_payments) values ('accept');
        insert into inventory (sku_id, available, reserved) values ('tea', 1, 0);
        insert into order_items (order_id, sku_id, quantity) select id, 'tea', 1 from orders;
        insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
        select id, 'pending', 'closed', 'payment timeout', 'worker', 'payment-timeout:' || id from orders";
    arrange(&world, rows).await;

    let payments = [payment("older", 3000), payment("late", 0)];
    world
        .store()
        .pay(&payments, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();

    assert_eq!(
        [reasons(&world, "older").await, reasons(&world, "late").await],
        ["older_than_order", "revived"]
    );
    world.close().await;
}
