//! Helpers that record payments and read the reasons for their outcomes.

use database::Purpose;
use order::{OrderStatus, Receipt};
use shop::{OrderError, PaymentDecision};
use shop_types::{ShopRecord, ShopView};
use store::StoreError;
use store::orders::{Actor, ItemReply, Orders as _, Payment};
use tests::{World, eventually, remote_table};
use time::{Duration, OffsetDateTime};

use crate::rows::{arrange, cny, id, insert_orders};

/// Returns a payment of 19.99 CNY. Its trade number and transaction ID are both `{order}/{minutes_ago}`.
pub(crate) fn payment(order: &str, minutes_ago: i64) -> Payment {
    let number = format!("{order}/{minutes_ago}");
    let paid_at = Some(OffsetDateTime::now_utc() - Duration::minutes(minutes_ago));
    let receipt = Receipt {
        transaction_id: number.clone(),
        paid_at,
        amount: cny(1999),
        combined: false,
    };

    Payment {
        id: id(order),
        gateway: "wechat".into(),
        refund_no: format!("overdue-{number}"),
        payer: None,
        is_accepted: false,
        trade_no: number,
        receipt,
    }
}

/// Returns the single payment for the two orders `GROUP-1` and `GROUP-2`, as reported for one of them.
pub(crate) fn joint_payment(order: &str, minutes_ago: i64) -> Payment {
    let (group, _) = order.split_once('-').unwrap();

    let mut joint = payment(group, minutes_ago);
    joint.id = id(order);
    joint.receipt.amount.minor *= 2;
    joint
}

/// Records a payment of an order in Overdue's own database.
pub(crate) async fn record_local(world: &World, payment: &Payment) {
    record_twice(world, payment, None).await;
}

/// Records a payment of a remote order, with the status and the payment record that the shop has for the order.
pub(crate) async fn record_remote(world: &World, payment: &Payment, status: OrderStatus, record: ShopRecord) {
    record_twice(
        world,
        payment,
        Some(ShopView {
            status: status.into(),
            record,
        }),
    )
    .await;
}

/// Records a payment twice, so that every test also checks that a repeated report changes nothing.
async fn record_twice(world: &World, payment: &Payment, shop_view: Option<ShopView>) {
    let table = remote_table(world.client(1, Purpose::Settle));
    let actor = Actor::on_timeout("worker");

    let attempt = async || {
        let reply = match shop_view.clone() {
            Some(view) => table.record_payments(&[(payment, view)], &actor, None).await,
            None => table.store().pay(std::slice::from_ref(payment), &actor, None).await,
        };

        assert!(!matches!(reply, Err(StoreError::Rejected(_))), "{reply:?}");
        reply.is_ok_and(|reply| matches!(reply.items[&payment.id], ItemReply::Done(_)))
    };

    eventually("the payment is recorded", &attempt).await;
    eventually("the payment is recorded again", &attempt).await;
}

/// Returns the reasons of an order's payments, in the order of their arrival.
pub(crate) async fn reasons(world: &World, order: &str) -> Vec<String> {
    let payments = store::money::payments_of_order(&world.client(1, Purpose::Shop), &id(order))
        .await
        .unwrap();

    payments
        .into_iter()
        .map(|payment| payment.reason.unwrap_or_default())
        .collect()
}

/// Inserts an order that got its status half an hour ago.
pub(crate) async fn insert_aged_order(world: &World, order: &str, status: OrderStatus) {
    insert_orders(world, order, status.as_str(), "-1 minute").await;
    let log = format!(
        "update orders set paid_at = paid_at - interval '30 minutes' where id = '{order}';
         insert into order_log (order_id, from_status, to_status, reason, actor, at)
         values ('{order}', 'pending', '{status}', 'reported', 'shop', now() - interval '30 minutes')"
    );
    arrange(world, &log).await;
}

/// Refunds a payment as an operator would.
pub(crate) async fn return_payment(world: &World, order: &str, payment: &str) -> Result<(), OrderError> {
    let decision = PaymentDecision {
        payment: Some(payment.into()),
        reason: "surplus".into(),
        operator: None,
    };
    shop::return_payment(&mut world.pool.acquire().await.unwrap(), &id(order), &decision).await
}
