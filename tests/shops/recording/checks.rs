//! `overdue shop check` tries `[payment]` with an order that the section can handle.

use connector::Report;
use tests::World;

use crate::shop::Shop;
use crate::support::orders::id;
use crate::support::process::assert_contains_all;

#[tokio::test(flavor = "multi_thread")]
async fn the_included_sections_pass_with_the_printed_grants() {
    let world = World::without_broker().await;

    for (name, grant) in [
        ("mall", "select, update on `mall`.`pms_sku_stock`"),
        ("mall4j", "select, update on `mall4j`.`tz_order_settlement`"),
        ("litemall", "select on `litemall`.`litemall_groupon`"),
        ("yudao", "insert, select on `yudao`.`pay_notify_task`"),
    ] {
        let shop = Shop::open(&world, name).await;
        shop.enable_payments();
        // A user without any privilege cannot connect to the database.
        shop.execute("create table other (id int); create user clerk; grant select on other to clerk")
            .await;
        let url = shop.url().replace("root@", "clerk@");

        let report = shop.connector_at(&url).check(&[], &[]).await.unwrap();
        let advice = report.errors().flat_map(|error| error.advice.lines());
        let grants: String = advice.filter(|line| line.ends_with(';')).collect();
        assert_contains_all(&grants, &[grant]);

        shop.execute(&grants).await;
        let report = shop.connector_at(&url).check(&[], &[]).await.unwrap();
        assert!(!paid_on_trial(&report).is_empty(), "{report:?}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn excluded_orders_are_skipped_and_a_wrong_condition_is_reported() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "litemall").await;
    shop.enable_payments();
    shop.execute("insert into litemall_groupon (order_id) values (401), (403)")
        .await;
    let is_untried = |report: &Report| report.not_verified.iter().any(|gap| gap.problem.contains("`only`"));

    let report = shop.connector().check(&[], &[]).await.unwrap();
    assert_eq!(paid_on_trial(&report), ["402"]);
    assert!(!is_untried(&report), "{report:?}");

    let report = shop.connector().check(&[id("401")], &[]).await.unwrap();
    assert!(paid_on_trial(&report).is_empty() && is_untried(&report), "{report:?}");

    let file = shop.file_text();
    for (mistake, expected) in [
        ("kind = 0", "`only`: "),
        ("(select id from litemall_groupon) > 0", "`only` cannot be evaluated"),
    ] {
        shop.write_file(&file, &[("only = \"", &format!("only = \"{mistake}\" # "))]);

        let report = shop.connector().check(&[], &[]).await.unwrap();
        assert!(
            report.errors().any(|error| error.problem.contains(expected)),
            "{report:?}"
        );
    }
    world.close().await;
}

/// Returns the orders whose payment a check without errors has tried.
fn paid_on_trial(report: &Report) -> Vec<String> {
    assert!(!report.has_errors(), "{:?}", report.findings);

    let payments = report.trials.iter().filter(|trial| trial.is_payment);
    payments.flat_map(|trial| &trial.ids).map(ToString::to_string).collect()
}
