//! The effect of an operator's entries on later decisions about the same order.

use database::Purpose;
use order::OrderStatus::{Cancelled, Paid, Pending};
use store::ShopRecord::{self, Accepted, Failed, Other, This, Unknown, Unsupported};
use store::{Actor, ItemReply, Payment, PaymentOutcome, RefundProgress, Refunds, RemoteOrderTable, ShopView};
use tests::{World, eventually};

use crate::payment_facts::{ended, payment, reasons, record, return_payment};
use crate::rows::{arrange, id, orders, texts};

const ACCEPT_ALL: &str = "update refunds set state = 'succeeded', succeeded_at = now(), resolution = 'accepted'";

/// Records payments in one statement, and waits until the first has this outcome.
async fn record_together(world: &World, payments: &[(&Payment, ShopView)], expected: PaymentOutcome) {
    let table = RemoteOrderTable::new(world.client(1, Purpose::Settle));

    eventually("the payments are recorded", async || {
        let reply = table
            .record_payments(payments, &Actor::on_timeout("worker"), None)
            .await;
        reply
            .map(|reply| assert_eq!(reply.items[&payments[0].0.id], ItemReply::Done(expected)))
            .is_ok()
    })
    .await;
}

#[tokio::test]
async fn accepted_payments_are_the_orders_own() {
    let world = World::without_broker().await;
    ended(&world, "a", Paid).await;
    for minutes_ago in [41, 40] {
        record(&world, &payment("a", minutes_ago), None).await;
    }
    world.execute(ACCEPT_ALL).await;

    record(&world, &payment("a", 20), None).await;
    assert!(reasons(&world, "a").await.ends_with("second_payment"));

    arrange(&world, "update orders set status = 'pending', paid_at = null").await;
    world
        .store()
        .close_due(&[id("a")], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(&id("a")).await, "pending");
    world.close().await;
}

#[tokio::test]
async fn a_waiting_entry_is_replaced_by_a_refund_which_an_operator_can_end_for_good() {
    let world = World::without_broker().await;
    orders(&world, "a", "pending", "-1 minute").await;
    let failed = ShopView {
        status: Pending,
        record: Failed("no such column".into()),
    };
    record_together(&world, &[(&payment("a", 2), failed)], PaymentOutcome::Missed).await;

    record(&world, &payment("a", 2), Some((Cancelled, ShopRecord::None))).await;
    assert_eq!(reasons(&world, "a").await, "late");

    let refunds = Refunds::new(world.client(1, Purpose::Settle));
    assert!(refunds.record("overdue-a/2", &RefundProgress::Reversed).await.unwrap());
    assert!(refunds.resolve("overdue-a/2", "paid in cash").await.unwrap());
    assert!(!refunds.record("overdue-a/2", &RefundProgress::Reversed).await.unwrap());
    world.close().await;
}

#[tokio::test]
async fn a_disputed_payment_stays_so_if_its_order_is_cancelled_or_it_has_no_refund_number() {
    let world = World::without_broker().await;

    for (order, view) in [("cancelled", (Cancelled, Accepted)), ("by-sql", (Paid, This))] {
        ended(&world, order, Paid).await;
        record(&world, &payment(order, 40), Some((Paid, Other(None)))).await;
        world
            .execute("update refunds set refund_as = null where order_id = 'by-sql'")
            .await;

        record(&world, &payment(order, 41), Some(view)).await;
    }

    assert_eq!(texts(&world, "select kind from refunds").await, ["disputed"; 2]);
    world.close().await;
}

#[tokio::test]
async fn a_refunded_transaction_gets_no_second_entry_and_pays_only_if_it_is_recorded() {
    let world = World::without_broker().await;
    orders(&world, "new recorded shared", "pending", "-1 minute").await;
    let rows = "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, reason, state, went_back)
        select case id when 'shared' then 'overdue-' else 'unplaced-' end || id, id, 'wechat', id || '/1', id || '/1', 'x',
               'needs_person', true from orders;
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        values ('recorded', 'wechat', 'recorded/1', 'paid', 'recorded/1'), ('other', 'wechat', 'other', 'paid', 'shared/1')";
    arrange(&world, rows).await;

    for order in ["new", "recorded", "shared"] {
        record(&world, &payment(order, 1), None).await;
    }

    assert_eq!(
        texts(&world, "select id from orders where status = 'paid'").await,
        ["recorded"]
    );
    assert_eq!(world.query_i64("select count(*) from refunds").await, 3);
    world.close().await;
}

#[tokio::test]
async fn the_entry_of_a_missed_joint_payment_covers_all_its_orders() {
    let world = World::without_broker().await;
    orders(&world, "half-1 half-2 back-1 back-2", "pending", "-1 minute").await;
    let trades =
        "insert into payments (order_id, gateway, trade_no) select id, 'wechat', left(id, 4) || '/2' from orders";
    arrange(&world, trades).await;
    let joint = |order: &str| {
        let mut joint = Payment {
            id: id(order),
            ..payment(&order[..4], 2)
        };
        joint.receipt.amount.minor *= 2;
        joint
    };
    for order in ["half-1", "back-1"] {
        record(&world, &joint(order), Some((Pending, Unsupported))).await;
    }

    let (missed, paid) = (
        ShopView {
            status: Pending,
            record: Unsupported,
        },
        ShopView {
            status: Paid,
            record: Unknown,
        },
    );
    record_together(
        &world,
        &[(&joint("half-1"), missed), (&joint("half-2"), paid)],
        PaymentOutcome::Missed,
    )
    .await;
    assert_eq!(reasons(&world, "half-1").await, "missed_by_shop");

    return_payment(&world, "back-1", "back/2").await.unwrap();
    record(&world, &joint("back-2"), None).await;
    world
        .store()
        .close_due(&[id("back-1"), id("back-2")], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(
        texts(&world, "select id from orders where status = 'closed'").await,
        ["back-1", "back-2"]
    );
    world.close().await;
}
