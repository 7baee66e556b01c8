//! Bank debits and vouchers take days to complete. Their orders stay pending until the result is known.

use std::time::Duration;

use database::Purpose;
use gateway_sim::stripe_charge_id;
use serde_json::json;
use store::orders::PageRequest;
use tests::{ShopService, WatchReport, fast_gateway_settings, gateways};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;
use worker::{PassiveClose, SharedStore};

use super::shop::StripeShop;
use crate::remote_orders::with_service;

#[tokio::test(flavor = "multi_thread")]
async fn orders_wait_for_the_result_of_their_payments() {
    let shop = StripeShop::open().await;
    let debit = shop.checkout("cs_debit").await;
    let voucher = shop.checkout("pi_voucher").await;
    assert!(shop.ledger().start_debit("cs_debit"));
    assert!(shop.ledger().issue_voucher("pi_voucher"));
    shop.let_a_week_pass().await;

    let process = shop.start();
    shop.wait_for_rows(2, "payments where under_way_at is not null").await;
    assert!(shop.ledger().pay("cs_debit"));
    assert!(shop.ledger().decline("pi_voucher"));
    shop.sweep_until(0, "orders where status = 'pending'").await;

    assert_eq!(shop.world.status(&debit).await, "paid");
    assert_eq!(shop.world.status(&voucher).await, "closed");
    assert!(!process.log_text().contains("not clear yet"));
    shop.finish(process).await;
}

/// Returns a shop whose only order has waited a week for the debit `pi_1`.
async fn waiting_for_debit() -> (StripeShop, order::OrderId) {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;

    // The event of a declined card arrives after the debit has started, and makes Overdue query the trade.
    shop.ledger().decline("pi_1");
    let event = shop.simulator.stripe_notification("pi_1");

    assert!(shop.ledger().start_debit("pi_1"));
    shop.let_a_week_pass().await;
    shop.deliver(event).await.unwrap();
    (shop, id)
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_the_sweep_nor_a_read_repeats_the_query_for_hours() {
    let (shop, id) = waiting_for_debit().await;
    let store = shop.world.store();

    let page = PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 10,
    };
    assert_eq!(store.overdue(&page).await.unwrap().unwrap().ids, []);
    assert_eq!(
        shop.count("payments where ask_at > now() + interval '5 hours'").await,
        1
    );

    let gateways = gateways(&shop.simulator, fast_gateway_settings());
    let reads = PassiveClose::new(&SharedStore::new(store), &gateways, CancellationToken::new());
    reads.settle_if_due(&id, None, Duration::from_mins(1)).await;
    assert_eq!(gateways.metrics().gateway_calls.get(), 0);
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_order_raises_an_alarm_only_if_its_last_report_is_old() {
    let (shop, _) = waiting_for_debit().await;
    let client = shop.world.client(1, Purpose::Settle);

    shop.world.execute("delete from outbox").await;
    shop.world.assert_audit_clean().await;
    assert_eq!(
        doctor::health::overdue_counts(&client, store::sql::REPORTING_GRACE)
            .await
            .unwrap()
            .at_gateway,
        0
    );

    shop.world
        .execute("update payments set under_way_at = now() - interval '1 day'")
        .await;
    assert_eq!(
        doctor::health::overdue_counts(&client, store::sql::REPORTING_GRACE)
            .await
            .unwrap()
            .at_gateway,
        1
    );
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_event_of_a_failed_debit_closes_the_order_immediately() {
    let (shop, id) = waiting_for_debit().await;
    shop.ledger().decline("pi_1");

    shop.notify("pi_1").await.unwrap();
    assert_eq!(shop.world.status(&id).await, "closed");
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_orders_wait_for_the_result_of_their_payments() {
    let shop = StripeShop::open().await;
    let service = ShopService::default();
    for id in ["unpaid", "debit"] {
        service.add_order(id, 3600);
        service.change(id, |order| {
            order.payment = json!({ "gateway": "stripe", "trade_no": format!("cs_{id}") })
        });
        shop.ledger().open(&format!("cs_{id}"), 1999, "CNY");
    }
    shop.ledger().start_debit("cs_debit");

    let server = service.listen().await;
    let process = shop.world.start_command(with_service(shop.command(), &server));
    process.wait_for_log("sweeping as the leader").await;
    for id in ["unpaid", "debit"] {
        service.change(id, |order| {
            order.payment_deadline = OffsetDateTime::now_utc() + Duration::from_secs(1)
        });
    }

    shop.wait_for_rows(1, "payments where under_way_at is not null").await;
    shop.ledger().pay("cs_debit");
    shop.sweep_until(2, "orders where status <> 'pending'").await;

    assert_eq!([service.status("unpaid"), service.status("debit")], ["closed", "paid"]);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_reports_no_problem_and_releases_nothing() {
    let shop = StripeShop::open().await;
    let debit = shop.checkout("pi_debit").await;
    let cancelled = shop.checkout("pi_hold").await;
    assert!(shop.ledger().start_debit("pi_debit"));
    assert!(shop.ledger().authorize("pi_hold"));
    shop.world.cancel(&cancelled).await.unwrap();
    shop.world.set_deadline(&debit, -1.0).await;

    let mut command = shop.command();
    command.arg("--watch");
    let process = shop.world.start_command(command);
    shop.wait_for_rows(2, "watched_orders where under_way_at is not null")
        .await;

    shop.ledger().pay("pi_debit");
    let charge = stripe_charge_id("pi_debit");
    let pay = format!("update orders set status = 'paid', paid_at = now(), transaction_id = '{charge}'");
    shop.world.execute(&format!("{pay} where id = '{debit}'")).await;
    shop.wait_for_rows(1, "watched_orders where transaction_id = 'pi_debit'")
        .await;

    let report = WatchReport::of(shop.world.command(&["watch"])).await;
    assert!(report.ids("would_park").is_empty());
    assert!(shop.ledger().pay("pi_hold"), "the authorization can still be captured");

    process.stop().await;
    shop.world.close().await;
}
