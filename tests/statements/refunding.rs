//! `claim_refunds.sql` and `record_refund.sql`: the steps of a refund.

use database::Purpose;
use store::{DueRefund, RefundProgress, RefundStep, Refunds};
use tests::World;

use crate::rows::{HOUR, arrange, orders, texts};

/// Arranges a refund of a late payment for each of these orders. Its number and transaction are named after the order.
async fn refunds(world: &World, ids: &str) -> Refunds {
    let insert = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, next_attempt_at)
         select id, id, 'wechat', id, id, 1999, 'CNY', 'the order was closed before the payment arrived', now() - interval '1 minute'
         from unnest(string_to_array('{ids}', ' ')) id"
    );
    arrange(world, &insert).await;
    Refunds::new(world.client(1, Purpose::Settle))
}

async fn claim(refunds: &Refunds) -> Vec<DueRefund> {
    let mut claimed = refunds.claim(&["wechat".to_owned()], 100, HOUR).await.unwrap();
    claimed.sort_by(|a, b| a.refund_no.cmp(&b.refund_no));
    claimed
}

fn numbers(claimed: &[DueRefund], has: fn(&DueRefund) -> bool) -> Vec<&str> {
    claimed
        .iter()
        .filter(|refund| has(refund))
        .map(|refund| refund.refund_no.as_str())
        .collect()
}

#[tokio::test]
async fn a_refund_is_claimed_once_when_it_is_due_by_a_process_that_has_its_gateway() {
    let world = World::without_broker().await;
    let refunds = refunds(&world, "due later other-gateway").await;
    let differences = "update refunds set next_attempt_at = now() + interval '1 hour' where refund_no = 'later';
                       update refunds set gateway = 'alipay' where refund_no = 'other-gateway'";
    arrange(&world, differences).await;
    assert_eq!(numbers(&claim(&refunds).await, |_| true), ["due"]);
    assert!(claim(&refunds).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn a_payment_is_kept_if_the_shop_has_marked_its_order_as_paid_with_it_meanwhile() {
    let world = World::without_broker().await;
    let paid = "named unnamed paid-in-cash retried second under-way";
    orders(&world, paid, "paid", "-1 minute").await;
    orders(&world, "closed", "closed", "-1 minute").await;
    let refunds = refunds(&world, &format!("{paid} closed")).await;
    arrange(
        &world,
        "update orders set transaction_id = id where id = 'named';
         update orders set transaction_id = 'cash' where id = 'paid-in-cash';
         update refunds set retried_at = now() where refund_no = 'retried';
         update refunds set kind = null, reason = 'the order was paid before by t-1' where refund_no = 'second';
         update refunds set state = 'processing' where refund_no = 'under-way'",
    )
    .await;
    let claimed = claim(&refunds).await;
    assert_eq!(numbers(&claimed, |refund| refund.is_kept), ["named", "unnamed"]);
    assert_eq!(numbers(&claimed, |refund| !refund.is_late), ["retried", "second"]);
    world.close().await;
}

#[tokio::test]
async fn a_refund_that_has_arrived_stays_so_and_one_for_a_person_can_only_arrive() {
    let world = World::without_broker().await;
    let refunds = refunds(&world, "refund").await;
    let again = RefundProgress::Again {
        step: RefundStep::Query,
        attempts: 1,
        problem: None,
        wait: HOUR,
    };
    let (for_a_person, arrived) = (
        RefundProgress::NeedsPerson("gone".to_owned()),
        RefundProgress::Succeeded(None),
    );
    for (step, is_recorded) in [
        (&again, true),
        (&for_a_person, true),
        (&again, false),
        (&arrived, true),
        (&arrived, false),
        (&again, false),
    ] {
        assert_eq!(refunds.record("refund", step).await.unwrap(), is_recorded, "{step:?}");
    }
    assert_eq!(texts(&world, "select event from outbox").await, ["payment.refunded"]);
    world.close().await;
}
