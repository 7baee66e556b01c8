//! A notification counts only for the account whose key has signed it.

use gateway_sim::Simulator;
use http::{HeaderMap, StatusCode};

use super::{TwoAccounts, notify};

type Notification = fn(&Simulator, &str) -> (HeaderMap, Vec<u8>);

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_at_the_url_of_the_other_account_changes_nothing() {
    let accounts = TwoAccounts::new().await;
    let process = accounts.start().await;

    let providers: [(&str, &str, Notification); 3] = [
        ("wechat", "same_1", Simulator::notification),
        ("alipay", "same_2", Simulator::alipay_notification),
        ("stripe", "pi_same", Simulator::stripe_notification),
    ];
    for (provider, trade_no, notification) in providers {
        let named = format!("{provider}:app");
        let (unpaid, paid) = accounts.colliding_orders(provider, trade_no).await;

        let status = notify(&process, provider, notification(&accounts.app, trade_no)).await;
        assert!(status.is_client_error(), "{provider}: {status}");
        process
            .wait_for_log(&format!("send it to /payments/{named}/notify"))
            .await;
        assert_eq!(accounts.world.status(&paid).await, "pending");

        let status = notify(
            &process,
            &format!("{provider}%3Aapp"),
            notification(&accounts.app, trade_no),
        )
        .await;
        assert!(status.is_success(), "{provider}: {status}");
        assert_eq!(accounts.world.status(&paid).await, "paid");
        assert_eq!(accounts.world.status(&unpaid).await, "pending");
    }

    let status = notify(&process, "wechat:web", accounts.app.notification("same_1")).await;
    assert_eq!(status, StatusCode::NOT_FOUND);
    assert_eq!(accounts.count("refunds").await, 0);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_equal_keys_the_application_in_the_notification_decides() {
    let accounts = TwoAccounts::new().await;
    let process = accounts.start().await;
    let id = accounts.order("same_1", &["alipay"], "same_1").await;

    // The key of the plain account signs a notification that names the other application.
    let other_application = accounts.app.merchant().alipay_app_id;
    accounts.plain.ledger().set_application("same_1", other_application);
    accounts.pay("alipay", "same_1");
    process.stop().await;

    let mut command = accounts.run_command("api");
    let key = accounts.plain.keys().public_key_file(gateway_sim::Signer::PublicKey);
    command.env("OVERDUE_ACCOUNT_APP_ALIPAY_PUBLIC_KEY_FILE", key);
    let process = accounts.start_command(command).await;

    let status = notify(&process, "alipay", accounts.plain.alipay_notification("same_1")).await;
    assert!(status.is_client_error(), "{status}");
    assert_eq!(accounts.world.status(&id).await, "pending");
    assert_eq!(accounts.count("received_payments").await, 0);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_account_cannot_end_the_refund_of_another() {
    // The ledger is shared only so that both accounts can sign a notification about the refund.
    let accounts = TwoAccounts::of_one_merchant().await;
    let id = accounts.order("late-1", &["wechat"], "late-1").await;
    accounts.pay("wechat", "late-1");
    accounts.world.cancel(&id).await.unwrap();

    let process = accounts.start().await;
    accounts.wait_for(1, "refunds where state = 'succeeded'").await;
    let refund_no = accounts.plain.ledger().refunds().into_keys().next().unwrap();
    accounts.plain.ledger().set_refund_status(&refund_no, "ABNORMAL");

    for (gateway, failed) in [("wechat:app", 0), ("wechat", 1)] {
        let notification = accounts.merchant(gateway).refund_notification(&refund_no);
        assert!(notify(&process, gateway, notification).await.is_success());
        assert_eq!(accounts.count("refunds where state = 'needs_person'").await, failed);
    }

    process.stop().await;
    accounts.world.close().await;
}
