//! Findings of `overdue shop check`, `overdue doctor` and the dry run about statuses.

use tests::{World, eventually};

use super::stage::Stage;

#[tokio::test(flavor = "multi_thread")]
async fn the_check_shows_each_class_and_fails_only_for_mistakes_of_the_file() {
    let stage = Stage::open(World::without_broker().await).await;
    for (id, status) in (1..).zip(["UNPAID", "PAID", "CANCELLED", "CANCELLED", "COD"]) {
        stage.checkout(id, status).await;
    }
    for trade_no in ["pi_2", "pi_3", "pi_4", "pi_5"] {
        assert!(stage.ledger().pay(trade_no));
    }
    stage.ledger().refund_manually("pi_4");
    stage
        .execute(r#"insert into "Order" (id, "orderStatus", total) values (6, 'COD', 0)"#)
        .await;

    let (has_passed, text) = stage.cli(&["shop", "check", stage.file_path()]).await;
    assert!(has_passed && !text.contains("order 4:"), "{text}");
    for expected in [
        "UNPAID {} waiting 1 1 0 PAID {} paid 1 1 0 CANCELLED {} cancelled 2 2 0 COD {} unclassified 2 1 1",
        "order 3: is cancelled (orderStatus CANCELLED, details {}), but stripe has 19.99 CNY",
        "order 5: is unclassified",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }

    for (right, wrong, expected) in [
        (
            "'EXPIRED', 'CANCELLED'",
            "'X', 'CANCELLED'",
            "does not meet `cancelled` after its close",
        ),
        (
            "'CANCELLED')",
            "'CANCELLED', 'PAID')",
            "`paid` and `cancelled`: overlap: 1 of",
        ),
        ("= 'UNPAID'", "~ 'UNPAID|CANCELLED'", "`waiting`: look cancelled: 2 of"),
    ] {
        stage.edit_file(right, wrong);
        let (has_passed, text) = stage.cli(&["shop", "check", stage.file_path()]).await;
        assert!(!has_passed && text.contains(expected), "{expected}: {text}");
        stage.edit_file(wrong, right);
    }
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_status_and_late_trade_numbers_block_going_live() {
    let stage = Stage::open(World::new().await).await;
    assert!(stage.cli(&["watch", "start"]).await.0);
    let process = stage.run().await;
    stage.checkout(1, "PAID").await;
    stage
        .execute(
            r#"insert into "Order" (id, "orderStatus")
           select n, case when n <= 21 then 'EXPIRED' else 'to "pay"' end from generate_series(2, 33) n"#,
        )
        .await;
    stage
        .wait_for_row("(select from watched_orders where status = 'unclassified' offset 11) all_read")
        .await;

    let (_, report) = stage.cli(&["watch"]).await;
    assert!(
        report.contains("none of the last 12 is waiting or paid (orderStatus to"),
        "{report}"
    );
    assert!(report.contains("unqueried_gateways = "), "{report}");

    // A process counts at its start.
    process.stop().await;
    let process = stage.run().await;
    let url = format!("{}/metrics", process.http_base().await);
    let metric = r#"overdue_shop_orders_not_waiting{statuses="orderStatus to 'pay', details {}"} 12"#;
    eventually(metric, async || {
        tests::http::get(&url)
            .await
            .unwrap()
            .text()
            .await
            .unwrap()
            .contains(metric)
    })
    .await;

    stage.checkout(34, "UNPAID").await;
    let (_, report) = stage.cli(&["watch"]).await;
    assert!(!report.contains("none of the"), "{report}");

    process.stop().await;
    stage.finish().await;
}
