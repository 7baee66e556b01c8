//! The commands of the guides work as printed. `tests/postgres_shops` has the guide to reconciling, and `tests/deploy`
//! the installation.

use tests::manual::code_blocks;
use tests::{follow_guide, read};

/// Events of a dry run: Overdue has decided about the order, and has then seen the shop close it.
const DRY_RUN_EVENTS: [&str; 2] = [
    "overdue watch | grep '^  1 order, p50'",
    "overdue watch > report && grep 'your own job closed 1 of them' report",
];

fn guide(name: &str) -> String {
    read(&format!("docs/guides/{name}.md"))
}

/// Returns a command that succeeds once the order has this status.
fn has_status(order: &str, status: &str) -> String {
    format!("overdue order show {order} | grep '^status *{status}'")
}

/// Returns a command that succeeds once a message, and not the sweep, has closed the order.
fn is_closed_by_worker(order: &str) -> String {
    format!("overdue order show {order} | grep 'closed.*by worker'")
}

/// Returns the two parts of the guide to publishing, each of which has a terminal of its own.
fn publishing_parts() -> [String; 2] {
    let text = guide("publish");
    let (first, second) = text.split_once("\n## 2. ").unwrap();
    [first, second].map(str::to_owned)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_published_order_closes_in_overdues_tables() {
    let [part, _] = publishing_parts();
    assert!(read("README.md").contains(&code_blocks(&part, "sh")[0]));

    follow_guide(&part, &[&is_closed_by_worker("A-1")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_published_order_closes_in_the_readers_tables() {
    let [_, part] = publishing_parts();

    follow_guide(&part, &[&is_closed_by_worker("1")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_is_connected_with_sql() {
    let comparison_waits = "grep 'waiting for the shop' output";
    let [is_decided, is_seen] = DRY_RUN_EVENTS;

    let events = [comparison_waits, is_decided, is_seen, &has_status("3", "closed")];
    follow_guide(&guide("connect-with-sql"), &events).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_is_connected_with_a_hook() {
    follow_guide(&guide("connect-with-a-hook"), &DRY_RUN_EVENTS).await;
}

/// The guide to gateways tells the reader to give `[payment]` the same hook.
#[tokio::test(flavor = "multi_thread")]
async fn the_samples_hook_also_records_payments() {
    let text = guide("connect-with-a-hook");
    let (until_the_test, _) = text.split_once("\n## 5. ").unwrap();
    let keys = r#"amount_minor = "total * 100"
currency = "CNY"
trades = "select id as order_id, 'wechat' as gateway, 'TEA-00' || id as trade_no from orders where id in (:orders)"
unqueried_gateways = ["wechat"]

[payment]
hook = "http://127.0.0.1:8000/"

[close]"#;

    let with_payments = until_the_test
        .replace("; call pay_order(3)", "")
        .replace("[close]", keys)
        .replace("The hook passed", "order 3 now meets `paid`\nThe hook passed");
    follow_guide(&with_payments, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_recovers_a_payment_and_closes_a_trade() {
    let both_have_ended = format!("{} && {}", has_status("3", "paid"), has_status("4", "closed"));

    follow_guide(&guide("gateway"), &[&both_have_ended]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sharded_orders_close_unless_their_ids_collide() {
    let both_are_closed = format!("{} && {}", has_status("1", "closed"), has_status("2", "closed"));
    let is_parked = "overdue attention | grep unreadable_order";

    follow_guide(&guide("sharded-tables"), &[&both_are_closed, is_parked]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_pays_one_order_and_lets_another_expire() {
    follow_guide(&guide("new-service"), &[&is_closed_by_worker("A-2")]).await;
}

#[test]
fn the_guides_show_the_tested_code() {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");

    for (name, language, file) in [
        ("publish", "python", "examples/python/publish.py"),
        ("publish", "java", "examples/shops/spring/TimeoutPublisher.java"),
        ("connect-with-a-hook", "python", "examples/shops/sample_hook.py"),
    ] {
        let shown = code_blocks(&guide(name), language).remove(0);
        assert!(words(&read(file)).contains(&words(&shown)), "{file}");
    }
}
