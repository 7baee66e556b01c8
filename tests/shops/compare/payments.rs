//! `overdue shop compare --payment`. SQL simulates the shop's payment callback.

use connector::{Agreement, CompareSubject, Comparison, RowChange};
use shop_types::{MissedPayment, Trade};
use tests::World;

use super::command::run_compare;
use super::{commit, compare_subject, describe_changes, not_verified};
use crate::shop::Shop;
use crate::support::orders::id;
use crate::support::process::{assert_contains_all, output_of};

const TABLES: &str = "
    alter table orders add pay_id varchar(64), add paid_at datetime, add pay_type int;
    create table trades (order_id bigint, gateway varchar(9), trade_no varchar(32), primary key (order_id, gateway));
    insert into trades values (9, 'wechat', 'T20270000000009')";

const TRADES: &str = r#"trades = """select t.order_id, t.gateway, t.trade_no
    from trades own join trades t using (gateway, trade_no) where own.order_id in (:orders)"""
unqueried_gateways = ["wechat", "alipay"]
[close]"#;

const PAYMENT: &str = r#"[payment]
set = "status = 1, pay_id = :transaction_id, paid_at = :paid_at, pay_type = if(:gateway = 'wechat', 1, 2)"
[[payment.step]]
must_change = ["insert into ledger (order_id, note) values (:order_id, concat(:amount_minor, ' by ', :transaction_id))"]
"#;

/// The shop's callback for order 9, which matches `PAYMENT`.
const CALLBACK: &str = "
    update orders set status = 1, pay_id = '4200001234567890', paid_at = now(), pay_type = 1 where id = 9;
    insert into ledger (order_id, note) values (9, '100 by 4200001234567890')";

async fn open(world: &World) -> Shop {
    let shop = Shop::open_small(world).await;
    shop.execute(TABLES).await;
    set_payment(&shop, PAYMENT);
    shop
}

fn set_payment(shop: &Shop, section: &str) {
    shop.set_steps(section);
    shop.write_file(&shop.file_text().replace("[close]", TRADES), &[]);
}

async fn reset(shop: &Shop) {
    shop.execute("update orders set status = 0, pay_id = null, paid_at = null, pay_type = null; delete from ledger")
        .await;
}

/// Compares the payment of order 9, and checks that the prediction leaves nothing behind.
async fn compare(shop: &Shop, callback: &str) -> Comparison {
    reset(shop).await;
    let before = shop.tables().await;

    compare_subject(CompareSubject::Payment, &*shop.connector(), &[id("9")], async |_| {
        assert_eq!(shop.tables().await, before);
        commit(shop, callback).await;
    })
    .await
}

fn columns(rows: &[RowChange]) -> Vec<&str> {
    rows.iter()
        .flat_map(|row| &row.columns)
        .map(|change| change.column.as_str())
        .collect()
}

fn assert_result(comparison: &Comparison, result: Agreement, open_point: &str) {
    assert_eq!(comparison.result, result, "{comparison:#?}");
    assert_contains_all(&not_verified(comparison), &[open_point]);
}

#[tokio::test(flavor = "multi_thread")]
async fn values_of_the_gateway_count_neither_as_equal_nor_as_different() {
    let world = World::without_broker().await;
    let shop = open(&world).await;

    let (code, text) = run_compare(&world, &shop, &["--payment", "9"], CALLBACK).await;
    assert_eq!(code, Some(0), "{text}");
    assert_contains_all(
        &text,
        &[
            "orders.pay_id: the file writes the transaction ID",
            "as the shop does, apart from",
        ],
    );

    // A repeated notification has an earlier time, and the ID may be transformed.
    set_payment(&shop, &PAYMENT.replace("= :transaction_id", "= hex(:transaction_id)"));
    let comparison = compare(&shop, &CALLBACK.replace("now()", "now() - interval 10 minute")).await;
    assert_result(&comparison, Agreement::Same, "orders.paid_at");
    assert_eq!(columns(&comparison.diff.uncompared), ["note", "pay_id", "paid_at"]);
    assert_eq!(columns(&comparison.diff.both), ["id", "order_id", "status", "pay_type"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_of_the_gateway_do_not_hide_mistakes() {
    let world = World::without_broker().await;
    let shop = open(&world).await;

    let callback = CALLBACK
        .replace("'4200001234567890'", "'T20270000000009'")
        .replace("now()", "now() - interval 1 hour")
        .replace("pay_type = 1", "pay_type = 2")
        .replace("100 by", "1.00 by");
    let comparison = compare(&shop, &format!("{callback}; update skus set sold = 2 where id = 1")).await;
    assert_eq!(comparison.result, Agreement::Different);
    assert_eq!(
        columns(&comparison.diff.only_shop),
        ["note", "pay_id", "paid_at", "pay_type", "sold"]
    );

    let comparison = compare(&shop, &CALLBACK.replace("'4200001234567890'", "null")).await;
    assert_eq!(
        describe_changes(&comparison.diff.only_file),
        ["orders.pay_id null -> :transaction_id"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_is_verified_only_if_the_order_has_one_trade() {
    let world = World::without_broker().await;
    let shop = open(&world).await;

    let second_attempt = format!("insert into trades values (9, 'alipay', 'A9'); {CALLBACK}");
    assert_result(
        &compare(&shop, &second_attempt).await,
        Agreement::NotVerified,
        "got another trade",
    );

    let assumption = "orders.pay_type: agrees only if the paid trade was T20270000000009 at wechat";
    assert_result(&compare(&shop, CALLBACK).await, Agreement::Same, assumption);

    shop.execute("delete from trades").await;
    assert_result(
        &compare(&shop, CALLBACK).await,
        Agreement::NotVerified,
        "order 9 has no trade",
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joint_payment_includes_all_of_its_orders_unless_one_is_excluded() {
    let world = World::without_broker().await;
    let shop = open(&world).await;
    shop.execute("insert into trades values (10, 'wechat', 'T20270000000009')")
        .await;
    let first = CALLBACK.replace("100 by", "200 by");
    let both = format!("{first}; {}", first.replace("id = 9", "id = 10").replace("(9,", "(10,"));

    let comparison = compare(&shop, &both).await;
    assert_eq!(comparison.result, Agreement::Same, "{comparison:#?}");
    assert_eq!(comparison.orders.len(), 2);
    assert_eq!(compare(&shop, &first).await.result, Agreement::Different);

    set_payment(&shop, &PAYMENT.replace("[payment]", "[payment]\nonly = 'id <> 10'"));
    assert_result(
        &compare(&shop, &both).await,
        Agreement::NotVerified,
        "`only` excludes order 10",
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_without_sql_for_payments_shows_the_changes_of_the_shop() {
    let world = World::without_broker().await;
    let shop = open(&world).await;

    for (section, reason) in [
        ("", "will need attention"),
        ("[payment]\nurl = 'http://127.0.0.1:1'", "was not called"),
    ] {
        set_payment(&shop, section);

        let check = output_of(shop.command(&world, &["shop", "check", &shop.file_path()])).await;
        assert_contains_all(&check, &["No test failed"]);
        assert_eq!(check.contains("will need attention"), section.is_empty(), "{check}");

        let comparison = compare(&shop, CALLBACK).await;
        assert_result(&comparison, Agreement::NotVerified, reason);
        assert!(columns(&comparison.diff.only_shop).contains(&"pay_id"));
        assert_eq!(comparison.diff.hints.is_empty(), !section.is_empty());
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancellation_or_a_recording_by_overdue_proves_nothing() {
    let world = World::without_broker().await;
    let shop = open(&world).await;

    let comparison = compare(&shop, "update orders set status = 2 where id = 9").await;
    assert_result(&comparison, Agreement::NotVerified, "cancelled instead of paid");

    reset(&shop).await;
    let payment = MissedPayment {
        id: id("9"),
        trade: Trade {
            gateway: "wechat".into(),
            trade_no: "T20270000000009".into(),
        },
        transaction_id: "4200001234567890".into(),
        paid_at: None,
        amount_minor: 100,
    };
    let comparison = compare_subject(CompareSubject::Payment, &*shop.connector(), &[id("9")], async |_| {
        shop.connector().record_payment(&payment).await.unwrap();
    })
    .await;

    assert_result(&comparison, Agreement::NotVerified, "a running Overdue ran [payment]");
    world.close().await;
}
