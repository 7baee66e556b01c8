//! `overdue payments list` exports the payments that the audit's balance counts.

use ::store::money::CurrentOutcome;
use serde_json::Value;
use tests::manual::section;
use tests::{DatabaseRoles, World};

use crate::helpers::{EXIT_USAGE, run_failing, run_ok};
use crate::own_tables::world_with_shop_tables;

async fn world_with_payments() -> World {
    let world = World::without_broker().await;
    world.execute(include_str!("books/payments.sql")).await;
    world
}

async fn list(world: &World, flags: &[&str]) -> Vec<Value> {
    let json = run_ok(world, &[&["payments", "list", "--json"], flags].concat()).await;
    serde_json::from_str(&json).unwrap()
}

#[tokio::test]
async fn an_operator_exports_each_payment_once_with_its_outcome() {
    let world = world_with_payments().await;
    let roles = DatabaseRoles::create(&world).await;

    let mut command = world.command(&["payments", "list", "--csv"]);
    command.env("OVERDUE_DATABASE_URL", roles.url("operator"));
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");

    let expected = "\u{feff}\
        paid_at_utc,order_id,gateway,trade_no,transaction_id,refund_no,amount,currency,outcome,reason\r\n\
        2024-03-01 00:00:00,'007,wechat,legacy-paid,'4200001234202403010123456789,,19.99,CNY,applied,\r\n\
        2024-03-02 00:00:00,A,wechat,legacy-refund,t,overdue-1,5.00,CNY,refunded,late\r\n\
        2024-03-03 00:00:00,A,wechat,refunding,t,overdue-2,5.00,CNY,refunding,late\r\n\
        2024-03-04 00:00:00,A,wechat,resolved,t,,5.00,CNY,left_to_shop,left_by_operator\r\n\
        2024-03-05 00:00:00,A,wechat,case,t,,5.00,CNY,operator,wrong_amount\r\n\
        2024-03-06 00:00:00,A,wechat,deciding,t,,5.00,CNY,deciding,\r\n\
        2024-03-08 00:00:00,\"订单,\"\"甲\"\"\",wechat,'=1+1,,,,,unknown,\r\n";
    assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);

    roles.drop().await;
    world.close().await;
}

#[tokio::test]
async fn filters_select_outcomes_and_a_period_without_its_end() {
    let world = world_with_payments().await;

    for (flags, expected) in [
        (
            ["--since=2024-03-03", "--until=2024-03-05"],
            &["refunding", "resolved"][..],
        ),
        (["--outcome=refunded,unknown", "--until=1h"], &["legacy-refund", "=1+1"]),
        (["--outcome=applied", "--since=1h"], &[]),
    ] {
        let payments = list(&world, &flags).await;
        let trades: Vec<&Value> = payments.iter().map(|payment| &payment["trade_no"]).collect();
        assert_eq!(trades, expected, "{flags:?}");
    }

    let empty_period = ["payments", "list", "--since=2024-03-03", "--until=2024-03-03"];
    let error = run_failing(&world, &empty_period, EXIT_USAGE).await;
    assert!(error.contains("must be earlier"), "{error}");
    world.close().await;
}

#[tokio::test]
async fn after_pruning_the_list_warns_and_agrees_with_the_balance_of_the_named_period() {
    let world = world_with_payments().await;
    let cutoff = "2024-03-03T00:00:00Z";
    world
        .execute(&format!("insert into order_policy (pruned_before) values ('{cutoff}')"))
        .await;

    let audit = String::from_utf8(world.run_cli(&["audit"]).await.stdout).unwrap();
    assert!(audit.contains(&format!("Payments from {cutoff} until")), "{audit}");

    let payments = list(&world, &["--since", cutoff]).await;
    let listed_minor: i64 = payments
        .iter()
        .filter_map(|payment| payment["amount_minor"].as_i64())
        .sum();
    assert_eq!(listed_minor, world.audit_report().await.balances[0].received_minor);

    for (flag, warns) in [
        ("--csv", true),
        ("--since=2024-03-02", true),
        ("--since=2024-03-03", false),
    ] {
        let output = world.run_cli(&["payments", "list", flag]).await;
        assert_eq!(
            String::from_utf8_lossy(&output.stderr).contains(cutoff),
            warns,
            "{output:?}"
        );
    }
    world.close().await;
}

#[tokio::test]
async fn a_long_table_has_every_payment_also_with_orders_in_views() {
    let world = world_with_shop_tables("bigint").await;
    let rows = "
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id)
        select n, 'wechat', n, 'wechat', n from generate_series(1, 1001) n";
    world.execute(rows).await;

    let table = run_ok(&world, &["payments", "list"]).await;

    assert_eq!(table.matches("wechat").count(), 1001);
    world.close().await;
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn an_export_to_a_full_disk_fails() {
    let world = world_with_payments().await;

    for flags in [&[][..], &["--json"], &["--csv"]] {
        let full_disk = std::fs::File::options().write(true).open("/dev/full").unwrap();
        let mut command = world.command(&["payments", "list"]);
        command
            .args(flags)
            .stdout(full_disk)
            .stderr(std::process::Stdio::null());

        let status = command.status().await.unwrap();
        assert_eq!(status.code(), Some(crate::helpers::EXIT_OTHER_ERROR), "{flags:?}");
    }
    world.close().await;
}

#[test]
fn the_manual_lists_every_outcome() {
    let table = section("docs/reference/books.md", "Outcomes");
    let listed: Vec<&str> = table
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next())
        .collect();

    let codes: Vec<&str> = CurrentOutcome::ALL.iter().map(|outcome| outcome.code()).collect();
    assert_eq!(listed, codes);
}
