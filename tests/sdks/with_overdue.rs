//! Overdue settles trades that an SDK has created, and accepts notifications that an SDK has signed or encrypted.

use serde_json::{Value, json};

use crate::account::Account;
use crate::gateway::Gateway;
use crate::merchant::Merchant;
use crate::overdue::Overdue;

crate::for_each_account!(only_unpaid_orders_close, late_payments_are_refunded);

async fn only_unpaid_orders_close(account: Account) {
    let gateway = Gateway::start(account).await;
    let mut merchant = Merchant::start(&gateway);
    let overdue = Overdue::start(&gateway).await;

    let unpaid = overdue.create_order("order_unpaid").await;
    merchant.create(unpaid.as_str(), &overdue.notify_url).await;
    overdue.expire_and_wait_for_status(&unpaid, "closed").await;
    assert_eq!(merchant.state(unpaid.as_str()).await, account.protocol().closed_state);

    let paid = overdue.create_order("order_paid").await;
    merchant.create(paid.as_str(), &overdue.notify_url).await;
    gateway.pay_silently(paid.as_str()).await;
    overdue.expire_and_wait_for_status(&paid, "paid").await;
    assert_eq!(merchant.state(paid.as_str()).await, account.protocol().paid_state);

    // This order is not due, so only the simulator's notification can mark it as paid.
    let notified = overdue.create_order("order_notified").await;
    merchant.create(notified.as_str(), &overdue.notify_url).await;
    gateway.post("trades/order_notified/pay", Value::Null).await;
    overdue.world.wait_for_status(&notified, "paid").await;

    overdue.finish().await;
}

async fn late_payments_are_refunded(account: Account) {
    let gateway = Gateway::start(account).await;
    let mut merchant = Merchant::start(&gateway);
    let overdue = Overdue::start(&gateway).await;

    let order = overdue.create_order("order_late").await;
    overdue.expire_and_wait_for_status(&order, "closed").await;

    // The trade reaches the gateway after the order has closed. A worker could close it before the customer pays, or
    // find the payment before its notification.
    let overdue = overdue.restart_with(&["--only", "api"]).await;
    merchant.create(order.as_str(), &overdue.notify_url).await;
    let transaction_id = gateway.pay_silently(order.as_str()).await;

    let mut payment = json!({ "tradeNo": order.as_str(), "transactionId": transaction_id });
    assert_wrong_key_is_rejected(&mut merchant, &overdue, "paymentNotification", payment.clone()).await;
    assert_eq!(
        overdue.world.query_i64("select count(*) from received_payments").await,
        0
    );
    assert_acknowledged(&mut merchant, &overdue, "paymentNotification", &payment).await;

    let overdue = overdue.restart_with(&[]).await;
    payment["refundNo"] = json!(overdue.wait_for_refund().await);
    assert_eq!(merchant.call("isRefunded", &payment).await, true);

    assert_wrong_key_is_rejected(&mut merchant, &overdue, "refundNotification", payment.clone()).await;
    assert_acknowledged(&mut merchant, &overdue, "refundNotification", &payment).await;
    assert_eq!(overdue.world.query_i64("select count(*) from refunds").await, 1);
    assert_eq!(overdue.world.status(&order).await, "closed");

    overdue.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_close_after_alipay_has_renewed_its_certificate() {
    let gateway = Gateway::start(Account::AlipayCertificates).await;
    let mut merchant = Merchant::start(&gateway);
    let overdue = Overdue::start(&gateway).await;

    let order = overdue.create_order("order_unpaid").await;
    merchant.create(order.as_str(), &overdue.notify_url).await;
    gateway.post("alipay/renew-certificate", Value::Null).await;
    overdue.expire_and_wait_for_status(&order, "closed").await;

    // The SDK still has the old certificate, so it rejects responses until it downloads the new one.
    let trade = json!({ "tradeNo": order.as_str() });
    merchant
        .assert_fails("state", &trade, gateway.account.protocol().signature_error)
        .await;

    merchant.call("updateCertificate", &trade).await;
    assert_eq!(merchant.state(order.as_str()).await, "TRADE_CLOSED");

    overdue.finish().await;
}

async fn assert_wrong_key_is_rejected(merchant: &mut Merchant, overdue: &Overdue, kind: &str, mut payment: Value) {
    payment["withWrongKey"] = json!(true);

    let response = overdue.notify(&merchant.call(kind, &payment).await).await;
    assert_eq!(
        merchant.call("isAcknowledgement", &response).await,
        false,
        "{kind}: {response}"
    );
}

async fn assert_acknowledged(merchant: &mut Merchant, overdue: &Overdue, kind: &str, payment: &Value) {
    let response = overdue.notify(&merchant.call(kind, payment).await).await;
    assert_eq!(
        merchant.call("isAcknowledgement", &response).await,
        true,
        "{kind}: {response}"
    );
}
