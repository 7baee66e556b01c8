//! Takes the screenshots of `docs/operations/console.md` and both READMEs. They replace the committed ones only if
//! `OVERDUE_WRITE_DEFINITIONS` is 1, as in `make test-console`.

use serde_json::{Value, json};
use tests::{World, eventually, repository};

use super::browser::{browse, start_with_sample_data};
use super::sample_shop::SampleShop;
use crate::console::stage::{OPERATOR, TestConsole};

/// Results of the last 30 days.
const PAST_RESULTS: &str = "
    insert into close_totals (minute, currency, orders, amount_minor)
    select now() - d * interval '1 day', 'CNY', 212 + d * d % 41, (212 + d * d % 41) * 1999
    from generate_series(0, 28) d;

    insert into recovery_totals
    select now() - d * interval '1 day', 'CNY', 1 + d % 3, (1 + d % 3) * 1999 from generate_series(0, 28, 2) d;

    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, cause,
                         state, created_at, succeeded_at)
    select 'refund-' || d, 100 + d, 'alipay', 'trade-' || d, 'paid-' || d, 1999, 'CNY', 'late', 'late',
           'succeeded', now() - d * interval '1 day', now() - d * interval '1 day'
    from generate_series(1, 28, 9) d";

#[tokio::test(flavor = "multi_thread")]
async fn screenshots_of_the_pages_for_support_are_generated() {
    let shop = SampleShop::open().await;
    shop.world.execute(PAST_RESULTS).await;
    shop.prepare_calls(1, 2, 3).await;
    // The fixture has aged the missed payment, which would put it before its order.
    shop.world
        .execute("update received_payments set received_at = paid_at")
        .await;

    let shots = json!({
        "overview": "/console",
        "overview.zh-CN": "/console",
        "attention": "/console/attention",
        "order": "/console/orders/2",
        "orders": "/console/orders",
    });
    capture(&shop.console, &shots).await;

    shop.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_screenshot_of_the_system_page_is_generated() {
    let world = World::new().await;
    let (console, _simulator) = start_with_sample_data(&world).await;
    let paid = "select coalesce(sum(paid), 0)::bigint from process_minutes";
    eventually("the orders are counted", async || world.query_i64(paid).await == 3).await;

    capture(&console, &json!({ "system": "/console/system" })).await;

    console.stop().await;
    world.close().await;
}

async fn capture(console: &TestConsole, shots: &Value) {
    let folder = tempfile::tempdir().unwrap();
    let variables = [
        ("CONSOLE_SHOTS", shots.to_string()),
        ("CONSOLE_PICTURES", folder.path().display().to_string()),
    ];
    browse(console, OPERATOR, &["pictures"], &variables).await;

    for name in shots.as_object().unwrap().keys() {
        let picture = std::fs::read(folder.path().join(format!("{name}.png"))).expect(name);
        assert!(picture.starts_with(b"\x89PNG"), "{name}");

        if tests::option("OVERDUE_WRITE_DEFINITIONS") == Some(1) {
            std::fs::write(repository(&format!("docs/operations/console/{name}.png")), picture).unwrap();
        }
    }
}
