//! `set_statuses.sql` and `record_payments.sql`: the statuses that a shop reports for its orders.

use database::Purpose;
use order::OrderStatus::{self, Cancelled, Closed, Paid, Pending};
use order::{Money, Receipt};
use store::{Actor, ItemReply, Payment, RemoteOrderTable, ShopRecord, ShopView};
use tests::{World, eventually};

use crate::rows::{arrange, id, orders, texts};

const ORDERS: &str = "select concat_ws(' ', id, status, transaction_id) from orders";

const TIMEOUTS: &str = "select o.id from outbox t join orders o on o.id = t.order_id
                        where t.event is null and t.due_at = o.payment_deadline";

fn table(world: &World) -> RemoteOrderTable {
    RemoteOrderTable::new(world.client(1, Purpose::Settle))
}

/// Returns the payment of an order by the transaction `t-ORDER`.
fn payment(order: &str) -> Payment {
    let amount = Money {
        minor: 1999,
        currency: "CNY".into(),
    };
    let receipt = Receipt {
        transaction_id: format!("t-{order}"),
        paid_at: None,
        amount,
        combined: false,
    };
    let refund_no = format!("overdue-{order}");
    Payment {
        id: id(order),
        gateway: "wechat".into(),
        trade_no: order.into(),
        receipt,
        refund_no,
    }
}

/// Records a payment for each of these orders, with the shop's view of it.
async fn record_payments(world: &World, ids: &str, status: OrderStatus, record: ShopRecord) {
    let (table, actor) = (table(world), Actor::on_timeout("worker"));
    for payment in ids.split(' ').map(payment) {
        // The table gives up on a call that a busy machine has made too slow.
        eventually(&format!("the payment of {} is recorded", payment.id), async || {
            let reply = table
                .record_payments(
                    &[(
                        &payment,
                        ShopView {
                            status,
                            record: record.clone(),
                        },
                    )],
                    &actor,
                    None,
                )
                .await;
            reply.is_ok_and(|reply| matches!(reply.items.get(&payment.id), Some(ItemReply::Done(_))))
        })
        .await;
    }
}

#[tokio::test]
async fn a_row_takes_a_new_status_only_if_it_still_has_the_expected_one() {
    let world = World::without_broker().await;
    orders(&world, "paid same", "pending", "1 hour").await;
    orders(&world, "reopened overtaken", "closed", "1 hour").await;
    let changes = [
        (id("paid"), Pending, Paid),
        (id("same"), Pending, Pending),
        (id("reopened"), Closed, Pending),
        (id("overtaken"), Pending, Cancelled),
    ];
    table(&world).set_statuses(&changes, "reported").await.unwrap();
    assert_eq!(
        texts(&world, ORDERS).await,
        ["overtaken closed", "paid paid", "reopened pending", "same pending"]
    );
    assert_eq!(texts(&world, TIMEOUTS).await, ["reopened"]);
    world.close().await;
}

#[tokio::test]
async fn a_payment_that_the_shop_has_accepted_pays_the_row_unless_it_was_announced_before() {
    let world = World::without_broker().await;
    orders(&world, "marked recorded", "paid", "-1 minute").await;
    orders(&world, "pruned", "paid", "-2 hours").await;
    orders(&world, "closed", "closed", "-2 hours").await;
    arrange(
        &world,
        "update orders set transaction_id = 't-recorded' where id = 'recorded';
         insert into order_policy (pruned_before) values (now() - interval '1 hour')",
    )
    .await;
    record_payments(&world, "marked recorded pruned closed", Paid, ShopRecord::Accepted).await;
    let log = texts(
        &world,
        "select concat_ws(' ', order_id, from_status, to_status) from order_log",
    )
    .await;
    assert_eq!(log, ["closed closed paid"]);
    assert_eq!(
        texts(&world, "select order_id from outbox where event is not null").await,
        ["closed", "marked"]
    );
    assert_eq!(texts(&world, "select distinct status from orders").await, ["paid"]);
    assert_eq!(texts(&world, TIMEOUTS).await, [""; 0]);
    world.close().await;
}

#[tokio::test]
async fn a_second_payment_leaves_the_transaction_of_the_first_on_the_row() {
    let world = World::without_broker().await;
    orders(&world, "known unknown", "paid", "-1 minute").await;
    arrange(
        &world,
        "update orders set transaction_id = 't-first' where id = 'known'",
    )
    .await;
    record_payments(&world, "known unknown", Paid, ShopRecord::Other(None)).await;
    assert_eq!(texts(&world, ORDERS).await, ["known paid t-first", "unknown paid"]);
    world.close().await;
}
