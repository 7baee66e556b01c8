//! Checks of orders that the search has not copied. `promises/order_checks.rs` covers the other locations.

use gateway_sim::State;
use tests::World;
use time::{Duration, OffsetDateTime};

use super::stage::Stage;

/// Runs a check that may query the gateway, and asserts that its output has these parts.
async fn assert_check(stage: &Stage, id: &str, parts: [&str; 2]) {
    stage.world.execute("update order_checks set queried_at = null").await;

    let (is_success, output) = stage.cli(&["order", "check", id]).await;
    assert!(is_success && parts.iter().all(|part| output.contains(part)), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_settles_new_orders_and_only_reports_old_ones() {
    let stage = Stage::open(World::without_broker().await).await;
    stage.append_to_file("[payment]\nset = '''\"orderStatus\" = 'PAID' '''");
    stage.edit_file("currency =", "backdated = true\ncurrency =");
    stage.checkout(1, "UNPAID").await;
    stage
        .execute(r#"update "Order" set "placedAt" = now() - interval '2 hours'"#)
        .await;

    // The sweep would close a copy of the old order, whether it is made before or after the first search.
    let api = stage.run_roles("api");
    let base = api.http_base().await;
    assert_check(&stage, "1", ["status pending", "close-old"]).await;

    let sweep = stage.run_roles("sweep");
    stage
        .wait_for_row("order_book where old_orders = 1 and seen_until is not null")
        .await;
    sweep.stop().await;
    stage.ledger().pay("pi_1");
    assert_check(&stage, "1", ["payment paid", "close-old"]).await;

    for id in ["2", "01", "1x"] {
        let request = tests::http::client().post(format!("{base}/orders/{id}/check"));
        assert_eq!(request.send().await.unwrap().status(), 404, "{id}");
    }
    for table in ["orders", "outbox", "received_payments"] {
        assert_eq!(stage.count(table).await, 0, "{table}");
    }

    // The search creates no timeout for an order that has a copy, so the check must.
    stage.checkout(2, "UNPAID").await;
    assert_check(&stage, "2", ["status pending", "payment unpaid"]).await;
    assert_eq!(stage.count("outbox, orders where due_at = payment_deadline").await, 1);

    stage
        .execute(r#"update "Order" set minutes = 0.0001 where id = 2"#)
        .await;
    assert_check(&stage, "2", ["status closed", "payment unpaid"]).await;
    assert_eq!(stage.trade_state(2), State::Closed);

    stage.checkout(3, "UNPAID").await;
    stage.ledger().pay("pi_3");
    stage
        .ledger()
        .set_paid_at("pi_3", Some(OffsetDateTime::now_utc() - Duration::seconds(31)));
    assert_check(&stage, "3", ["status paid", "payment paid"]).await;

    api.stop().await;
    stage.finish().await;
}
