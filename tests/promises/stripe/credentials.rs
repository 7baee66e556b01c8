//! Wrong Stripe keys and payment IDs are reported, and never cause an order to close.

use gateway_sim::{STRIPE_ACCOUNT, STRIPE_KEY, STRIPE_LIVE_KEY, STRIPE_OTHER_ACCOUNT_KEY};
use tests::Process;

use super::shop::StripeShop;

fn start_with_key(shop: &StripeShop, key: &str) -> Process {
    let mut command = shop.command();
    command.env("OVERDUE_STRIPE_KEY", key);
    shop.world.start_command(command)
}

/// Runs a command, and checks its exit code and a part of its output.
async fn assert_output(shop: &StripeShop, arguments: &[&str], key: &str, exit_code: i32, expected: &str) {
    let mut command = shop.world.command(arguments);
    command
        .envs(shop.simulator.stripe_settings())
        .env("OVERDUE_STRIPE_KEY", key);
    let output = command.output().await.unwrap();

    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(exit_code), "{text}");
    assert!(text.contains(expected), "{text}");
    assert!(!text.contains(key), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_of_the_other_mode_closes_nothing_and_can_be_corrected() {
    let shop = StripeShop::open().await;
    let paid = shop.checkout("pi_paid").await;
    let cancelled = shop.checkout("pi_cancelled").await;
    shop.ledger().pay("pi_paid");
    shop.world.cancel(&cancelled).await.unwrap();
    shop.let_a_week_pass().await;

    let process = start_with_key(&shop, STRIPE_LIVE_KEY);
    process.wait_for_log("trade_missing").await;
    assert_output(
        &shop,
        &["doctor"],
        STRIPE_LIVE_KEY,
        1,
        "may belong to another account or mode",
    )
    .await;
    process.stop().await;
    assert_eq!(shop.count("payments where state = 'open'").await, 2);

    assert_output(&shop, &["gateway", "forget", "stripe"], STRIPE_KEY, 0, "was reset").await;
    let process = shop.start();
    shop.world.wait_for_status(&paid, "paid").await;

    process.stop().await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_of_another_account_closes_nothing() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    shop.let_a_week_pass().await;

    let process = start_with_key(&shop, STRIPE_OTHER_ACCOUNT_KEY);
    process
        .wait_for_log("orders wait because their payment gateway is unavailable")
        .await;
    assert_output(
        &shop,
        &["doctor"],
        STRIPE_OTHER_ACCOUNT_KEY,
        1,
        "belongs to the account",
    )
    .await;

    assert_eq!(shop.world.status(&id).await, "pending");

    process.stop().await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_account_change_old_trades_are_closed_with_the_previous_key() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    let process = shop.start();
    shop.wait_for_rows(1, "gateways where name = 'stripe'").await;
    process.kill().await;
    shop.world.set_deadline(&id, -1.0).await;

    let mut command = shop.command();
    command
        .env("OVERDUE_STRIPE_KEY", STRIPE_LIVE_KEY)
        .env("OVERDUE_PREVIOUS_STRIPE_KEY", STRIPE_KEY)
        .env("OVERDUE_PREVIOUS_STRIPE_ACCOUNT", STRIPE_ACCOUNT)
        .env("OVERDUE_PREVIOUS_STRIPE_BASE_URL", shop.simulator.url());
    let process = shop.world.start_command(command);

    shop.world.wait_for_status(&id, "closed").await;
    shop.wait_for_rows(2, "payments where state = 'closed'").await;
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_check_the_key_and_reject_stripe_as_the_default() {
    let shop = StripeShop::open().await;

    assert_output(&shop, &["gateway", "check"], STRIPE_KEY, 0, "request to create refunds").await;
    assert_output(&shop, &["gateway", "check"], "pk_test_1", 2, "is a publishable key").await;
    assert_output(
        &shop,
        &["run", "--gateway", "stripe"],
        STRIPE_KEY,
        2,
        "cannot be the default",
    )
    .await;
    assert_output(
        &shop,
        &["gateway", "default", "stripe"],
        STRIPE_KEY,
        2,
        "cannot be the default",
    )
    .await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_database_rejects_a_missing_id_and_a_client_secret() {
    let shop = StripeShop::open().await;
    let process = shop.start();
    shop.wait_for_rows(1, "gateways where name = 'stripe'").await;
    let id = shop.checkout("cs_test_a1").await;

    for trade_no in [None, Some("pi_1_secret_2")] {
        let begin = sqlx::query("select overdue_begin_payment($1, 'stripe', $2)")
            .bind(id.as_str())
            .bind(trade_no);
        let error = begin.execute(&mut *shop.world.connection().await).await.unwrap_err();
        assert!(error.to_string().contains("record its ID"), "{error}");
    }

    process.kill().await;
    shop.world.close().await;
}
