//! Statements of several accounts, downloaded or from files.

use std::process::Output;

use gateway_sim::{Gateway, Simulator, statement_day};
use serde_json::Value;
use tempfile::NamedTempFile;
use time::OffsetDateTime;

use super::TwoAccounts;
use crate::commands::assert_exit;

const DOWNLOAD: [&str; 6] = ["reconcile", "--json", "--since", "1day", "--until", "2999-01-01"];

/// Creates an order that is paid at the first gateway, and that the shop has marked as paid or has cancelled.
async fn sell(accounts: &TwoAccounts, id: &str, gateways: &[&str], trade_no: &str, is_recorded: bool) {
    let id = accounts.order(id, gateways, trade_no).await;
    accounts.pay(gateways[0], trade_no);

    match is_recorded {
        true => accounts.world.pay(&id, None).await.unwrap(),
        false => accounts.world.cancel(&id).await.unwrap(),
    }
}

/// Returns the file of the day on which a trade was paid.
fn file(merchant: &Simulator, gateway: Gateway, trade_no: &str) -> NamedTempFile {
    let paid_at: OffsetDateTime = merchant.ledger().trade(trade_no).unwrap().paid_at.unwrap();

    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, merchant.statement_file(gateway, statement_day(paid_at)).unwrap()).unwrap();
    file
}

fn path(file: &NamedTempFile) -> &str {
    file.path().to_str().unwrap()
}

/// Returns kind, gateway and trade number of each item of a JSON report.
fn items(output: &Output) -> Vec<String> {
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let describe = |item: &Value| {
        ["kind", "gateway", "trade_no"]
            .map(|key| item[key].as_str().unwrap())
            .join(" ")
    };

    let mut items = Vec::from_iter(report["items"].as_array().unwrap().iter().map(describe));
    items.sort();
    items
}

#[tokio::test(flavor = "multi_thread")]
async fn each_statement_is_compared_with_the_trades_of_its_account() {
    let accounts = TwoAccounts::new().await;
    for (provider, trade_no) in [("wechat", "same_1"), ("alipay", "same_2"), ("stripe", "pi_same")] {
        sell(&accounts, &format!("{provider}-1"), &[provider], trade_no, true).await;
        let named = format!("{provider}:app");
        let trade_no = trade_no.replace("pi_same", "pi_other");
        sell(&accounts, &format!("{provider}-2"), &[&named], &trade_no, false).await;
    }

    let [alipay, stripe, wechat] = ["alipay:app same_2", "stripe:app pi_other", "wechat:app same_1"]
        .map(|trade| format!("paid_but_cancelled {trade}"));
    assert_eq!(items(&accounts.run(&DOWNLOAD).await), [&*alipay, &stripe, &wechat]);

    // A file of WeChat Pay names its merchant.
    let bills = [&accounts.plain, &accounts.app].map(|merchant| file(merchant, Gateway::Wechat, "same_1"));
    let files = ["reconcile", "--json", path(&bills[0]), path(&bills[1])];
    assert_eq!(items(&accounts.run(&files).await), [&*wechat]);
    assert_exit(
        &accounts.world.run_cli(&files).await,
        2,
        "may belong to wechat or wechat:app",
    );

    // The registered accounts suffice, without settings.
    accounts.start_command(accounts.run_command("api")).await.stop().await;
    assert_eq!(items(&accounts.world.run_cli(&files).await), [wechat]);

    let bill = file(&accounts.app, Gateway::Alipay, "same_2");
    let files = ["reconcile", "--json", path(&bill)];
    assert_exit(
        &accounts.run(&files).await,
        2,
        "(configured: alipay, alipay:app); name it with --account",
    );
    let output = accounts.run(&[&files[..], &["--account", "alipay:app"]].concat()).await;
    assert_eq!(items(&output), [alipay]);
    accounts.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_in_the_statements_of_two_applications_is_one_payment() {
    let accounts = TwoAccounts::of_one_merchant().await;
    sell(&accounts, "both", &["alipay", "alipay:app"], "both_1", true).await;
    sell(&accounts, "plain", &["alipay"], "plain_1", true).await;
    sell(&accounts, "named", &["alipay:app"], "named_1", true).await;
    sell(&accounts, "late", &["alipay:app", "alipay"], "late_1", false).await;

    let expected = ["paid_but_cancelled alipay late_1"];
    assert_eq!(items(&accounts.run(&DOWNLOAD).await), expected);

    let bill = file(&accounts.plain, Gateway::Alipay, "late_1");
    let both = [
        "reconcile",
        "--json",
        path(&bill),
        "--account=alipay",
        "--account=alipay:app",
    ];
    assert_eq!(items(&accounts.run(&both).await), expected);
    accounts.world.close().await;
}
