//! The steps of the installation guide, through to a closed order.

use tests::manual::{code_blocks, section};

use super::machine::{Machine, guide_commands};
use super::{daily_use, mall};

/// Runs the documented commands: install, setup, doctor, watch and go-live. Returns a summary for the test report.
pub(crate) async fn five_commands() -> String {
    assert_eq!(
        guide_commands(1),
        "make package\n",
        "`make test-deploy` has run this step"
    );
    let installation = guide_commands(2);
    let (install, setup) = installation.split_once('\n').expect("two commands");

    let machine = Machine::boot().await;
    mall::install(&machine, "examples/shops/mall.toml").await;
    machine.run(install).await;

    let untouched = machine.state().await;
    machine
        .assert_prints(
            "overdue setup --dry-run --shop-file shop.toml",
            "would run overdue watch start",
        )
        .await;
    assert_eq!(machine.state().await, untouched);

    let output = machine.follow_step(2, setup).await;
    check_console(&machine, &output).await;
    check_second_run(&machine, setup, "dry run").await;
    add_alipay(&machine).await;
    check_permissions(&machine).await;

    // An unpaid order with an open trade at the simulator stays pending (status 0) during the dry run.
    machine
        .run(r#"curl -fs --json '{"amount_minor":3000,"currency":"CNY"}' 127.0.0.1:9000/sim/trades/trade_1"#)
        .await;
    mall::create_order(&machine, 1).await;
    machine.wait_until(&guide_commands(5)).await;
    machine.follow_step(5, &guide_commands(5)).await;
    assert_eq!(
        machine.run(&mall::query("select status from oms_order")).await,
        "0",
        "a dry run closes nothing"
    );

    machine.follow_step(6, &guide_commands(6)).await;
    mall::wait_for_orders_to_close(&machine).await;
    machine
        .run("curl -fs 127.0.0.1:9000/sim/ledger | grep -i '\"closed\"'")
        .await;
    add_second_account(&machine).await;
    check_second_run(&machine, setup, "live").await;

    daily_use::check(&machine).await;
    "under systemd: mall's order closed, also at Alipay; second account, second run, mistakes, mail, chat, all roles"
        .to_owned()
}

/// Logs in with the address and password that setup has printed.
async fn check_console(machine: &Machine, output: &str) {
    let word_after = |label| {
        output
            .rsplit_once(label)
            .and_then(|(_, rest)| rest.split_whitespace().next())
    };
    let url = word_after("Console:").expect(output);
    let password = word_after("admin, password").expect(output);
    assert!(url.starts_with("http://127.0.0.1:"), "{url}");

    for (password, status) in [(password, "200"), ("wrong", "401")] {
        let request = format!("curl -sL -o /dev/null -w '%{{http_code}}' -u admin:{password} {url}");
        assert_eq!(machine.run(&request).await, status);
    }
}

/// Checks that running setup again changes nothing, and reports this mode.
async fn check_second_run(machine: &Machine, setup: &str, mode: &str) {
    let before = machine.state().await;
    let output = machine.run(setup).await;

    assert!(
        output.contains("Nothing needed to change") && output.contains(&format!(" {mode}.")),
        "{output}"
    );
    assert_eq!(machine.state().await, before);
}

async fn add_alipay(machine: &Machine) {
    machine.copy(&tests::binary().with_file_name("overdue-gateway-sim"), "gateway-sim");
    machine
        .run("systemd-run /root/gateway-sim --port 9000 --keys /root/keys --account app")
        .await;
    machine.wait_until("curl -fs 127.0.0.1:9000/sim/ledger").await;

    let keys = "install -m 600 keys/merchant.key alipay-app.key; cp keys/platform-public.pub alipay.pub
        echo OVERDUE_ALIPAY_BASE_URL=http://127.0.0.1:9000/alipay/gateway.do >>/etc/overdue/overdue.env";
    machine.run(keys).await;
    machine.follow_step(3, &guide_commands(3)).await;
}

/// Follows the first two steps of the manual while Overdue is live.
async fn add_second_account(machine: &Machine) {
    let preparation = r#"cp keys/merchant-2.key app.key; cp keys/platform-public-2.pub app-alipay.pub
        echo OVERDUE_ACCOUNT_APP_ALIPAY_BASE_URL=http://127.0.0.1:9000/alipay/gateway.do >>/etc/overdue/overdue.env
        curl -fs --json '{"amount_minor":3000,"currency":"CNY"}' 127.0.0.1:9000/sim/accounts/app/trades/TRADE_NO
        curl -fs -X POST 127.0.0.1:9000/sim/accounts/app/trades/TRADE_NO/pay"#;
    machine.run(preparation).await;

    let steps = code_blocks(&section("docs/guides/accounts.md", "Add a second account"), "sh").concat();
    machine
        .assert_prints(&steps, "alipay:app has the payment of trade TRADE_NO")
        .await;
    machine
        .assert_prints("overdue gateway list", "application 2021000000000002")
        .await;
}

/// Checks that other users can read no settings, and that the services have only their restricted logins.
async fn check_permissions(machine: &Machine) {
    let readable = |user: &str| format!("cd /; runuser {user} -- find /etc/overdue -type f -readable 2>&- || true");
    assert_eq!(machine.run(&readable("-u nobody")).await, "");

    let readable_by_roles = machine.run(&readable("-u nobody -G overdue-credentials")).await;
    assert!(
        readable_by_roles.contains("alipay-app.key") && !readable_by_roles.contains("-url"),
        "{readable_by_roles}"
    );

    let as_relay = "psql $(cat /run/credentials/overdue@relay.service/database-url) -c 'table payments'";
    machine.assert_rejected(as_relay, "permission denied").await;
    machine
        .assert_rejected("runuser -u nobody overdue doctor", "as root")
        .await;
    machine
        .assert_prints("rabbitmqctl list_connections user", "overdue-worker")
        .await;
}
