//! How entries affect later decisions about the same order. An entry is a row in `refunds` for a payment that an
//! operator must accept or return.
//!
//! `payment("a", 20)` is a payment of the order `a`, made 20 minutes ago, with the trade number `a/20`.

use database::Purpose;
use order::OrderStatus::{Cancelled, Paid, Pending};
use shop_types::ShopRecord::{self, Accepted, Failed, Other, This, Unknown, Unsupported};
use shop_types::ShopView;
use store::money::{RefundProgress, Refunds};
use store::orders::{Actor, ItemReply, Payment, PaymentOutcome};
use tests::{World, eventually, remote_table};

use crate::payment_helpers::{
    insert_aged_order, joint_payment, payment, reasons, record_local, record_remote, return_payment,
};
use crate::rows::{arrange, assert_rows, id, insert_orders};

const ACCEPT_ALL: &str = "update refunds set state = 'succeeded', succeeded_at = now(), resolution = 'accepted'";

/// Records payments in one statement, retrying on errors, and asserts the outcome of the first.
async fn record_together(world: &World, payments: &[(&Payment, ShopView)], expected: PaymentOutcome) {
    let table = remote_table(world.client(1, Purpose::Settle));
    let actor = Actor::on_timeout("worker");
    let (first, _) = &payments[0];

    eventually("the payments are recorded", async || {
        let Ok(reply) = table.record_payments(payments, &actor, None).await else {
            return false;
        };

        assert_eq!(reply.items[&first.id], ItemReply::Done(expected));
        true
    })
    .await;
}

#[tokio::test]
async fn payments_accepted_by_an_operator_count_as_paying_the_order() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", Paid).await;

    for minutes_ago in [41, 40] {
        record_local(&world, &payment("a", minutes_ago)).await;
    }

    world.execute(ACCEPT_ALL).await;

    record_local(&world, &payment("a", 20)).await;
    assert_eq!(reasons(&world, "a").await.last().unwrap(), "second_payment");

    // The accepted payments also prevent a close after the shop resets the order.
    arrange(&world, "update orders set status = 'pending', paid_at = null").await;
    world
        .direct_close()
        .close_due(&[id("a")], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(&id("a")).await, "pending");
    world.close().await;
}

#[tokio::test]
async fn waiting_entry_becomes_a_refund_that_an_operator_can_resolve_permanently() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "pending", "-1 minute").await;

    let failed = ShopView {
        status: Pending.into(),
        record: Failed("no such column".into()),
    };
    record_together(&world, &[(&payment("a", 2), failed)], PaymentOutcome::Missed).await;

    record_remote(&world, &payment("a", 2), Cancelled, ShopRecord::None).await;

    assert_eq!(reasons(&world, "a").await, ["late"]);

    // A reversal is recorded until an operator has resolved the refund, and ignored afterwards.
    let refunds = Refunds::new(world.client(1, Purpose::Settle));
    assert!(refunds.record("overdue-a/2", &RefundProgress::Reversed).await.unwrap());
    assert!(refunds.entries().resolve("overdue-a/2", "paid in cash").await.unwrap());
    assert!(!refunds.record("overdue-a/2", &RefundProgress::Reversed).await.unwrap());
    world.close().await;
}

#[tokio::test]
async fn payment_stays_disputed_if_its_order_is_cancelled_or_it_has_no_refund_number() {
    let world = World::without_broker().await;

    // Each order gets a disputed payment, and then the one that paid it. `refund_as` is the number for a later refund.
    for (order, status, shop_record) in [("cancelled", Cancelled, Accepted), ("by-sql", Paid, This)] {
        insert_aged_order(&world, order, Paid).await;
        record_remote(&world, &payment(order, 40), Paid, Other(None)).await;
        world
            .execute("update refunds set refund_as = null where order_id = 'by-sql'")
            .await;

        record_remote(&world, &payment(order, 41), status, shop_record).await;
    }

    assert_rows(&world, "select kind from refunds", &["disputed"; 2]).await;
    world.close().await;
}

#[tokio::test]
async fn a_refunded_transaction_gets_no_second_entry_and_pays_only_if_it_is_recorded() {
    let world = World::without_broker().await;
    insert_orders(&world, "new recorded shared", "pending", "-1 minute").await;
    let rows = "
        insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, reason, state, went_back)
        select case id when 'shared' then 'overdue-' else 'unplaced-' end || id,
               id, 'wechat', id || '/1', id || '/1', 'x', 'needs_person', true
        from orders;
        insert into payments (order_id, gateway, trade_no, state, transaction_id) values
            ('recorded', 'wechat', 'recorded/1', 'paid', 'recorded/1'),
            ('other', 'wechat', 'other', 'paid', 'shared/1')";
    arrange(&world, rows).await;

    for order in ["new", "recorded", "shared"] {
        record_local(&world, &payment(order, 1)).await;
    }

    assert_rows(&world, "select id from orders where status = 'paid'", &["recorded"]).await;
    assert_eq!(world.query_i64("select count(*) from refunds").await, 3);
    world.close().await;
}

#[tokio::test]
async fn the_entry_of_a_missed_joint_payment_covers_all_its_orders() {
    let world = World::without_broker().await;
    insert_orders(&world, "half-1 half-2 back-1 back-2", "pending", "-1 minute").await;
    // Each pair of orders shares one trade: `half/2` or `back/2`.
    let trades =
        "insert into payments (order_id, gateway, trade_no) select id, 'wechat', left(id, 4) || '/2' from orders";
    arrange(&world, trades).await;

    for order in ["half-1", "back-1"] {
        record_remote(&world, &joint_payment(order, 2), Pending, Unsupported).await;
    }

    // The entry keeps waiting while the shop has marked only one of the two orders as paid.
    let missed = ShopView {
        status: Pending.into(),
        record: Unsupported,
    };
    let paid = ShopView {
        status: Paid.into(),
        record: Unknown,
    };
    let payments = [
        (&joint_payment("half-1", 2), missed),
        (&joint_payment("half-2", 2), paid),
    ];
    record_together(&world, &payments, PaymentOutcome::Missed).await;

    assert_eq!(reasons(&world, "half-1").await, ["missed_by_shop"]);

    // Returning the payment through one order lets both orders close.
    return_payment(&world, "back-1", "back/2").await.unwrap();
    record_local(&world, &joint_payment("back-2", 2)).await;
    world
        .direct_close()
        .close_due(&[id("back-1"), id("back-2")], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    let query = "select id from orders where status = 'closed'";
    assert_rows(&world, query, &["back-1", "back-2"]).await;
    world.close().await;
}
