//! `claim_refunds.sql` and `record_refund.sql`: the steps of a refund.

use database::Purpose;
use store::{DueRefund, RefundProgress, RefundStep, Refunds};
use tests::World;

use crate::rows::{HOUR, arrange, assert_rows, insert_orders};

/// Inserts a refund of a late payment for each of these orders. Its number and transaction are named after the order.
async fn insert_refunds(world: &World, ids: &str) -> Refunds {
    let insert = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id,
                              amount_minor, currency, reason, next_attempt_at)
         select id, id, 'wechat', id, id, 1999, 'CNY', 'the order was closed before the payment arrived',
             now() - interval '1 minute'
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

fn refund_numbers_where(claimed: &[DueRefund], predicate: fn(&DueRefund) -> bool) -> Vec<&str> {
    claimed
        .iter()
        .filter(|refund| predicate(refund))
        .map(|refund| refund.refund_no.as_str())
        .collect()
}

#[tokio::test]
async fn due_refund_is_claimed_once_and_only_for_configured_gateways() {
    let world = World::without_broker().await;
    let refunds = insert_refunds(&world, "due later other-gateway").await;
    let differences = "
        update refunds set next_attempt_at = now() + interval '1 hour' where refund_no = 'later';
        update refunds set gateway = 'alipay' where refund_no = 'other-gateway'";
    arrange(&world, differences).await;

    assert_eq!(refund_numbers_where(&claim(&refunds).await, |_| true), ["due"]);
    assert!(claim(&refunds).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn late_payment_is_kept_if_the_shop_has_since_marked_the_order_as_paid_with_it() {
    let world = World::without_broker().await;
    let paid = "named unnamed paid-in-cash retried second under-way";
    insert_orders(&world, paid, "paid", "-1 minute").await;
    insert_orders(&world, "closed", "closed", "-1 minute").await;
    let refunds = insert_refunds(&world, &format!("{paid} closed")).await;

    let rows = "
        update orders set transaction_id = id where id = 'named';
        update orders set transaction_id = 'cash' where id = 'paid-in-cash';
        update refunds set retried_at = now() where refund_no = 'retried';
        update refunds set kind = null, reason = 'the order was paid before by t-1' where refund_no = 'second';
        update refunds set state = 'processing' where refund_no = 'under-way'";
    arrange(&world, rows).await;

    let claimed = claim(&refunds).await;

    assert_eq!(
        refund_numbers_where(&claimed, |refund| refund.is_kept),
        ["named", "unnamed"]
    );
    assert_eq!(
        refund_numbers_where(&claimed, |refund| !refund.is_late),
        ["retried", "second"]
    );
    world.close().await;
}

#[tokio::test]
async fn refund_that_needs_an_operator_can_only_succeed_and_success_is_final() {
    let world = World::without_broker().await;
    let refunds = insert_refunds(&world, "refund").await;

    let retry = RefundProgress::Again {
        step: RefundStep::Query,
        attempts: 1,
        problem: None,
        wait: HOUR,
    };
    let needs_operator = RefundProgress::NeedsOperator("gone".to_owned());
    let succeeded = RefundProgress::Succeeded(None);
    let try_record = async |progress: &RefundProgress| refunds.record("refund", progress).await.unwrap();

    assert!(try_record(&retry).await);

    assert!(try_record(&needs_operator).await);
    assert!(!try_record(&retry).await);

    assert!(try_record(&succeeded).await);
    assert!(!try_record(&succeeded).await);
    assert!(!try_record(&retry).await);

    assert_rows(&world, "select event from outbox", &["payment.refunded"]).await;
    world.close().await;
}
