//! `record_payments.sql`: the outcome of a payment that a gateway has confirmed.
//!
//! Each test inserts orders with different histories, named by their IDs, and then records a new payment for each.
//! That payment always has the trade number `new`, and the order's ID as its transaction ID.
//!
//! The prefix of a number in `refunds` gives the row's kind. `overdue-` is a refund. The others wait for an operator:
//! `unplaced-` is an unmatched payment, `disputed-` a possible duplicate, and `shared-` another order's transaction.

use order::Receipt;
use store::orders::PaymentOutcome::{
    self, AlreadyRecorded, Disputed, Duplicate, Late, Paid, PartlyReturned, Revived, Shared, Unchanged,
};
use store::orders::{Actor, ItemReply, Payment};
use tests::World;
use time::OffsetDateTime;

use crate::rows::{
    HOUR, OrderLocation, arrange, assert_rows, assert_table, cny, id, insert_orders, set_order_location,
};

/// Returns a payment at WeChat Pay, made now, whose trade is `new` and whose transaction is named after its order.
fn payment(order: &str) -> Payment {
    let paid_at = Some(OffsetDateTime::now_utc());
    Payment {
        id: id(order),
        gateway: "wechat".to_owned(),
        trade_no: "new".to_owned(),
        receipt: Receipt {
            transaction_id: order.to_owned(),
            paid_at,
            amount: cny(1999),
            combined: false,
        },
        refund_no: format!("overdue-{order}"),
        payer: None,
        is_accepted: false,
    }
}

async fn record(world: &World, payment: Payment) -> PaymentOutcome {
    let order = payment.id.clone();
    let mut reply = world
        .store()
        .pay(&[payment], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();

    match reply.items.remove(&order) {
        Some(ItemReply::Done(outcome)) => outcome,
        other => panic!("{order} is {other:?}"),
    }
}

/// Records a payment for each order, and asserts its outcome.
async fn assert_outcomes(world: &World, cases: &[(&str, PaymentOutcome)]) {
    for (order, outcome) in cases {
        assert_eq!(record(world, payment(order)).await, *outcome, "{order}");
    }
}

/// Inserts one trade per SQL row `(order, gateway, trade, state, transaction)`.
async fn insert_trades(world: &World, rows: &str) {
    let insert = format!("insert into payments (order_id, gateway, trade_no, state, transaction_id) values {rows}");
    arrange(world, &insert).await;
}

/// Inserts one refund per SQL row `(order, refund number, gateway, trade, transaction, state)`.
async fn insert_refunds(world: &World, rows: &str) {
    let insert = format!(
        "insert into refunds (order_id, refund_no, gateway, trade_no, transaction_id, state,
                              succeeded_at, amount_minor, currency, reason, problem)
         select *, case when state = 'succeeded' then now() end, 1999, 'CNY', 'a reason', 'a problem'
         from (values {rows}) cases (order_id, refund_no, gateway, trade_no, transaction_id, state)"
    );
    arrange(world, &insert).await;
}

#[tokio::test]
async fn second_payment_is_refunded_only_if_the_order_keeps_a_confirmed_payment() {
    let world = World::without_broker().await;
    // A duplicate is refunded, and a disputed payment waits for an operator.
    let cases = [
        ("kept", Duplicate),
        ("open-trade-before", Duplicate),
        ("paid-in-cash", Disputed),
        ("same-trade", Disputed),
        ("refunded", Disputed),
        ("refund-at-other-gateway", Duplicate),
        ("refund-of-other-transaction", Duplicate),
        ("refund-unplaced", Duplicate),
        ("refund-shared", Duplicate),
    ];
    insert_orders(&world, &cases.map(|(order, _)| order).join(" "), "paid", "1 hour").await;

    // Every order was paid an hour ago, and has a first payment with the transaction `first-ORDER`.
    insert_trades(&world, "('open-trade-before', 'wechat', 'abandoned', 'open', null)").await;
    let first_payments = "
        update orders
        set paid_at = now() - interval '1 hour', transaction_id = case id when 'paid-in-cash' then 'cash' end;
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        select id, 'wechat', case id when 'same-trade' then 'new' else 'first' end, 'paid', 'first-' || id
        from orders";
    arrange(&world, first_payments).await;

    // Only the row of `refunded` is a refund of that first payment.
    let values = "
        ('refunded', 'overdue-1', 'wechat', 'first', 'first-refunded', 'requested'),
        ('refund-at-other-gateway', 'overdue-2', 'alipay', 'first', 'first-refund-at-other-gateway', 'requested'),
        ('refund-of-other-transaction', 'overdue-3', 'wechat', 'third', 'third', 'requested'),
        ('refund-unplaced', 'unplaced-4', 'wechat', 'first', 'first-refund-unplaced', 'needs_person'),
        ('refund-shared', 'shared-5', 'wechat', 'first', 'first-refund-shared', 'needs_person')";
    insert_refunds(&world, values).await;

    assert_outcomes(&world, &cases).await;
    world.close().await;
}

#[tokio::test]
async fn order_marked_paid_without_a_transaction_is_matched_to_the_first_earlier_payment() {
    let world = World::without_broker().await;
    insert_orders(&world, "before after second", "paid", "1 hour").await;
    insert_trades(&world, "('second', 'wechat', 'first', 'paid', 'first')").await;

    for (order, paid_at, outcome) in [
        ("before", OffsetDateTime::now_utc() - HOUR, AlreadyRecorded),
        ("after", OffsetDateTime::now_utc() + HOUR, Disputed),
        ("second", OffsetDateTime::now_utc() - HOUR, Disputed),
    ] {
        let mut payment = payment(order);
        payment.receipt.paid_at = Some(paid_at);
        // A transaction for several orders is never refunded as a second payment.
        payment.receipt.combined = true;

        assert_eq!(record(&world, payment).await, outcome, "{order}");
    }
    world.close().await;
}

#[tokio::test]
async fn payment_is_identified_by_gateway_trade_and_transaction() {
    let world = World::without_broker().await;
    let ids = "known other-gateway other-trade other-transaction rest-accepted part-returned";
    insert_orders(&world, ids, "cancelled", "1 hour").await;

    let trades = "
        ('known', 'wechat', 'new', 'paid', 'known'),
        ('other-gateway', 'alipay', 'new', 'paid', 'other-gateway'),
        ('other-trade', 'wechat', 'first', 'paid', 'other-trade'),
        ('other-transaction', 'wechat', 'new', 'paid', 'first'),
        ('rest-accepted', 'wechat', 'new', 'paid', 'rest-accepted')";
    insert_trades(&world, trades).await;

    // Two payments were partly refunded at the gateway (`went_back`). An operator has accepted the rest of one.
    let returned = "
        ('rest-accepted', 'unplaced-1', 'wechat', 'new', 'rest-accepted', 'succeeded'),
        ('part-returned', 'unplaced-2', 'wechat', 'new', 'part-returned', 'needs_person')";
    insert_refunds(&world, returned).await;
    arrange(&world, "update refunds set went_back = true").await;

    let cases = [
        ("known", AlreadyRecorded),
        ("other-gateway", Late),
        ("other-trade", Late),
        ("other-transaction", Late),
        ("rest-accepted", AlreadyRecorded),
        ("part-returned", PartlyReturned),
    ];
    assert_outcomes(&world, &cases).await;
    world.close().await;
}

#[tokio::test]
async fn only_a_closed_order_is_revived_and_only_by_a_new_transaction() {
    let world = World::without_broker().await;
    insert_orders(&world, "closed counted", "closed", "-1 minute").await;
    insert_orders(&world, "cancelled", "cancelled", "-1 minute").await;

    let rows = "
        insert into order_policy (late_payments) values ('accept');
        insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
        select id, 'pending', 'closed', 'payment timeout', 'worker', 'payment-timeout:' || id from orders";
    arrange(&world, rows).await;

    // `counted` already has the new payment's transaction, under another trade number.
    insert_trades(&world, "('counted', 'wechat', 'first', 'paid', 'counted')").await;

    assert_outcomes(&world, &[("closed", Revived), ("counted", Late), ("cancelled", Late)]).await;
    assert_rows(&world, "select id from orders where status = 'paid'", &["closed"]).await;
    world.close().await;
}

#[tokio::test]
async fn remote_order_counts_as_revived_only_if_it_closed_at_its_current_deadline() {
    let world = World::without_broker().await;
    insert_orders(&world, "here closed never-closed opened-again", "pending", "-1 minute").await;
    let log = "
        insert into order_log (order_id, from_status, to_status, at, reason, actor)
        select *, 'a reason', 'worker' from (values
            ('here', 'pending', 'closed', now()),
            ('closed', 'pending', 'closed', now()),
            ('never-closed', 'pending', 'pending', now()),
            ('opened-again', 'pending', 'closed', now() - interval '1 hour')
        ) cases (order_id, from_status, to_status, at)";
    arrange(&world, log).await;

    // The log of a local order does not affect the outcome.
    assert_outcomes(&world, &[("here", Paid)]).await;

    set_order_location(&world, OrderLocation::Remote).await;
    assert_outcomes(
        &world,
        &[("closed", Revived), ("never-closed", Paid), ("opened-again", Paid)],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn a_disputed_payment_is_refunded_once_the_gateway_confirms_the_one_that_paid_the_order() {
    let world = World::without_broker().await;
    let decided = "confirmed combined-at-other-gateway other-trade-combined";
    let undecided = "first-refunded paid-in-cash resolved unplaced same-transaction older combined";
    insert_orders(&world, &format!("{decided} {undecided} unconfirmed"), "paid", "1 hour").await;
    insert_orders(&world, "cancelled", "cancelled", "1 hour").await;

    // Every order has a disputed second payment.
    let disputes = "
        update orders set transaction_id = id where status = 'paid';
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        select id, 'wechat', 'second', 'paid', 'second-' || id from orders;
        insert into refunds (order_id, refund_no, gateway, trade_no, transaction_id, state,
                             amount_minor, currency, reason, problem)
        select id, 'disputed-overdue-' || id, 'wechat', 'second', 'second-' || id, 'needs_person',
               1999, 'CNY', 'disputed', 'another'
        from orders";
    arrange(&world, disputes).await;

    // Cases in which the confirmed payment does not pay the order.
    let refund = "('first-refunded', 'overdue-1', 'wechat', 'new', 'first-refunded', 'requested')";
    insert_refunds(&world, refund).await;
    insert_trades(&world, "('cancelled', 'wechat', 'new', 'paid', 'cancelled')").await;
    insert_trades(&world, "('paid-in-cash', 'wechat', 'new', 'paid', 'paid-in-cash')").await;
    let cash = "update orders set transaction_id = 'cash' where id = 'paid-in-cash'";
    arrange(&world, cash).await;

    // Cases in which the row in `refunds` is not an open dispute about a second payment.
    let other_entries = "
        update refunds set state = 'succeeded', succeeded_at = now() where order_id = 'resolved';
        update refunds set refund_no = 'unplaced-overdue-1' where order_id = 'unplaced';
        update refunds set gateway = 'alipay', transaction_id = order_id where order_id = 'same-transaction';
        update refunds set kind = null, problem = 'it was made before the order was created' where order_id = 'older'";
    arrange(&world, other_entries).await;

    // A combined payment covers several orders, so it is not refunded. Only the flag of the disputed trade counts.
    let combined = "
        update payments set combined = true where order_id = 'combined';
        insert into payments (order_id, gateway, trade_no, state, combined) values
            ('combined-at-other-gateway', 'alipay', 'second', 'closed', true),
            ('other-trade-combined', 'wechat', 'third', 'closed', true)";
    arrange(&world, combined).await;

    // The gateway confirms the first payment of every order except `unconfirmed`.
    for order in format!("{decided} {undecided} cancelled").split(' ') {
        assert_eq!(record(&world, payment(order)).await, AlreadyRecorded, "{order}");
    }

    let requested = "select refund_no from refunds where state = 'requested' and trade_no = 'second'";
    let expected = [
        "overdue-combined-at-other-gateway",
        "overdue-confirmed",
        "overdue-other-trade-combined",
    ];
    assert_rows(&world, requested, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn trade_stays_open_for_a_retry_if_a_trigger_discards_the_order_update() {
    let world = World::without_broker().await;
    insert_orders(&world, "frozen", "pending", "1 hour").await;
    let freeze = "
        create function freeze_order() returns trigger language plpgsql as $$ begin return null; end $$;
        create trigger frozen before update on orders for each row execute function freeze_order()";
    insert_trades(&world, "('frozen', 'wechat', 'new', 'open', null)").await;
    arrange(&world, freeze).await;

    assert_outcomes(&world, &[("frozen", Unchanged)]).await;
    assert_rows(&world, "select state from payments", &["open"]).await;
    world.close().await;
}

#[tokio::test]
async fn trade_with_an_already_used_transaction_is_closed_once_its_order_has_ended() {
    let world = World::without_broker().await;
    insert_orders(&world, "ended paid-before counted late", "cancelled", "1 hour").await;
    insert_orders(&world, "pending", "pending", "1 hour").await;

    // The order `other` already has three of the new transactions. `counted` has its own under another trade number,
    // and only that of `late` is unused.
    let trades = "
        ('other', 'wechat', 'ended', 'paid', 'ended'),
        ('other', 'wechat', 'paid-before', 'paid', 'paid-before'),
        ('other', 'wechat', 'pending', 'paid', 'pending'),
        ('ended', 'wechat', 'new', 'open', null),
        ('ended', 'alipay', 'new', 'open', null),
        ('ended', 'wechat', 'second', 'open', null),
        ('pending', 'wechat', 'new', 'open', null),
        ('paid-before', 'wechat', 'new', 'paid', 'first'),
        ('counted', 'wechat', 'first', 'paid', 'counted'),
        ('counted', 'wechat', 'new', 'open', null),
        ('late', 'wechat', 'new', 'open', null)";
    insert_trades(&world, trades).await;

    let cases = [
        ("ended", Shared),
        ("paid-before", Shared),
        ("pending", Shared),
        ("counted", Late),
        ("late", Late),
    ];
    assert_outcomes(&world, &cases).await;

    let closed = "select order_id, gateway, trade_no from payments where state = 'closed'";
    let expected = [["counted", "wechat", "new"], ["ended", "wechat", "new"]];
    assert_table(&world, closed, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn unmatched_entry_is_resolved_when_the_payment_of_its_trade_is_recorded() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid shared", "pending", "1 hour").await;
    // The transaction of `shared` belongs to another order, so its payment cannot be recorded.
    insert_trades(&world, "('other', 'wechat', 'first', 'paid', 'shared')").await;

    let values = "
        ('paid', 'unplaced-same', 'wechat', 'new', 'paid', 'needs_person'),
        ('paid', 'unplaced-without-transaction', 'wechat', 'new', null, 'needs_person'),
        ('paid', 'unplaced-other-gateway', 'alipay', 'new', null, 'needs_person'),
        ('paid', 'unplaced-other-trade', 'wechat', 'first', null, 'needs_person'),
        ('paid', 'unplaced-other-transaction', 'wechat', 'new', 'first', 'needs_person'),
        ('paid', 'unplaced-resolved-before', 'wechat', 'new', null, 'succeeded'),
        ('paid', 'shared-1', 'wechat', 'new', null, 'needs_person'),
        ('shared', 'unplaced-shared', 'wechat', 'new', null, 'needs_person')";
    insert_refunds(&world, values).await;

    assert_outcomes(&world, &[("paid", Paid), ("shared", Shared)]).await;

    let resolved = "select refund_no from refunds where problem like '%is on record'";
    assert_rows(&world, resolved, &["unplaced-same", "unplaced-without-transaction"]).await;
    world.close().await;
}
