//! Checks and dry runs send only pings to a shop's hook, and only callers of the hook need its key.

use tests::{HOOK_KEY, Receiver, Reply, WatchReport, World, is_signed_with, simulator, wechat_environment};
use tokio::process::Command;

use crate::shop::Shop;

const KEY: &str = "OVERDUE_SHOP_HOOK_KEY";
const KEY_FILE: &str = "OVERDUE_SHOP_HOOK_KEY_FILE";
const CALL_TIMEOUT: &str = "OVERDUE_SHOP_CALL_TIMEOUT";

/// Opens a shop whose hook accepts every request, and whose customers have about a second to pay.
async fn shop_with_hook(world: World) -> (Shop, Receiver) {
    let shop = Shop::empty(world).await;
    let hook = Receiver::start().await;

    write_file(&shop, &hook.url(), &hook.url());
    (shop, hook)
}

fn write_file(shop: &Shop, close_url: &str, payment_url: &str) {
    let (orders, _) = include_str!("shop.toml").split_once("[close]").unwrap();
    shop.write_file(&format!(
        r#"{orders}
           cancelled = '''"orderStatus" = 'EXPIRED' '''
           trades = '''select id as order_id, 'wechat' as gateway, 'trade-' || id as trade_no
                       from "Order" where id in (:orders) and id = 2'''
           [close]
           hook = "{close_url}"
           [payment]
           hook = "{payment_url}""#
    ));
    shop.edit_file("minutes = 30", "minutes = 0.02");
}

fn reject_unsigned(hook: &Receiver, status: u16) {
    hook.respond_with(move |request| Reply::status(if is_signed_with(request, HOOK_KEY) { 200 } else { status }));
}

fn assert_only_pings(hook: &Receiver) {
    for request in hook.received() {
        let ping = serde_json::json!({ "id": request.header("webhook-id"), "action": "ping" });
        assert_eq!(request.event(), ping);
    }
}

/// Asserts that a command prints this text, and neither a key nor the query of the hook's URL. Returns its exit code.
async fn assert_prints(command: &mut Command, expected: &str) -> i32 {
    let output = command.output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

    assert!(text.contains(expected), "{expected} is not in {text}");
    assert!(
        !text.contains(&HOOK_KEY[6..]) && !text.contains("of-the-shop"),
        "{text}"
    );
    output.status.code().unwrap()
}

/// Asserts that the report of a dry run lists this text as not verified, and has no blocker about the hook.
async fn assert_only_unverified(watch: Command, expected: &str) {
    let report = WatchReport::of(watch).await;

    assert!(!report.blockers().contains("hook"), "{report:?}");
    assert!(report.0["not_verified"].to_string().contains(expected), "{report:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn test_hook_reports_each_inconclusive_ping_and_sends_no_order() {
    let (shop, hook) = shop_with_hook(World::without_broker().await).await;
    shop.place(2).await;
    reject_unsigned(&hook, 500);

    let mut test = shop.command(&["shop", "test-hook", shop.file_path(), "2", "--json"]);
    let output = test.env(KEY, HOOK_KEY).env(CALL_TIMEOUT, "20s").output().await.unwrap();

    assert_eq!(output.status.code(), Some(5), "{output:?}");
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    for finding in &report["not_verified"].as_array().unwrap()[..2] {
        assert_eq!(finding["code"], "hook_signature_unverified");
        assert_eq!(finding["object"], format!("the hook at {}", hook.url_of("/hooks")));
    }
    assert_only_pings(&hook);
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shop_check_fails_until_the_hook_verifies_signatures() {
    let (shop, hook) = shop_with_hook(World::without_broker().await).await;
    shop.place(1).await;
    let mut check = shop.command(&["shop", "check", shop.file_path()]);
    check.env(KEY, HOOK_KEY).env(CALL_TIMEOUT, "20s");

    assert_eq!(
        assert_prints(&mut check, "HTTP 204 for a ping with a wrong signature").await,
        1
    );
    assert_eq!(hook.received().len(), 2, "both sections share the pings");

    reject_unsigned(&hook, 401);
    assert_eq!(assert_prints(&mut check, "No test failed").await, 0);

    let second_hook = Receiver::start().await;
    write_file(&shop, &hook.url(), &second_hook.url());
    assert_eq!(
        assert_prints(&mut check, &second_hook.url_of("/hooks: returns HTTP 204")).await,
        1
    );

    assert_only_pings(&hook);
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_only_pings_and_an_unprotected_hook_blocks_going_live() {
    let (shop, hook) = shop_with_hook(World::new().await).await;
    let simulator = simulator().await;
    simulator.ledger().open("trade-2", 1999, "CNY");
    assert!(simulator.ledger().pay("trade-2"));

    let mut settings = wechat_environment(&simulator);
    settings.extend([(KEY, HOOK_KEY.to_owned()), (CALL_TIMEOUT, "20s".to_owned())]);
    let command = |arguments: &[&str]| {
        let mut command = shop.command(arguments);
        command.envs(settings.clone());
        command
    };

    assert_prints(&mut command(&["watch", "start"]), "is in a dry run").await;
    let process = shop.start(settings.clone()).await;
    process.wait_for_log("for a ping with a wrong signature").await;

    for (id, decision) in [(1, "close"), (2, "pay")] {
        shop.place(id).await;
        shop.wait_for_row(&format!("watched_orders where decision = '{decision}'"))
            .await;
        assert_prints(&mut command(&["order", "check", &id.to_string()]), "dry run").await;
    }

    let blockers = WatchReport::of(command(&["watch"])).await.blockers();
    assert!(blockers.contains("hook_signature_ignored"), "{blockers}");
    assert_eq!(assert_prints(&mut command(&["go-live"]), "wrong signature").await, 1);
    assert_eq!(assert_prints(command(&["go-live"]).env_remove(KEY), KEY).await, 2);

    let without_mount = |name| {
        let mut command = command(&[name]);
        command.env_remove(KEY).env(KEY_FILE, "/not/mounted");
        command
    };
    assert_only_unverified(without_mount("watch"), "cannot read /not/mounted").await;
    assert_eq!(assert_prints(&mut without_mount("go-live"), KEY_FILE).await, 2);

    reject_unsigned(&hook, 500);
    assert_only_unverified(command(&["watch"]), "hook_signature_unverified").await;

    process.stop().await;
    assert_only_pings(&hook);
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_roles_that_call_the_hook_need_its_key() {
    let (shop, hook) = shop_with_hook(World::new().await).await;

    for (variable, value, expected) in [
        (KEY, "", "/dev/urandom"),
        (KEY, &HOOK_KEY[6..], "a key begins with whsec_"),
        (KEY_FILE, &format!("{HOOK_KEY}abc/"), "must be a path"),
    ] {
        let mut worker = shop.command(&["run", "--only=worker"]);
        assert_eq!(assert_prints(worker.env(variable, value), expected).await, 2);
    }

    let mut others = shop.command(&["run", "--only=relay,console", "--listen=127.0.0.1:0"]);
    others.env(KEY_FILE, "/not/mounted");
    let process = shop.world.start_command(others);
    process.http_base().await;
    process.stop().await;

    assert_prints(&mut shop.command(&["doctor"]), "not verified: the shop's hook").await;
    assert_prints(
        shop.command(&["doctor", "--json"]).env(KEY, "wrong"),
        "shop_misconfigured",
    )
    .await;
    assert_prints(shop.command(&["settings"]).env(KEY, HOOK_KEY), KEY).await;
    assert_eq!(hook.received(), []);
    shop.finish().await;
}
