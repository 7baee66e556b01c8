//! The shop's paid orders must have payments at the gateway: in the check, during a dry run, and after going live.

use gateway_sim::{Simulator, State};
use tests::manual::{code_blocks, section};
use tests::{Process, WatchReport, World, eventually, named_environment, simulator, wechat_environment};
use tokio::process::Command;

use crate::shop::{NOW, Shop};
use crate::support::litemall;
use crate::support::process::{http_get, wait_for_rows};

/// The customer whose orders `add_paid_orders` also pays at the gateway.
const GATEWAY_CUSTOMER: u32 = 1;

/// A customer whose paid orders have no payment at the gateway.
const WALLET_CUSTOMER: u32 = 2;

/// Edits to the shop file that declare the orders of `WALLET_CUSTOMER` as paid by wallet.
const DECLARE_WALLET: [(&str, &str); 2] = [
    (
        "'wechat' as gateway",
        "if(user_id = 2 and pay_time is not null, 'wallet', 'wechat') as gateway",
    ),
    (
        "# unqueried_gateways = [\"wechat\"]",
        "unqueried_gateways = [\"wallet\"]",
    ),
];

struct Setup {
    world: World,
    simulator: Simulator,
    shop: Shop,
}

impl Setup {
    async fn new() -> Self {
        let world = World::new().await;
        let shop = litemall::open(&world).await;
        // Keeps one pending order, whose trade number is 20990101100002.
        shop.execute("delete from litemall_order where id <> 402").await;
        Self {
            world,
            simulator: simulator().await,
            shop,
        }
    }

    /// Adds four orders of 19.90 CNY that the shop has marked as paid, numbered `order-CUSTOMER-0` and so on.
    async fn add_paid_orders(&self, customer: u32) {
        for number in (0..4).map(|index| format!("order-{customer}-{index}")) {
            if customer == GATEWAY_CUSTOMER {
                self.simulator.ledger().open(&number, 1990, "CNY");
                self.simulator.ledger().pay(&number);
            }

            let insert = format!(
                "insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, pay_time)
                 values ({customer}, '{number}', 201, 19.9, {NOW}, {NOW})"
            );
            self.shop.execute(&insert).await;
        }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.shop.command(&self.world, arguments);
        command.envs(wechat_environment(&self.simulator));
        command
    }

    async fn assert_check(&self, exit_code: i32, expected: &str) {
        assert_output(
            self.command(&["shop", "check", &self.shop.file_path()]),
            exit_code,
            expected,
        )
        .await;
    }

    async fn start(&self) -> Process {
        let command = self.command(&["run", "--sweep-every", "200ms", "--listen", "127.0.0.1:0"]);
        let process = self.world.start_command(command);
        wait_for_rows(&self.world, 1, "order_book where seen_until is not null").await;
        process
    }
}

async fn assert_output(mut command: Command, exit_code: i32, expected: &str) {
    let output = command.output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

    assert!(
        output.status.code() == Some(exit_code) && text.contains(expected),
        "{exit_code}, {expected}: {text}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_verifies_payments_only_once_it_has_found_some() {
    let setup = Setup::new().await;
    setup.simulator.ledger().open("20990101100002", 1990, "CNY");
    setup.assert_check(0, "at wechat: no paid order was looked up").await;

    setup.add_paid_orders(GATEWAY_CUSTOMER).await;
    setup.simulator.ledger().refund_manually("order-1-0");
    setup
        .assert_check(0, "wechat has the payments of 4 of 4 paid orders")
        .await;

    // The check leaves the trade of the pending order open.
    assert_eq!(
        setup.simulator.ledger().trade("20990101100002").unwrap().state,
        State::NotPaid
    );
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_payment_at_an_account_that_its_trade_does_not_name_fails_the_check() {
    let setup = Setup::new().await;
    setup.add_paid_orders(GATEWAY_CUSTOMER).await;
    setup
        .shop
        .execute("update litemall_order set order_sn = 'in-the-app' where order_sn = 'order-1-0'")
        .await;

    let file = setup.shop.file_text();
    let app = setup.simulator.add_merchant("app").unwrap();
    app.ledger().open("in-the-app", 1990, "CNY");
    app.ledger().pay("in-the-app");
    let check = || {
        let mut command = setup.command(&["shop", "check", &setup.shop.file_path()]);
        command.envs(
            named_environment("app", &app)
                .into_iter()
                .filter(|(name, _)| name.contains("WECHAT")),
        );
        command
    };

    setup
        .assert_check(0, "A likely cause is another merchant account")
        .await;
    assert_output(
        check(),
        1,
        "trade in-the-app is paid at wechat:app (merchant 1900009192",
    )
    .await;

    // The query of the manual replaces that of the file, with this shop's table and gateway.
    let documented = code_blocks(&section("docs/guides/accounts.md", "Add a second account"), "toml").remove(0);
    let documented = documented
        .replace("from orders", "from litemall_order")
        .replace("alipay", "wechat");
    let trades = file.lines().find(|line| line.starts_with("trades =")).unwrap();

    for (app_id, exit_code, expected) in [
        (
            "2021000000000009",
            1,
            "they stay pending (configured: wechat, wechat:app)",
        ),
        (
            "2021000000000002",
            0,
            "wechat:app has the payments of 1 of 1 paid order",
        ),
    ] {
        let column = format!("if(order_sn = 'in-the-app', '{app_id}', '2021000000000001')");
        setup
            .shop
            .write_file(&file, &[(trades, &documented.replace("app_id", &column))]);
        assert_output(check(), exit_code, expected).await;
    }
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_fails_for_a_wrong_number_amount_or_currency() {
    let setup = Setup::new().await;
    setup.add_paid_orders(GATEWAY_CUSTOMER).await;
    let file = setup.shop.file_text();

    for (right, wrong, expected) in [
        ("order_sn as", "concat(order_sn, 'X') as", "has no payment for 4 of 4"),
        ("order_sn as", "id as", "has no payment for 4 of 4"),
        ("order_sn as", "pay_id as", "`trades`: returns nothing for 4 of 4"),
        (
            "price * 100",
            "price * 100 + (order_sn = 'order-1-2')",
            "19.91 CNY in the file, 19.90 CNY at wechat",
        ),
        ("\"CNY\"", "\"USD\"", "19.90 USD in the file"),
    ] {
        setup.shop.write_file(&file, &[(right, wrong)]);
        setup.assert_check(1, expected).await;
    }
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_compares_a_common_trade_with_the_sum_of_its_orders() {
    let setup = Setup::new().await;
    setup.add_paid_orders(WALLET_CUSTOMER).await;
    let update = "update litemall_order set order_sn = 'common' where user_id = 2";
    setup.shop.execute(update).await;
    setup.simulator.ledger().open("common", 4 * 1990, "CNY");
    setup.assert_check(1, "has no payment for 4 of 4").await;

    setup.simulator.ledger().pay("common");
    setup
        .assert_check(0, "`amount_minor` and `currency` equal the payments")
        .await;
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_and_doctor_name_rejected_credentials_without_any_paid_order() {
    let setup = Setup::new().await;

    for arguments in [&["doctor"][..], &["shop", "check", &setup.shop.file_path()]] {
        let mut command = setup.command(arguments);
        command.env("OVERDUE_WECHAT_SERIAL_NO", "0123456789ABCDEF");
        assert_output(command, 1, "a test query failed: the gateway rejects the signature").await;
    }
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_payments_block_a_watch_until_they_are_declared_as_wallet_payments() {
    let setup = Setup::new().await;
    assert_output(setup.command(&["watch", "start"]), 0, "is in a dry run").await;
    let process = setup.start().await;
    setup.add_paid_orders(GATEWAY_CUSTOMER).await;
    setup.add_paid_orders(WALLET_CUSTOMER).await;

    let blockers = async || WatchReport::of(setup.command(&["watch"])).await.blockers();
    eventually("the watch reports a blocker", async || {
        blockers().await.contains("has no payment for 4 of 8 paid orders")
    })
    .await;

    setup.shop.edit_file(&DECLARE_WALLET);
    assert!(!blockers().await.contains("paid orders"));
    setup
        .assert_check(0, "wechat has the payments of 4 of 4 paid orders")
        .await;

    process.stop().await;
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_going_live_missing_payments_show_in_the_metrics_and_in_doctor() {
    let setup = Setup::new().await;
    let process = setup.start().await;
    setup.add_paid_orders(GATEWAY_CUSTOMER).await;
    setup.add_paid_orders(WALLET_CUSTOMER).await;

    let url = format!("{}/metrics", process.http_base().await);
    let metric = "overdue_paid_orders_without_payment_ratio{gateway=\"wechat\"} 0.5\n";
    eventually(metric, async || http_get(&url).await.contains(metric)).await;

    assert_output(setup.command(&["doctor"]), 1, "has no payment for 4 of 8 paid orders").await;

    process.stop().await;
    setup.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_and_unpaid_trades_of_paid_orders_block_a_watch_but_refunded_ones_do_not_count() {
    let setup = Setup::new().await;

    // Customer 1 has paid trades, customer 2 invalid trade numbers, customer 3 unpaid trades, and customer 4 refunds.
    setup
        .shop
        .edit_file(&[("order_sn as", "if(user_id = 2, id, order_sn) as")]);
    for index in 0..4 {
        setup.simulator.ledger().open(&format!("order-3-{index}"), 1990, "CNY");

        let refunded = format!("order-4-{index}");
        setup.simulator.ledger().open(&refunded, 1990, "CNY");
        setup.simulator.ledger().pay(&refunded);
        setup.simulator.ledger().refund_manually(&refunded);
    }

    assert_output(setup.command(&["watch", "start"]), 0, "is in a dry run").await;
    let process = setup.start().await;
    for customer in 1..=4 {
        setup.add_paid_orders(customer).await;
    }
    let is_queried = "is_refunded or transaction_id is not null or problem is not null
                      or order_id in (select order_id from watched_trades)";
    wait_for_rows(&setup.world, 16, &format!("watched_orders where {is_queried}")).await;

    let blockers = WatchReport::of(setup.command(&["watch"])).await.blockers();
    assert!(
        blockers.contains("has no payment for 8 of 12 paid orders"),
        "{blockers}"
    );

    process.stop().await;
    setup.world.close().await;
}
