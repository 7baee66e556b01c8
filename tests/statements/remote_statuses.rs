//! `set_statuses.sql` and `record_payments.sql`: applying a shop's order statuses to Overdue's copies.

use database::Purpose;
use order::Receipt;
use shop_types::ShopStatus::{self, Cancelled, Closed, Paid, Pending};
use shop_types::{ShopRecord, ShopView};
use store::orders::remote::{RemoteOrderTable, StatusChange};
use store::orders::{Actor, ItemReply, Payment};
use tests::{World, eventually, remote_table};

use crate::rows::{arrange, assert_rows, assert_table, cny, id, insert_orders};

const TIMEOUTS: &str = "
    select o.id from outbox t join orders o on o.id = t.order_id
    where t.event is null and t.due_at = o.payment_deadline";

fn table(world: &World) -> RemoteOrderTable {
    remote_table(world.client(1, Purpose::Settle))
}

/// Returns the payment of an order by the transaction `t-ORDER`.
fn payment(order: &str) -> Payment {
    let receipt = Receipt {
        transaction_id: format!("t-{order}"),
        paid_at: None,
        amount: cny(1999),
        combined: false,
    };
    let refund_no = format!("overdue-{order}");

    Payment {
        payer: None,
        is_accepted: false,
        id: id(order),
        gateway: "wechat".into(),
        trade_no: order.into(),
        receipt,
        refund_no,
    }
}

/// Records a payment for each of these orders, with the shop's view of it.
async fn record_payments(world: &World, ids: &str, status: ShopStatus, record: ShopRecord) {
    let table = table(world);
    let actor = Actor::on_timeout("worker");
    let shop_view = ShopView { status, record };

    for payment in ids.split(' ').map(payment) {
        let batch = [(&payment, shop_view.clone())];

        // Retries, because the call can time out on a busy machine.
        eventually(&format!("the payment of {} is recorded", payment.id), async || {
            let reply = table.record_payments(&batch, &actor, None).await;
            reply.is_ok_and(|reply| matches!(reply.items.get(&payment.id), Some(ItemReply::Done(_))))
        })
        .await;
    }
}

#[tokio::test]
async fn status_changes_only_if_the_copy_still_has_the_expected_status() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid same", "pending", "1 hour").await;
    insert_orders(&world, "reopened overtaken", "closed", "1 hour").await;

    let change = |order, from, to| StatusChange {
        id: id(order),
        from,
        to,
    };
    let changes = [
        change("paid", Pending, Paid),
        change("same", Pending, Pending),
        change("reopened", Closed, Pending),
        change("overtaken", Pending, Cancelled),
    ];
    table(&world).set_statuses(&changes, "reported").await.unwrap();

    let expected = [
        ["overtaken", "closed"],
        ["paid", "paid"],
        ["reopened", "pending"],
        ["same", "pending"],
    ];
    assert_table(&world, "select id, status from orders", &expected).await;
    assert_eq!(world.query_i64("select count(transaction_id) from orders").await, 0);
    assert_rows(&world, TIMEOUTS, &["reopened"]).await;
    world.close().await;
}

#[tokio::test]
async fn payment_accepted_by_the_shop_marks_the_copy_as_paid_without_a_duplicate_event() {
    let world = World::without_broker().await;
    insert_orders(&world, "marked recorded", "paid", "-1 minute").await;
    insert_orders(&world, "pruned", "paid", "-2 hours").await;
    insert_orders(&world, "closed", "closed", "-2 hours").await;
    let rows = "
        update orders set transaction_id = 't-recorded' where id = 'recorded';
        insert into order_policy (pruned_before) values (now() - interval '1 hour')";
    arrange(&world, rows).await;

    record_payments(&world, "marked recorded pruned closed", Paid, ShopRecord::Accepted).await;

    let log = "select order_id, from_status, to_status from order_log";
    assert_table(&world, log, &[["closed", "closed", "paid"]]).await;

    let query = "select order_id from outbox where event is not null";
    assert_rows(&world, query, &["closed", "marked"]).await;
    assert_rows(&world, "select distinct status from orders", &["paid"]).await;
    assert_rows(&world, TIMEOUTS, &[]).await;
    world.close().await;
}

#[tokio::test]
async fn second_payment_does_not_overwrite_the_transaction_id() {
    let world = World::without_broker().await;
    insert_orders(&world, "known unknown", "paid", "-1 minute").await;
    let update = "update orders set transaction_id = 't-first' where id = 'known'";
    arrange(&world, update).await;

    record_payments(&world, "known unknown", Paid, ShopRecord::Other(None)).await;

    let query = "select id, status, transaction_id from orders";
    let expected = [["known", "paid", "t-first"], ["unknown", "paid", "null"]];
    assert_table(&world, query, &expected).await;
    world.close().await;
}
