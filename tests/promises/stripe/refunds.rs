//! Refunds of late payments.

use gateway_sim::{Call, Mishap, stripe_charge_id};
use tests::eventually;

use super::shop::StripeShop;

/// Records a late payment, whose refund is requested when the program starts.
async fn pay_late(shop: &StripeShop, trade_no: &str) {
    let id = shop.checkout(trade_no).await;
    shop.world.cancel(&id).await.unwrap();
    shop.ledger().pay(trade_no);
    shop.notify(trade_no).await.unwrap();
}

fn fail_refund(shop: &StripeShop) -> String {
    let (refund_no, _) = shop.ledger().refunds().pop_first().unwrap();
    shop.ledger().set_refund_status(&refund_no, "ABNORMAL");
    refund_no
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_error_does_not_block_the_retry() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_1").await;
    shop.ledger().plan("pi_1", Call::Refund(1), Mishap::NotEnough);

    let process = shop.start();
    shop.wait_for_rows(1, "refunds where state = 'succeeded'").await;

    assert_eq!(shop.ledger().refunds().len(), 1);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_after_the_success_is_found_without_an_event() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_1").await;
    let process = shop.start();
    shop.wait_for_rows(1, "refunds where state = 'succeeded'").await;

    fail_refund(&shop);
    eventually("the refund needs an operator", async || {
        shop.world.execute("update refunds set next_attempt_at = now()").await;
        shop.count("refunds where state = 'needs_person' and obstacle = 'refund_reversed'")
            .await
            == 1
    })
    .await;

    process.stop().await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_reports_a_failure_after_the_success() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_1").await;
    let process = shop.start();
    shop.wait_for_rows(1, "refunds where state = 'succeeded'").await;
    process.stop().await;

    let refund_no = fail_refund(&shop);
    shop.deliver(shop.simulator.stripe_refund_notification(&refund_no))
        .await
        .unwrap();

    assert_eq!(
        shop.count("refunds where state = 'needs_person' and obstacle = 'refund_reversed'")
            .await,
        1
    );
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connect_payments_disputes_and_payments_that_the_shop_keeps_are_not_refunded() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_kept").await;
    let charge = stripe_charge_id("pi_kept");
    let keep = format!("update orders set status = 'paid', paid_at = now(), transaction_id = '{charge}'");
    shop.world.execute(&keep).await;

    pay_late(&shop, "pi_connect").await;
    pay_late(&shop, "pi_disputed").await;
    assert!(shop.ledger().set_connect("pi_connect") && shop.ledger().dispute("pi_disputed"));

    let process = shop.start();
    shop.wait_for_rows(0, "refunds where state = 'requested'").await;

    assert_eq!(shop.count("refunds where state = 'needs_person'").await, 3);
    assert!(shop.ledger().refunds().is_empty());
    process.stop().await;
    shop.world.close().await;
}
