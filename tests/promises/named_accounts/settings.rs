//! Registration, checks and removal of named accounts.

use gateway_sim::{ALIPAY_APP_ID, MCHID, STRIPE_ACCOUNT};
use tests::manual::{code_blocks, section};
use tests::{fast_gateway_command, named_environment};

use super::{TwoAccounts, output_of};
use crate::commands::{assert_exit, assert_success, stderr_of, stdout_of};

#[tokio::test(flavor = "multi_thread")]
async fn two_names_for_one_merchant_are_rejected_in_one_process_and_across_processes() {
    let accounts = TwoAccounts::new().await;
    let both_applications = format!("{ALIPAY_APP_ID},{}", accounts.app.merchant().alipay_app_id);

    for (variable, value, merchant) in [
        ("OVERDUE_ACCOUNT_APP_WECHAT_MCHID", MCHID, "merchant 1900009191"),
        (
            "OVERDUE_ACCOUNT_APP_ALIPAY_APP_ID",
            ALIPAY_APP_ID,
            "application 2021000000000001",
        ),
        (
            "OVERDUE_ALIPAY_APP_ID",
            &both_applications,
            "application 2021000000000002",
        ),
        ("OVERDUE_ACCOUNT_APP_STRIPE_ACCOUNT", STRIPE_ACCOUNT, "acct_simulated"),
    ] {
        let output = output_of(accounts.command(&["run"]).env(variable, value)).await;
        assert_exit(&output, 2, &format!(":app both name {merchant},"));
    }

    accounts.start().await.stop().await;
    let mut renamed = accounts.world.command(&["run"]);
    renamed.envs(named_environment("web", &accounts.app));
    assert_exit(&output_of(&mut renamed).await, 2, "wechat:web and wechat:app both name");
    assert_eq!(accounts.count("gateways where name like '%:web'").await, 0);

    for gateway in ["wechat:app", "alipay:app", "stripe:app"] {
        assert_success(&accounts.run(&["gateway", "forget", gateway]).await);
    }
    accounts.start_command(renamed).await.stop().await;
    assert_eq!(accounts.count("gateways where name like '%:%'").await, 3);
    accounts.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_named_account_with_open_trades_is_kept_or_given_up_but_never_replaced() {
    let accounts = TwoAccounts::new().await;
    accounts.start().await.stop().await;
    let id = accounts.order("open-1", &["wechat:app"], "open-1").await;

    assert_exit(&accounts.run(&["gateway", "forget", "wechat:app"]).await, 1, "open-1");
    let mut other_merchant = accounts.command(&["run"]);
    other_merchant.env("OVERDUE_ACCOUNT_APP_WECHAT_MCHID", "1900000007");
    assert_exit(
        &output_of(&mut other_merchant).await,
        2,
        "give the new one another name",
    );

    assert_success(&accounts.run(&["gateway", "forget", "wechat:app", "--gone"]).await);
    let process = accounts.start().await;
    accounts.world.set_deadline(&id, 0.0).await;
    accounts.wait_for(1, "parked where reason = 'account_gone'").await;
    assert_eq!(accounts.world.status(&id).await, "pending");

    process.stop().await;
    accounts.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_named_account_can_be_the_default_without_a_plain_one() {
    let accounts = TwoAccounts::new().await;
    let mut command = accounts
        .world
        .command(&["run", "--gateway", "wechat:app", "--sweep-every", "100ms"]);
    command
        .args(["--sweep-grace", "100ms"])
        .envs(named_environment("app", &accounts.app));
    let process = accounts.start_command(command).await;

    let id = accounts.order("default-1", &[], "").await;
    accounts.app.ledger().open("default-1", 1999, "CNY");
    accounts.pay("wechat:app", "default-1");
    accounts.world.set_deadline(&id, 0.0).await;

    accounts.world.wait_for_status(&id, "paid").await;
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_name_the_account_and_its_own_variables() {
    let accounts = TwoAccounts::new().await;
    accounts.order("paid-1", &["wechat:app"], "paid-1").await;
    accounts.pay("wechat:app", "paid-1");

    let text = stdout_of(&accounts.run(&["gateway", "check", "--paid", "paid-1"]).await);
    assert!(text.contains("- wechat:app has the payment of trade paid-1"), "{text}");
    assert!(!text.contains("- wechat has the payment"), "{text}");

    let text = stdout_of(&accounts.run(&["settings", "--account-web-wechat-mchid=7"]).await);
    assert!(
        text.contains("OVERDUE_ACCOUNT_APP_STRIPE_KEY") && !text.contains("sk_test"),
        "{text}"
    );
    assert!(text.contains("OVERDUE_ACCOUNT_WEB_WECHAT_MCHID"), "{text}");

    // The first is found at the start, and the second by a query.
    let wrong_key = accounts.plain.keys().public_key_file(gateway_sim::Signer::PublicKey);
    for (value, exit_code) in [("/missing".into(), 2), (wrong_key, 1)] {
        let variable = "OVERDUE_ACCOUNT_APP_ALIPAY_PUBLIC_KEY_FILE";
        let mut command = accounts.command(&["gateway", "check"]);
        assert_exit(
            &command.env(variable, value).output().await.unwrap(),
            exit_code,
            variable,
        );
    }
    accounts.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_previous_account_verifies_no_payment_and_is_reported_unless_it_is_registered() {
    let accounts = TwoAccounts::new().await;
    accounts.app.ledger().open("paid-1", 1999, "CNY");
    accounts.pay("wechat:app", "paid-1");

    let as_previous = |(name, value): (&str, String)| (name.replace("OVERDUE_", "OVERDUE_PREVIOUS_"), value);
    let previous = Vec::from_iter(accounts.app.wechat_v3_settings().into_iter().map(as_previous));
    let run = async |arguments: &[&str]| {
        let mut command = accounts.world.command(arguments);
        command.envs(accounts.plain.settings()).envs(previous.clone());
        command.output().await.unwrap()
    };

    let output = run(&["gateway", "check", "--paid", "paid-1"]).await;
    assert_exit(
        &output,
        1,
        "is paid at the previous account of wechat (merchant 1900009192",
    );
    let unregistered = "is not registered, so no worker queries it";
    assert_exit(&run(&["doctor"]).await, 1, unregistered);

    let mut old_process = accounts.world.command(&["run"]);
    old_process.envs(accounts.app.wechat_v3_settings());
    accounts.start_command(old_process).await.stop().await;
    let output = run(&["doctor"]).await;
    assert!(
        !String::from_utf8_lossy(&output.stdout).contains(unregistered),
        "{output:?}"
    );
    accounts.world.close().await;
}

/// `tests/deploy` follows the same section under systemd, where `overdue setup` restarts the roles.
#[tokio::test(flavor = "multi_thread")]
async fn the_settings_of_the_manual_add_an_account_beside_a_running_process() {
    let accounts = TwoAccounts::new().await;
    let old_process = fast_gateway_command(&accounts.world, &accounts.plain, "relay,worker,sweep");
    let old_process = accounts.start_command(old_process).await;

    let folder = tempfile::tempdir().unwrap();
    let (keys, etc) = (accounts.app.keys(), folder.path().display());
    let script = code_blocks(&section("docs/guides/accounts.md", "Add a second account"), "sh").remove(0);
    let script = format!(
        "mkdir credentials; cp {} app.key; cp {} app-alipay.pub; overdue() {{ :; }}
         printf 'OVERDUE_DATABASE_URL=%s\\nOVERDUE_AMQP_URL=%s\\n' $OVERDUE_DATABASE_URL $OVERDUE_AMQP_URL >overdue.env
         echo OVERDUE_ACCOUNT_APP_ALIPAY_BASE_URL={} >>overdue.env\n{}",
        keys.merchant_key_file().display(),
        keys.public_key_file(gateway_sim::Signer::PublicKey).display(),
        accounts.app.alipay_url(),
        script.replace("/etc/overdue", &etc.to_string()),
    );
    let mut shell = accounts.world.other_command("bash", &["-ec", &script]);
    assert_success(&shell.current_dir(&folder).output().await.unwrap());

    let installed = |arguments: &[&str]| {
        let mut command = accounts.world.command(arguments);
        command
            .env_remove("OVERDUE_DATABASE_URL")
            .env_remove("OVERDUE_AMQP_URL");
        // With any setting of a gateway, `gateway check` would not read the installed ones.
        for (name, _) in tests::ISOLATION {
            command.env_remove(name);
        }
        command.env("OVERDUE_SETTINGS_DIR", folder.path());
        command
    };
    let id = accounts.order("paid_1", &["alipay:app"], "paid_1").await;
    accounts.pay("alipay:app", "paid_1");
    accounts.world.set_deadline(&id, 0.0).await;
    old_process.wait_for_log("alipay:app is not configured").await;

    let output = installed(&["gateway", "check", "--paid", "paid_1"])
        .output()
        .await
        .unwrap();
    assert_exit(&output, 0, "alipay:app has the payment");
    assert_eq!(stderr_of(&output), "", "no line is ignored");

    let process = accounts.start_command(installed(&["run"])).await;
    old_process.stop().await;
    accounts.world.wait_for_status(&id, "paid").await;
    accounts.finish(process).await;
}
