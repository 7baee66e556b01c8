//! `store/src/reconciliation`: entries of differences, retries of days, and the days that count as verified.

use database::Purpose;
use order::{OrderStatus, ReportedPayment};
use reconcile::{DayResult, ListedOrder, OrderState, StatementDays, assign_payment};
use store::money::{Entries, Refunds};
use store::orders::{Mismatch, ReceivedPayment, UnmatchedPayment};
use store::reconciliation::{
    DifferenceKey, DifferenceKind, Differences, StatementStatus, StoredHandling, UnknownPayment, UnknownPayments,
};
use tests::World;
use time::{Date, Duration, OffsetDateTime};

use crate::payment_helpers::{insert_aged_order, payment, reasons, record_local};
use crate::rows::{arrange, assert_rows, assert_table, cny, id, insert_orders};

const DAY: Date = time::macros::date!(2026 - 01 - 10);

/// Returns `payment(order, 0)` as a statement lists it.
fn listed(order: &str) -> UnknownPayment {
    UnknownPayment {
        day: DAY,
        gateway: "wechat".into(),
        account: "wechat".into(),
        trade_no: format!("{order}/0"),
        transaction_id: format!("{order}/0"),
        paid_at: OffsetDateTime::now_utc(),
        amount_minor: 1999,
        currency: "CNY".into(),
        is_partly_refunded: false,
        candidates: vec![order.into()],
    }
}

async fn open_entry(world: &World, order: &str, state: OrderState) -> Option<String> {
    assign(world, &listed(order), order, state).await
}

async fn assign(world: &World, payment: &UnknownPayment, order: &str, state: OrderState) -> Option<String> {
    let order = ListedOrder {
        id: order.into(),
        state,
        amount: cny(1999),
        payable: None,
        created_at: None,
        paid_at: None,
        trades: Vec::new(),
        paid_with: None,
    };
    assign_payment(&world.client(1, Purpose::Shop), payment, &order, "x")
        .await
        .unwrap()
}

async fn resolve(world: &World, entry: &str) {
    assert!(
        Entries::new(world.client(1, Purpose::Shop))
            .resolve(entry, "x")
            .await
            .unwrap()
    );
}

/// Returns the handling of the order or payment with this reference. A payment's trade has the same number.
async fn handling(world: &World, kind: DifferenceKind, reference: &str) -> Option<StoredHandling> {
    let key = DifferenceKey {
        kind,
        reference,
        gateway: "wechat",
        trade_no: reference,
    };

    let differences = Differences::new(world.client(1, Purpose::Shop));
    differences.handling(&[key]).await.unwrap().remove(0)
}

#[tokio::test]
async fn a_notice_handles_a_paid_order_without_a_payment_but_a_held_refund_does_not() {
    let world = World::without_broker().await;
    let rows = "
        insert into refunds (refund_no, kind, state, obstacle, order_id, gateway, trade_no, reason)
        select kind, kind, 'needs_person', 'paid_after_close', id, 'wechat', id, 'x'
        from (values ('a', 'notice'), ('b', 'refund')) as entries (id, kind)";
    arrange(&world, rows).await;

    assert_eq!(
        handling(&world, DifferenceKind::Order, "a").await,
        Some(StoredHandling::Open)
    );
    assert_eq!(handling(&world, DifferenceKind::Order, "b").await, None);
    world.close().await;
}

#[tokio::test]
async fn without_a_log_an_accepted_payment_is_applied_only_if_its_order_names_it() {
    let world = World::without_broker().await;
    insert_orders(&world, "a b", "pending", "1 hour").await;
    for order in ["a", "b"] {
        open_entry(&world, order, OrderState::Unpaid).await.unwrap();
    }
    let rows = "
        update orders set status = 'paid', paid_at = now(),
                          transaction_id = case id when 'a' then 'a/0' else 'another' end;
        update refunds set state = 'succeeded', succeeded_at = now(), resolution = 'accepted';
        delete from order_log";
    arrange(&world, rows).await;

    for (transaction, expected) in [("a/0", StoredHandling::Applied), ("b/0", StoredHandling::Resolved)] {
        let found = handling(&world, DifferenceKind::Payment, transaction).await;
        assert_eq!(found, Some(expected), "{transaction}");
    }
    world.close().await;
}

#[tokio::test]
async fn a_difference_gets_one_entry_and_no_refund_even_after_pruning() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", OrderStatus::Closed).await;
    let open = || open_entry(&world, "a", OrderState::Cancelled);

    let (first, second) = tokio::join!(open(), open());
    let entry = first.xor(second).unwrap();
    record_local(&world, &payment("a", 0)).await;
    assert_eq!(world.audit_report().await.balances[0].operator_minor, 1999);

    resolve(&world, &entry).await;
    record_local(&world, &payment("a", 0)).await;
    assert_rows(&world, "select refund_no from refunds", &[&entry]).await;
    assert_eq!(reasons(&world, "a").await, ["left_by_operator"]);

    world.execute("select overdue_delete_orders('{a}')").await;
    assert_eq!(open().await, None);
    assert_rows(&world, "select refund_no from refunds", &[]).await;
    world.close().await;
}

#[tokio::test]
async fn a_payment_with_a_refund_is_not_unknown_and_gets_no_entry() {
    let world = World::without_broker().await;
    let unknown = UnknownPayments::new(world.client(1, Purpose::Shop));
    insert_aged_order(&world, "a", OrderStatus::Closed).await;
    unknown.add(&[listed("a"), listed("b"), listed("b")]).await.unwrap();

    record_local(&world, &payment("a", 0)).await;

    assert_eq!(unknown.dismiss(DAY, "x").await.unwrap(), 1);
    unknown.add(&[listed("b")]).await.unwrap();
    assert_eq!(unknown.totals().await.unwrap(), []);

    assert_eq!(open_entry(&world, "a", OrderState::Cancelled).await, None);
    assert!(open_entry(&world, "b", OrderState::Cancelled).await.is_some());
    assert_rows(&world, "select reference from statement_differences", &["b/0"]).await;
    world.close().await;
}

#[tokio::test]
async fn trades_of_one_transaction_are_separate_payments_except_at_stripe() {
    let world = World::without_broker().await;
    let unknown = UnknownPayments::new(world.client(1, Purpose::Shop));
    let trade = |gateway: &str, trade_no: &str| UnknownPayment {
        gateway: gateway.into(),
        account: gateway.into(),
        trade_no: trade_no.into(),
        ..listed("a")
    };
    unknown
        .add(&["1", "2", "3"].map(|number| trade("wechat", number)))
        .await
        .unwrap();

    for (gateway, trade_no, is_new) in [
        ("wechat", "combined:P:1", true),
        ("wechat", "1", false),
        ("wechat", "2", true),
        ("stripe", "cs_1", true),
        ("stripe", "pi_1", false),
    ] {
        let entry = assign(&world, &trade(gateway, trade_no), "a", OrderState::Cancelled).await;
        assert_eq!(entry.is_some(), is_new, "{trade_no}");
    }

    let left = unknown.open(None, 10).await.unwrap();
    assert_eq!(Vec::from_iter(left.iter().map(|payment| &payment.trade_no)), ["3"]);
    world.close().await;
}

#[tokio::test]
async fn an_entry_that_ended_by_itself_does_not_hide_a_later_difference() {
    let world = World::without_broker().await;
    insert_orders(&world, "a b", "pending", "1 hour").await;
    for order in ["a", "b"] {
        open_entry(&world, order, OrderState::Unpaid).await.unwrap();
    }
    world
        .execute("update orders set status = 'paid', paid_at = now(), transaction_id = 'b/0' where id = 'b'")
        .await;
    record_local(&world, &payment("a", 0)).await;

    for order in ["a", "b"] {
        let entry = open_entry(&world, order, OrderState::Cancelled).await.expect(order);
        resolve(&world, &entry).await;
        assert_eq!(open_entry(&world, order, OrderState::Cancelled).await, None);
    }
    world.close().await;
}

#[tokio::test]
async fn the_payment_of_a_waiting_order_can_still_pay_it_and_is_otherwise_held() {
    let world = World::without_broker().await;
    insert_orders(&world, "a b", "pending", "1 hour").await;
    for order in ["a", "b"] {
        open_entry(&world, order, OrderState::Unpaid).await.unwrap();
    }
    assert_eq!(world.status(&id("a")).await, "pending");
    arrange(
        &world,
        "update orders set status = 'closed', closed_at = now() where id = 'b'",
    )
    .await;

    for order in ["a", "b"] {
        record_local(&world, &payment(order, 0)).await;
    }

    assert_eq!(reasons(&world, "a").await, ["on_time"]);
    let refunds = Refunds::new(world.client(1, Purpose::Shop));
    let group = refunds.groups().load("b").await.unwrap();
    assert!(group.payments[0].refund.as_ref().unwrap().replaces_entry);
    world.close().await;
}

#[tokio::test]
async fn the_notice_of_a_joint_payment_holds_a_refund_and_yields_to_an_entry() {
    let world = World::without_broker().await;
    for order in ["a", "b"] {
        insert_aged_order(&world, order, OrderStatus::Closed).await;
    }
    // The payment of `b` is older than its order, so it gets an entry.
    let notices = "update orders set created_at = now() + '1 hour', payment_deadline = now() + '2 hours',
                                     closed_at = now() + '3 hours' where id = 'b';
                   select overdue_add_notice(id, 'joint_in_statement', 'c', 'wechat', id || '/0', null, 1999, 'CNY', 'x', 'x')
                   from orders";
    arrange(&world, notices).await;

    for order in ["a", "b"] {
        record_local(&world, &payment(order, 0)).await;
    }

    let refunds = Refunds::new(world.client(1, Purpose::Shop));
    let group = refunds.groups().load("a").await.unwrap();
    assert!(group.payments[0].refund.as_ref().unwrap().replaces_entry);
    assert_rows(
        &world,
        "select refund_no from refunds where resolution = 'matched'",
        &["b"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn a_notification_without_an_order_keeps_the_assignment() {
    let world = World::without_broker().await;
    open_entry(&world, "a", OrderState::Unpaid).await.unwrap();
    let payment = ReceivedPayment {
        id: None,
        gateway: "wechat".into(),
        trade_no: "a/0".into(),
        money: ReportedPayment {
            transaction_id: Some("a/0".into()),
            paid_at: None,
            amount: Some(cny(1999)),
            said: Vec::new(),
        },
        other_ids: Vec::new(),
    };

    let unmatched = UnmatchedPayment {
        payment,
        mismatch: Mismatch::UnknownOrder,
        problem: "x".into(),
    };
    world.store().record_unmatched(&unmatched).await.unwrap();

    assert_rows(&world, "select order_id from received_payments", &["a"]).await;
    world.close().await;
}

#[tokio::test]
async fn retries_of_a_day_delay_no_other_day_and_end() {
    let world = World::without_broker().await;
    let days = StatementDays::new(world.client(1, Purpose::Shop));
    let next = DAY + Duration::DAY;
    for day in [DAY, next] {
        days.add(day, day.midnight().assume_utc(), &["alipay", "wechat"])
            .await
            .unwrap();
    }

    assert_eq!(days.begin(DAY).await.unwrap().len(), 2);
    assert_eq!(days.begin(DAY).await.unwrap().len(), 0);
    assert_eq!(days.due().await.unwrap(), Some(next));
    days.finish(DAY, "alipay", &DayResult::default()).await.unwrap();

    world
        .execute("update statement_days set attempts = 22, retry_at = now() where retry_at > now()")
        .await;
    assert_eq!(days.due().await.unwrap(), Some(next));
    assert_eq!(days.begin(DAY).await.unwrap(), ["wechat"]);

    let ended = "select gateway, problem is null from statement_days where retry_at is null";
    assert_table(&world, ended, &[["alipay", "true"], ["wechat", "false"]]).await;
    world.close().await;
}

#[tokio::test]
async fn agreement_spans_no_missing_day_and_no_open_difference() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Shop);
    let days = format!(
        "insert into gateways (name, account) values ('wechat', 'x');
         insert into statement_days (day, gateway, ends_at, is_incomplete)
         values (date '{DAY}' + unnest(array[-3, -1, 0, 1]), 'wechat', now() - interval '60 hours', false)"
    );
    arrange(&world, &days).await;
    let coverage = async || {
        let found = store::reconciliation::statement_coverage(&client, &[])
            .await
            .unwrap()
            .remove(0);
        let offsets = [found.agrees_from, found.agrees_through].map(|day| (day.unwrap() - DAY).whole_days());
        (found.status, offsets)
    };
    assert_eq!(coverage().await, (StatementStatus::Off, [-1, 1]));

    StatementDays::new(client.clone()).turn_on().await.unwrap();
    let entry = open_entry(&world, "a", OrderState::Cancelled).await.unwrap();
    assert_eq!(coverage().await, (StatementStatus::On, [1, 1]));
    resolve(&world, &entry).await;
    assert_eq!(coverage().await, (StatementStatus::On, [-1, 1]));

    let fail = format!(
        "update statement_days set problem = 'x', is_incomplete = true, attempts = 3, retry_at = now()
         where day > '{DAY}'"
    );
    for (change, status) in [
        (fail.as_str(), StatementStatus::Behind),
        ("update statement_days set retry_at = null", StatementStatus::On),
        (
            "update order_policy set reconciles_since = '2026-01-01'",
            StatementStatus::On,
        ),
        ("update statement_days set ends_at = day", StatementStatus::Behind),
    ] {
        world.execute(change).await;
        assert_eq!(coverage().await, (status, [-1, 0]), "{change}");
    }

    // A new account has no day until the next one begins.
    world
        .execute("update statement_days set ends_at = now(); insert into gateways (name) values ('wechat:app')")
        .await;
    for (age, status) in [("1 day", StatementStatus::On), ("3 days", StatementStatus::Behind)] {
        world
            .execute(&format!("update gateways set registered_at = now() - interval '{age}'"))
            .await;
        let found = store::reconciliation::statement_status(&client, "wechat:app").await;
        assert_eq!(found.unwrap(), status, "{age}");
    }
    world.close().await;
}
