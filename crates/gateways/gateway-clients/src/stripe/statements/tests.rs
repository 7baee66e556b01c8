//! Stripe's statement against a gateway in memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gateway_statements::{Row, RowKind, Summary};
use http::Response;
use serde_json::{Value, json};

use crate::fakes::{FakeGateway, FakePacer, read_statement, yesterday};
use crate::stripe::tests::{client, error_response, response};

/// Returns a gateway that passes each request's path after `/v1/` and its query to `respond`. By default, lists are
/// empty and the key is a restricted one of the right account.
fn gateway(respond: impl Fn(&str, &str) -> Option<Response<Vec<u8>>> + Send + Sync + 'static) -> Arc<FakeGateway> {
    FakeGateway::new(move |request| {
        assert_eq!(request.method(), "GET");
        let path = request.uri().path().trim_start_matches("/v1/");

        respond(path, request.uri().query().unwrap_or_default()).unwrap_or_else(|| match path {
            "account" => forbidden("acct_1"),
            _ => page(&[], false),
        })
    })
}

fn forbidden(account: &str) -> Response<Vec<u8>> {
    error_response(403, "permission", &format!("no permission on account '{account}'"))
}

fn page(objects: &[Value], has_more: bool) -> Response<Vec<u8>> {
    response(200, &json!({ "data": objects, "has_more": has_more }))
}

fn changed(mut object: Value, changes: Value) -> Value {
    for (name, value) in changes.as_object().unwrap() {
        object[name] = value.clone();
    }
    object
}

fn charge(number: u32) -> Value {
    let created = yesterday().since.unix_timestamp();
    json!({
        "id": format!("ch_{number}"), "status": "succeeded", "captured": true, "created": created,
        "amount": 2000, "amount_captured": 1500, "amount_refunded": 0, "currency": "usd",
        "payment_intent": { "id": format!("pi_{number}"), "status": "succeeded", "created": created },
    })
}

fn payment(other_numbers: &[&str], order_hints: &[&str], refunded_minor: i64) -> RowKind {
    RowKind::Payment {
        other_numbers: other_numbers.iter().map(ToString::to_string).collect(),
        order_hints: order_hints.iter().map(ToString::to_string).collect(),
        refunded_minor: Some(refunded_minor),
    }
}

/// Reads the statement, and checks that each request has waited for the rate limit.
async fn read(gateway: &Arc<FakeGateway>) -> Result<(Summary, Vec<Row>), &'static str> {
    let pacer = FakePacer::default();
    let result = read_statement(&client(gateway), &pacer).await;

    assert_eq!(*pacer.waits.lock(), gateway.paths.lock().len());
    result
}

async fn read_one(list: &'static str, object: Value) -> (Summary, Option<Row>) {
    let page = page(&[object], false);
    let (summary, mut rows) = read(&gateway(move |path, _| (path == list).then(|| page.clone())))
        .await
        .unwrap();

    (summary, rows.pop())
}

#[tokio::test]
async fn only_captured_money_has_a_row() {
    let cancelled = json!({ "id": "pi_1", "status": "canceled", "created": 1 });

    for (changes, amount, pending, has_doubt) in [
        (json!({}), Some(1500), 0, false),
        (json!({ "status": "failed" }), None, 0, false),
        (json!({ "status": "pending" }), None, 1, false),
        (json!({ "captured": false, "amount_captured": null }), None, 1, false),
        (json!({ "captured": false, "amount_refunded": 2000 }), None, 0, false),
        (
            json!({ "captured": false, "payment_intent": cancelled }),
            None,
            0,
            false,
        ),
        (json!({ "status": "new" }), None, 0, true),
        (json!({ "currency": "ugx" }), None, 0, true),
    ] {
        let (summary, row) = read_one("charges", changed(charge(1), changes.clone())).await;

        assert_eq!(row.map(|row| row.amount.minor), amount, "{changes}");
        assert_eq!(summary.pending_payments, pending, "{changes}");
        assert_eq!(summary.doubt.is_some(), has_doubt, "{changes}");
    }
}

#[tokio::test]
async fn a_charge_without_an_intent_has_its_own_id_and_iso_units() {
    let changes = json!({ "payment_intent": null, "currency": "isk", "amount_refunded": 500 });

    let row = read_one("charges", changed(charge(1), changes)).await.1.unwrap();

    assert_eq!((row.trade_no.as_str(), row.amount.minor), ("ch_1", 15));
    assert_eq!(row.kind, payment(&[], &[], 5));
}

#[tokio::test]
async fn only_order_numbers_become_hints() {
    let mut charge = charge(1);
    charge["payment_intent"]["metadata"] = json!({ "orderCode": "B2", "order_id": "A-1" });
    charge["metadata"] = json!({
        "shop_order_id": "A-1", "Order #": "C3", "order_key": "wc_order_1", "order_phone": "5550100", "user_id": "7",
        "order_ref": "jenny1@shop.example", "order_no": "Jenny", "order": "cus_1", "order_num": "1".repeat(65),
    });

    let row = read_one("charges", charge).await.1.unwrap();

    assert_eq!(row.kind, payment(&["ch_1"], &["A-1", "B2", "C3"], 0));
}

#[tokio::test]
async fn sessions_are_listed_once_and_looked_up_only_for_older_intents() {
    let gateway = gateway(|path, query| {
        let mut voucher = charge(2);
        voucher["payment_intent"]["created"] = json!(1);
        let recent = json!({ "id": "cs_1", "payment_intent": "pi_1", "client_reference_id": "A-1" });
        let old = json!({ "id": "cs_2", "payment_intent": "pi_2", "client_reference_id": "jenny1@shop.example" });
        let day_before = format!("gte%5D={}", yesterday().since.unix_timestamp() - 86_400);

        match path {
            "charges" => Some(page(&[charge(1), voucher, charge(3)], false)),
            "checkout/sessions" if query.contains(&day_before) => Some(page(&[recent], false)),
            "checkout/sessions" if query.contains("payment_intent=pi_2") => Some(page(&[old], false)),
            _ => None,
        }
    });

    let (_, rows) = read(&gateway).await.unwrap();

    assert_eq!(rows[0].kind, payment(&["ch_1", "cs_1"], &["A-1"], 0));
    assert_eq!(rows[1].kind, payment(&["ch_2", "cs_2"], &[], 0));
    assert_eq!(rows[2].kind, payment(&["ch_3"], &[], 0));
    assert_eq!(
        gateway
            .paths
            .lock()
            .iter()
            .filter(|path| path.ends_with("sessions"))
            .count(),
        2
    );
}

#[tokio::test]
async fn a_refund_has_a_row_if_money_goes_back() {
    let refund = json!({
        "id": "re_1", "status": "pending", "amount": 5, "currency": "usd", "created": 1, "payment_intent": "pi_1",
        "charge": { "id": "ch_1", "captured": true },
    });

    for (changes, numbers) in [
        (
            json!({ "metadata": { "overdue_refund_no": "R1" } }),
            Some(["pi_1", "R1"]),
        ),
        (json!({ "payment_intent": null }), Some(["ch_1", "re_1"])),
        (json!({ "status": "failed" }), None),
        (json!({ "status": "canceled" }), None),
        (json!({ "charge": { "id": "ch_1", "captured": false } }), None),
    ] {
        let (_, row) = read_one("refunds", changed(refund.clone(), changes.clone())).await;

        let expected = numbers
            .map(|numbers| numbers.map(str::to_owned))
            .map(|[id, refund_no]| (id, RowKind::Refund { refund_no }));
        assert_eq!(row.map(|row| (row.transaction_id, row.kind)), expected, "{changes}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rate_limited_page_is_repeated_alone() {
    let is_limited = AtomicBool::new(true);
    let gateway = gateway(move |path, query| match path {
        "charges" if !query.contains("starting_after=ch_2") => Some(page(&[charge(1), charge(2)], true)),
        "charges" if is_limited.swap(false, Ordering::Relaxed) => Some(error_response(429, "rate_limit", "")),
        "charges" => Some(page(&[charge(3)], false)),
        _ => None,
    });

    let (_, rows) = read(&gateway).await.unwrap();

    assert_eq!(
        Vec::from_iter(rows.iter().map(|row| &row.trade_no)),
        ["pi_1", "pi_2", "pi_3"]
    );
}

#[tokio::test]
async fn a_list_that_does_not_advance_is_invalid() {
    for objects in [vec![], vec![charge(1)]] {
        let gateway = gateway(move |path, _| (path == "charges").then(|| page(&objects, true)));

        assert_eq!(read(&gateway).await, Err("invalid"));
    }
}

#[tokio::test]
async fn a_page_with_the_most_metadata_that_stripe_allows_is_read() {
    // Both charge and intent have 50 keys of 40 characters with values of 500, and 5 kB of other fields.
    let padding = "x".repeat(2 * (50 * 560 + 5_000));
    let charges = Vec::from_iter((0..100).map(|number| changed(charge(number), json!({ "padding": padding }))));
    let gateway = gateway(move |path, _| (path == "charges").then(|| page(&charges, false)));

    assert_eq!(read(&gateway).await.unwrap().1.len(), 100);
}

#[tokio::test]
async fn a_wrong_account_or_a_missing_permission_is_reported() {
    for (rejected, has_doubt) in [
        ("account", Err("unauthenticated")),
        ("charges", Err("unauthenticated")),
        ("refunds", Err("unauthenticated")),
        ("checkout/sessions", Ok(true)),
    ] {
        let gateway = gateway(move |path, _| match path {
            _ if path == rejected => Some(forbidden("acct_2")),
            "charges" => Some(page(&[charge(1)], false)),
            _ => None,
        });

        let result = read(&gateway).await;
        assert_eq!(
            result.map(|(summary, _)| summary.doubt.is_some()),
            has_doubt,
            "{rejected}"
        );
    }
}
