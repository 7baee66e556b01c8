//! Payments by hook.

use store::orders::PaymentOutcome;

use super::fixture::{HookShop, OK, server_error};

const ANNOUNCED: &str = "idempotency_keys where key like 'payment-unrecorded:%'";

#[tokio::test]
async fn a_failed_payment_is_announced_and_its_retry_pays_every_order_of_the_trade() {
    let shop = HookShop::open(3).await;
    shop.share_trade().await;
    let worker = shop.worker(8);

    let payment = worker.pay();
    shop.serve("pay 1", &[], server_error()).await;
    assert_eq!(payment.await.unwrap(), Some(PaymentOutcome::Awaited));
    assert_eq!(shop.count(ANNOUNCED).await, 1);

    // Only an operator's acceptance does not wait for the pause.
    assert_eq!(worker.pay().await.unwrap(), Some(PaymentOutcome::Awaited));
    let payment = worker.pay_as(true);
    shop.serve("pay 1", &[(1, "PAID"), (2, "PAID")], OK).await;
    shop.serve("pay 3", &[(3, "PAID")], OK).await;

    assert_eq!(payment.await.unwrap(), Some(PaymentOutcome::Paid));
    assert_eq!(shop.count("hook_calls").await, 0);
    shop.finish().await;
}

#[tokio::test]
async fn a_payment_waits_while_the_hook_may_close_its_order() {
    let shop = HookShop::open(1).await;
    let worker = shop.worker(8);
    let close = worker.close(&worker.sync([1]).await);
    let (_, running) = shop.next_request().await;

    assert_eq!(worker.pay().await.unwrap(), None);
    shop.record_payments_by_sql();
    assert_eq!(shop.worker(8).pay().await.unwrap(), None);
    assert_eq!(shop.count(ANNOUNCED).await, 0);

    running.send(server_error()).unwrap();
    close.await.unwrap();
    assert_eq!(shop.worker(8).pay().await.unwrap(), Some(PaymentOutcome::Paid));
    shop.finish().await;
}

#[tokio::test]
async fn another_payment_during_the_call_does_not_pass_for_this_one() {
    let shop = HookShop::open(1).await;
    shop.edit_file("currency =", "paid_with = \"'ch_other'\"\ncurrency =");

    let payment = shop.worker(1).pay();
    shop.serve("pay 1", &[(1, "PAID")], OK).await;

    assert_eq!(payment.await.unwrap(), Some(PaymentOutcome::Disputed));
    shop.finish().await;
}

#[tokio::test]
async fn an_excluded_order_gets_no_call() {
    let shop = HookShop::open(1).await;
    shop.append_to_file("only = 'id <> 1'");

    assert_eq!(shop.worker(1).pay().await.unwrap(), Some(PaymentOutcome::Awaited));
    assert_eq!(shop.count(ANNOUNCED).await, 1);
    shop.finish().await;
}
