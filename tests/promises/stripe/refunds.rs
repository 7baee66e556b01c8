//! Refunds of late payments.

use gateway_sim::{Call, InjectedFault, stripe_charge_id};
use tests::eventually;

use super::shop::StripeShop;

const REVERSED_REFUNDS: &str = "refunds where state = 'needs_person' and obstacle = 'refund_reversed'";

/// Records a late payment, whose refund is requested when the program starts.
async fn pay_late(shop: &StripeShop, trade_no: &str) {
    let id = shop.checkout(trade_no).await;
    shop.world.cancel(&id).await.unwrap();
    shop.ledger().pay(trade_no);
    shop.notify(trade_no).await.unwrap();
}

/// Makes the only refund fail at Stripe, and returns its number.
fn fail_refund(shop: &StripeShop) -> String {
    let (refund_no, _) = shop.ledger().refunds().pop_first().unwrap();
    shop.ledger().set_refund_status(&refund_no, "ABNORMAL");
    refund_no
}

/// Stripe replays the stored error if a request repeats its idempotency key.
#[tokio::test(flavor = "multi_thread")]
async fn a_stored_error_does_not_block_the_retry() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_1").await;
    shop.ledger().plan("pi_1", Call::Refund(1), InjectedFault::NotEnough);

    let process = shop.start();
    shop.wait_for_rows(1, "refunds where state = 'succeeded'").await;

    assert_eq!(shop.ledger().refunds().len(), 1);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_fails_after_succeeding_is_detected_by_polling() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_1").await;
    let process = shop.start();
    shop.wait_for_rows(1, "refunds where state = 'succeeded'").await;

    fail_refund(&shop);
    eventually("the refund needs attention", async || {
        shop.world.execute("update refunds set next_attempt_at = now()").await;
        shop.count(REVERSED_REFUNDS).await == 1
    })
    .await;

    process.stop().await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_fails_after_succeeding_is_detected_by_its_event() {
    let shop = StripeShop::open().await;
    pay_late(&shop, "pi_1").await;
    let process = shop.start();
    shop.wait_for_rows(1, "refunds where state = 'succeeded'").await;
    process.stop().await;

    let refund_no = fail_refund(&shop);
    shop.deliver(shop.simulator.stripe_refund_notification(&refund_no))
        .await
        .unwrap();

    assert_eq!(shop.count(REVERSED_REFUNDS).await, 1);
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
    assert!(shop.ledger().set_connect("pi_connect"));
    assert!(shop.ledger().dispute("pi_disputed"));

    let process = shop.start();
    shop.wait_for_rows(0, "refunds where state = 'requested'").await;

    assert_eq!(shop.count("refunds where state = 'needs_person'").await, 3);
    assert!(shop.ledger().refunds().is_empty());

    process.stop().await;
    shop.world.close().await;
}
