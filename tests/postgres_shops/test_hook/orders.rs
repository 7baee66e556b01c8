//! The choice of tests, and the validation before the first call.

use tests::HOOK_KEY;

use super::fixture::{HookedShop, SQL_CLOSE, correct};

#[tokio::test]
async fn no_order_is_sent_unless_all_can_be_used() {
    let copy = HookedShop::open(correct).await;
    copy.shop.append_to_file("only = 'id <> 3'");
    let more = r#"insert into "Order" (id, "orderStatus", details) values (6, 'CART', '{}'), (7, 'PAID', '{}'),
        (8, 'UNPAID', '{"trade": ""}')"#;
    copy.shop.execute(more).await;

    copy.expect("", 2, &["<ORDER>"]).await;
    for (orders, problem) in [
        ("1 99", "there is no order 99"),
        ("1 2 1", "order 1 is named twice"),
        ("1 6", "order 6 must meet exactly one of"),
        ("1 4 7", "order 7 is not needed"),
        ("1 2 8", "order 8 has no trade"),
        ("1 2 3", "order 3 is excluded"),
    ] {
        copy.expect(orders, 5, &[problem, "No order was sent"]).await;
    }

    let share = r#"update "Order" set details = '{"trade": "T"}' where id in (2, 3)"#;
    copy.shop.execute(share).await;
    copy.expect("2", 5, &["order 2 shares a trade with order 3"]).await;

    assert_eq!(copy.calls(), 0);
    copy.finish().await;
}

#[tokio::test]
async fn no_order_is_sent_after_a_failed_ping_or_with_an_unreadable_table() {
    let copy = HookedShop::open(correct).await;

    let other_key = format!("whsec_{}", "abcd".repeat(8));
    copy.expect(&format!("1 2 4 --shop-hook-key {other_key}"), 1, &["No order was sent"])
        .await;

    copy.shop.execute("create table points (id int)").await;
    copy.expect("1 2 4", 5, &["grant select"]).await;

    assert_eq!(copy.calls(), 0);
    copy.finish().await;
}

#[tokio::test]
async fn a_close_hook_alone_is_tested() {
    let copy = HookedShop::open(correct).await;
    copy.replace_section("payment", "");

    copy.expect("1 2 4", 0, &[]).await;
    copy.expect(
        "3",
        5,
        &["two closes at once: no order", "close of a paid order: no order"],
    )
    .await;

    assert!(copy.hook.requests("pay").is_empty());
    copy.finish().await;
}

#[tokio::test]
async fn a_payment_hook_alone_is_tested_and_a_file_without_hooks_is_rejected() {
    let copy = HookedShop::open(correct).await;
    copy.replace_section("close", SQL_CLOSE);

    copy.expect("1 5", 0, &["order 1 now meets `paid`"]).await;
    assert!(copy.hook.requests("close").is_empty());

    copy.replace_section("payment", "");
    copy.expect("2", 2, &["no `hook`"]).await;
    copy.finish().await;
}

#[tokio::test]
async fn the_key_of_the_installed_deployment_is_not_used() {
    let copy = HookedShop::open(correct).await;
    let file = copy.shop.file_path();
    copy.shop.edit_file("postgres://localhost/shop", &copy.shop.url);

    let folder = tempfile::tempdir().unwrap();
    let settings = format!("OVERDUE_SHOP_FILE={file}\nOVERDUE_SHOP_HOOK_KEY={HOOK_KEY}\n");
    std::fs::write(folder.path().join("overdue.env"), settings).unwrap();

    let mut command = copy.shop.command(&["shop", "test-hook", file, "1"]);
    command.env_clear().env("OVERDUE_SETTINGS_DIR", folder.path());
    let output = command.output().await.unwrap();

    assert!(
        String::from_utf8_lossy(&output.stderr).contains("needs OVERDUE_SHOP_HOOK_KEY"),
        "{output:?}"
    );
    assert_eq!(copy.calls(), 0);
    copy.finish().await;
}
