//! The row that a payment leaves.

use super::fixture::{Call, HookedShop, SQL_CLOSE};

const WAITING: &str = r#""orderStatus" = 'UNPAID'"#;
const STORE_RECEIPT: &str = r#""orderStatus" = 'PAID', details = :receipt"#;

/// Opens a shop with only a payment hook, which makes these assignments if the order meets the condition.
async fn open(set: &'static str, condition: &'static str) -> HookedShop {
    let copy = HookedShop::open(move |mut call: Call| async move {
        let set = set.replace(":receipt", &format!("'{}'", call.receipt));
        let update = format!(r#"update "Order" set {set} where id = :id and {condition}"#);
        call.execute(&update).await;
        call.settle_if(false).await
    })
    .await;

    copy.replace_section("close", SQL_CLOSE);
    copy
}

#[tokio::test]
async fn a_hook_fails_if_it_overwrites_the_payment_of_a_paid_order() {
    let copy = open(STORE_RECEIPT, r#""orderStatus" <> 'EXPIRED'"#).await;

    copy.expect("1 5", 1, &["repeated payment: Order changed"]).await;
    copy.finish().await;
}

#[tokio::test]
async fn paid_with_must_name_the_transaction_or_the_trade() {
    let copy = open(STORE_RECEIPT, WAITING).await;
    let file = std::fs::read_to_string(copy.shop.file_path()).unwrap();

    for (field, code, expected) in [
        ("transaction_id", 0, "names the payment"),
        ("trade_no", 0, "names the payment"),
        ("gateway", 1, "`paid_with` is `wechat`"),
        ("amount_minor", 5, "`1999`, which only the gateway could match"),
        ("absent", 5, "`paid_with` is empty"),
    ] {
        let keys = format!("paid_with = \"details ->> '{field}'\"\n[close]");
        copy.shop.write_file(&file.replace("[close]", &keys));
        let reopen = format!(r#"update "Order" set {WAITING} where id = 1"#);
        copy.shop.execute(&reopen).await;

        copy.expect("1 5", code, &[expected]).await;
    }
    copy.finish().await;
}

#[tokio::test]
async fn a_status_of_both_paid_and_cancelled_orders_must_be_named_in_paid() {
    let copy = open(r#""orderStatus" = 'EXPIRED', "paidAt" = now()"#, WAITING).await;
    let file = std::fs::read_to_string(copy.shop.file_path()).unwrap();
    let paid = file.lines().find(|line| line.starts_with("paid =")).unwrap();
    copy.shop.edit_file(paid, r#"paid = '''"paidAt" is not null'''"#);
    copy.shop
        .edit_file("cancelled = '''", r#"cancelled = '''"paidAt" is null and "#);

    // The second run finds the order in that state before any call.
    let expected = ["also has the status that `cancelled` names", "name it in `paid`"];
    copy.expect("1 5", 1, &expected).await;
    copy.expect("1 5", 5, &expected).await;

    let named = r#"is not null and "orderStatus" in ('PAID', 'EXPIRED')"#;
    copy.shop.edit_file("is not null", named);
    copy.expect("2 5", 0, &[]).await;
    copy.finish().await;
}
