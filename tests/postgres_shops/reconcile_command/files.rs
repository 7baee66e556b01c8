//! The sample statement, without credentials.

use std::process::Stdio;

use serde_json::json;
use tempfile::{NamedTempFile, tempdir};
use tests::manual::code_blocks;
use tests::{follow_guide, read, repository};
use time::macros::datetime;

use super::fixture::{TRADES, items, open, reconcile, run, run_json};
use crate::shop::Shop;

const BILL: &str = "examples/shops/sample-bill.csv";

/// Returns a shop with the orders of the sample statement, and the path of that file.
async fn sample() -> (Shop, String) {
    let orders = [(1001, "PAID", 16), (1002, "EXPIRED", 32), (1003, "EXPIRED", 48)];
    let shop = open(datetime!(2026-11-01 9:00 +8), &orders).await;

    (shop, repository(BILL).display().to_string())
}

#[tokio::test]
async fn the_guide_prints_the_documented_report() {
    let command = "overdue reconcile --shop-file shop.toml examples/shops/sample-bill.csv";
    let guide = read("docs/guides/reconcile.md").replace(command, &format!("{command} && exit || test $? = 1"));

    let output = follow_guide(&guide, &[]).await;

    // No background job writes here, so the lines between two omissions must also be adjacent.
    for part in code_blocks(&guide, "text")[1].split("…\n") {
        assert!(output.contains(part), "{part} is not in:\n{output}");
    }
}

#[tokio::test]
async fn exports_have_the_documented_fields_and_keep_the_exit_code() {
    let (shop, bill) = sample().await;

    let report = run_json(&mut reconcile(&shop, &[&bill]), 1).await;
    assert_eq!(
        items(&report),
        [
            "TEA-1002 paid_but_cancelled statement",
            "TEA-7f3a unknown_payment statement"
        ]
    );
    assert_eq!(
        report["totals"][0]["matched"],
        json!({ "count": 3, "amount_minor": 9600 })
    );
    assert_eq!(report["uses_records"], false);

    let (csv, notes) = run(&mut reconcile(&shop, &[&bill, "--csv"]), 1).await;
    let rows: Vec<_> = csv.trim_start_matches('\u{feff}').lines().collect();
    assert_eq!(rows.len(), 3, "{csv}");
    assert!(rows[1].contains("0002,,32.00,0.00,32.00,CNY,'1002,cancelled,"), "{csv}");
    assert!(notes.contains("Result: 1 difference found."), "{notes}");

    let page = read("docs/reference/reconciliation.md");
    let objects = [&report, &report["items"][0]].map(|object| object.as_object().unwrap().keys());
    for field in objects
        .into_iter()
        .flatten()
        .map(String::as_str)
        .chain(rows[0].split(','))
    {
        assert!(page.contains(&format!("`{field}`")), "{field}");
    }

    let (_, closed_pipe) = std::io::pipe().unwrap();
    let mut command = reconcile(&shop, &[&bill, "--csv"]);
    command.stderr(Stdio::null());
    assert_eq!(command.stdout(closed_pipe).status().await.unwrap().code(), Some(1));

    if cfg!(target_os = "linux") {
        let full_disk = std::fs::File::options().write(true).open("/dev/full").unwrap();
        assert_eq!(command.stdout(full_disk).status().await.unwrap().code(), Some(10));
    }
    shop.finish().await;
}

#[tokio::test]
async fn a_workbook_that_libreoffice_has_saved_gives_the_same_report() {
    let (shop, bill) = sample().await;
    let workbook = repository("tests/postgres_shops/reconcile_command/sample-bill.xlsx");

    assert_eq!(
        run_json(reconcile(&shop, &[]).arg(workbook), 1).await,
        run_json(&mut reconcile(&shop, &[&bill]), 1).await
    );
    shop.finish().await;
}

#[tokio::test]
async fn the_text_follows_the_locale_or_the_option_and_the_exports_do_not() {
    let (shop, bill) = sample().await;
    let output = async |locale, arguments: &[&str], exit_code| {
        let mut command = reconcile(&shop, arguments);
        run(command.env("LC_ALL", locale).env("OVERDUE_LOG", "error"), exit_code).await
    };

    let (english, _) = output("C", &[&bill], 1).await;
    let (chinese, _) = output("zh_CN.UTF-8", &[&bill], 1).await;
    assert!(
        chinese.contains("已付款，但订单已取消：1 笔付款，32.00 CNY"),
        "{chinese}"
    );
    assert!(chinese.ends_with("结果：发现 1 处差异。\n"), "{chinese}");
    assert_eq!(chinese.lines().count(), english.lines().count());
    assert_eq!(output("C", &[&bill, "--language", "zh-CN"], 1).await.0, chinese);
    assert_eq!(output("zh_CN.UTF-8", &[&bill, "--language", "en"], 1).await.0, english);

    for format in ["--json", "--csv"] {
        let expected = output("C", &[&bill, format], 1).await;
        assert_eq!(output("zh_CN.UTF-8", &[&bill, format], 1).await, expected);
        assert_eq!(output("C", &[&bill, format, "--language", "zh"], 1).await.0, expected.0);
    }

    let other_file = repository("Cargo.toml").display().to_string();
    let (_, errors) = output("zh_CN.UTF-8", &[&other_file], 2).await;
    assert!(errors.contains("请重新下载"), "{errors}");
    shop.finish().await;
}

#[tokio::test]
async fn a_paid_order_of_a_day_without_rows_never_agrees() {
    let shop = open(datetime!(2026-11-02 9:00 +8), &[(1005, "PAID", 16)]).await;
    let bill = read(BILL);
    let lines: Vec<_> = bill.lines().collect();
    let day = |day: &str| lines[1].replace("11-01", day).replace("1001", day);
    let file = |rows: &[String]| {
        let (count, sum) = (rows.len(), rows.len() * 16);
        format!(
            "{}\n{}\n总交易单数,订单总金额\n`{count},`{sum}",
            lines[0],
            rows.join("\n")
        )
    };

    let folder = tempdir().unwrap();
    for (name, rows) in [
        ("all", vec![day("11-01"), day("11-03")]),
        ("2026-11-01", vec![day("11-01")]),
        ("2026-11-02", vec![]),
        ("2026-11-03", vec![day("11-03")]),
        ("downloaded-2026-11-04", vec![day("11-03")]),
        ("empty", vec![]),
    ] {
        std::fs::write(folder.path().join(name), file(&rows)).unwrap();
    }

    for (files, exit_code, finding) in [
        ("all", 1, "TEA-1005 payment_missing statement"),
        (
            "2026-11-01 2026-11-02 2026-11-03",
            1,
            "TEA-1005 payment_missing statement",
        ),
        (
            "2026-11-01 2026-11-02 downloaded-2026-11-04",
            0,
            "TEA-1005 payment_missing not_verified",
        ),
        (
            "2026-11-01 empty 2026-11-03",
            0,
            "paid orders of the days between the statements: 1",
        ),
        (
            "2026-11-01 2026-11-03",
            0,
            "paid orders of the days between the statements: 1",
        ),
    ] {
        let mut command = reconcile(&shop, &Vec::from_iter(files.split(' ')));
        let report = run_json(command.current_dir(&folder), exit_code).await;
        let found = format!("{:?} {}", items(&report), report["gaps"]);

        assert!(found.contains(finding), "{files}: {found}");
    }
    shop.finish().await;
}

#[tokio::test]
async fn unusable_inputs_give_no_report() {
    let (shop, bill) = sample().await;
    let assert_rejected = async |arguments: &[&str], exit_code, message: &str| {
        let (report, errors) = run(&mut reconcile(&shop, arguments), exit_code).await;
        assert!(report.is_empty() && errors.contains(message), "{report}{errors}");
    };

    let text = read(BILL);
    let file = NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    for damaged in [
        text.split_once(",`NATIVE").unwrap().0,
        &text.replace("160.00", "161.00"),
    ] {
        std::fs::write(path, damaged).unwrap();
        assert_rejected(&[&bill, path], 2, &format!("error: {path}: ")).await;
    }

    assert_rejected(&["--since", "1d"], 2, "needs the credentials").await;

    shop.execute(&format!("alter role {} nologin", shop.user())).await;
    assert_rejected(&[&bill], 3, "not permitted to log in").await;

    shop.edit_file(TRADES, "");
    assert_rejected(&[&bill], 2, "has no `trades`").await;
    shop.finish().await;
}

#[tokio::test]
async fn a_deployment_is_checked_but_not_registered() {
    let (shop, bill) = sample().await;
    let command = || shop.command(&["reconcile", &bill]);

    assert_eq!(run_json(&mut command(), 1).await["uses_records"], true);
    let registered = "select (select count(*) from order_book) + (select count(*) from registered_services)";
    assert_eq!(shop.world.query_i64(registered).await, 0);

    shop.world
        .execute("insert into order_book (is_elsewhere, place) values (true, 'other.orders')")
        .await;
    let (_, errors) = run(&mut command(), 2).await;
    assert!(errors.contains("other.orders"), "{errors}");

    shop.world
        .execute("drop schema public cascade; create schema public")
        .await;
    let (_, errors) = run(&mut command(), 4).await;
    assert!(errors.contains("unset OVERDUE_DATABASE_URL"), "{errors}");
    shop.finish().await;
}
