//! `waiting_payment.sql`: the payments about which an operator can decide.

use shop::{OrderError, PaymentDecision};
use tests::World;

use crate::rows::{ENTRIES, arrange, id, insert_orders, query_strings};

/// Adds a notice `{order}/notice` to each entry, which says that its order still waits for the payment.
const NOTICES: &str = "
    select overdue_add_notice(order_id || '/notice', 'resolved_but_waiting', order_id, gateway, trade_no, transaction_id,
                              amount_minor, currency, 'x', null)
    from refunds";

#[derive(Clone, Copy, PartialEq)]
enum Action {
    Accept,
    AcceptByNotice,
    Return,
}

/// Returns the orders that have a payment for this action.
async fn orders_that_allow(world: &World, action: Action) -> Vec<String> {
    let mut orders = Vec::new();
    for order in query_strings(world, "select id from orders").await {
        let decision = PaymentDecision {
            payment: (action == Action::AcceptByNotice).then(|| format!("{order}/notice")),
            reason: "x".into(),
            operator: None,
        };

        let mut connection = world.connection().await;
        match shop::waiting_payment(&mut connection, &id(&order), &decision, action != Action::Return).await {
            Ok(_) => orders.push(order),
            Err(error) => assert!(matches!(error, OrderError::NoWaitingPayment(_)), "{error:?}"),
        }
    }
    orders
}

#[tokio::test]
async fn a_held_refund_cannot_be_accepted_for_a_pending_order() {
    let world = World::without_broker().await;
    insert_orders(&world, "pending", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;
    let holds = "update refunds set kind = 'refund', cause = 'late', obstacle = 'paid_after_close'";
    arrange(&world, &format!("{ENTRIES}; {holds}")).await;

    assert_eq!(orders_that_allow(&world, Action::Accept).await, ["paid"]);
    assert_eq!(orders_that_allow(&world, Action::Return).await, ["paid", "pending"]);
    world.close().await;
}

#[tokio::test]
async fn a_resolved_payment_can_be_accepted_only_while_its_order_is_listed_as_waiting() {
    let world = World::without_broker().await;
    insert_orders(&world, "listed unlisted notice-ended matched", "pending", "1 hour").await;
    let rows = format!(
        "{ENTRIES};
         select overdue_end_entry(id, case id when 'matched' then id else 'resolved' end, 'x') from orders;
         {NOTICES} where order_id <> 'unlisted';
         select overdue_end_entry('notice-ended/notice', 'matched', 'x')"
    );
    arrange(&world, &rows).await;

    assert_eq!(orders_that_allow(&world, Action::Accept).await, ["listed"]);
    assert!(orders_that_allow(&world, Action::Return).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn only_the_notice_of_a_waiting_order_names_its_payment() {
    let world = World::without_broker().await;
    insert_orders(&world, "waiting other", "pending", "1 hour").await;
    let other = "update refunds set cause = 'paid_after_refund' where refund_no = 'other/notice'";
    arrange(&world, &format!("{ENTRIES}; {NOTICES}; {other}")).await;

    assert_eq!(orders_that_allow(&world, Action::AcceptByNotice).await, ["waiting"]);
    world.close().await;
}

#[tokio::test]
async fn a_fully_refunded_payment_cannot_be_accepted() {
    let world = World::without_broker().await;
    insert_orders(&world, "fully partly", "pending", "1 hour").await;
    let refunds = "select overdue_reduce_entry('fully', 0), overdue_reduce_entry('partly', 5)";
    arrange(&world, &format!("{ENTRIES}; {refunds}")).await;

    assert_eq!(orders_that_allow(&world, Action::Accept).await, ["partly"]);
    world.close().await;
}
