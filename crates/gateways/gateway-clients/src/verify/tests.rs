//! The checks of a payment service, against services in memory that return prepared responses.

use serde_json::{Value, json};

use super::service::{CONCURRENT_CLOSES, CONCURRENT_REFUNDS};
use super::*;
use crate::fakes::{FakeGateway, service_response, service_settings};

type Response = (u16, Value);

/// Returns a service that returns these responses in their order, and then repeats the last one.
fn service(responses: Vec<Response>) -> Service {
    let environment = FakeGateway::service(responses).environment();
    Service::new(&service_settings(), &environment, "missing".to_owned())
}

fn close_response(outcome: &str) -> Response {
    (200, json!({ "outcome": outcome }))
}

fn conflict(code: &str) -> Response {
    (409, json!({ "code": code }))
}

fn paid() -> Response {
    (
        200,
        json!({ "trade_no": "1", "state": "paid", "transaction_id": "4200", "amount_minor": 1999, "currency": "CNY" }),
    )
}

fn paid_with(field: &str, value: Value) -> Response {
    let (status, mut trade) = paid();
    trade[field] = value;
    (status, trade)
}

#[tokio::test]
async fn close_checks_are_not_offered_if_closing_is_unsupported() {
    let checks = close_checks(&service(vec![close_response("unsupported")]), "1").await;

    assert!(!checks.is_empty());
    assert!(
        checks
            .iter()
            .all(|check| matches!(check.verdict, Verdict::NotOffered(_))),
        "{checks:?}"
    );
}

#[tokio::test]
async fn close_checks_are_skipped_if_the_trade_is_too_new() {
    let checks = close_checks(&service(vec![close_response("too_early")]), "1").await;

    assert!(!checks.is_empty());
    assert!(
        checks.iter().all(|check| matches!(check.verdict, Verdict::Skipped(_))),
        "{checks:?}"
    );
}

#[tokio::test]
async fn one_of_the_simultaneous_closes_must_be_accepted() {
    for (case, first, others, passes) in [
        (
            "others closed",
            close_response("accepted"),
            close_response("already_closed"),
            true,
        ),
        ("others in conflict", close_response("accepted"), conflict("busy"), true),
        (
            "none accepted",
            close_response("in_progress"),
            close_response("in_progress"),
            false,
        ),
    ] {
        let closed = (200, json!({ "trade_no": "1", "state": "closed" }));
        let responses = [vec![first], vec![others; CONCURRENT_CLOSES - 1], vec![closed]].concat();

        let checks = close_checks(&service(responses), "1").await;

        assert_eq!(checks[0].verdict == Verdict::Passed, passes, "{case}: {:?}", checks[0]);
    }
}

#[tokio::test]
async fn a_close_with_the_same_key_must_return_the_same_response() {
    for (second, passes) in [("accepted", true), ("already_closed", false)] {
        let result = service(vec![close_response("accepted"), close_response(second)])
            .check_close_same_key("1")
            .await;
        assert_eq!(result.is_ok(), passes, "{second}: {result:?}");
    }
}

#[tokio::test]
async fn a_paid_trade_must_have_a_transaction_an_amount_and_a_currency() {
    service(vec![paid()]).paid_trade("1").await.unwrap();

    for (field, value) in [
        ("transaction_id", json!("")),
        ("amount_minor", Value::Null),
        ("currency", json!("yuan")),
    ] {
        let error = service(vec![paid_with(field, value)])
            .paid_trade("1")
            .await
            .unwrap_err();
        assert!(error.starts_with(field), "{error}");
    }
}

#[tokio::test]
async fn a_close_must_not_change_a_paid_trade() {
    for (after, passes) in [(paid(), true), (paid_with("refunded_minor", json!(1999)), false)] {
        let result = service(vec![paid(), close_response("already_paid"), after])
            .check_close_paid("1")
            .await;

        assert_eq!(result.is_ok(), passes, "{result:?}");
    }
}

#[tokio::test]
async fn simultaneous_refunds_must_return_the_money_once() {
    let accepted = || (200, json!({ "refund_no": "missing-refund", "state": "succeeded" }));

    for (case, first, others, refunded_minor, passes) in [
        ("all accepted", accepted(), accepted(), 1999, true),
        ("others in progress", accepted(), conflict("in_progress"), 1999, true),
        ("others rejected", accepted(), conflict("refund_refused"), 1999, false),
        (
            "none accepted",
            conflict("in_progress"),
            conflict("in_progress"),
            1999,
            false,
        ),
        ("refunded twice", accepted(), accepted(), 3998, false),
    ] {
        let after = paid_with("refunded_minor", json!(refunded_minor));
        let responses = [vec![paid(), first], vec![others; CONCURRENT_REFUNDS - 1], vec![after]].concat();

        let checks = refund_checks(&service(responses), "1").await;

        assert_eq!(checks[0].verdict == Verdict::Passed, passes, "{case}: {:?}", checks[0]);
    }
}

#[tokio::test]
async fn a_conflict_needs_a_signature_and_a_new_nonce() {
    let unsigned = FakeGateway::returning(http::Response::builder().status(409).body(Vec::new()).unwrap());
    let same_nonce = FakeGateway::new(|request| service_response(request, 409, "same", &json!({ "code": "busy" })));

    for gateway in [unsigned, same_nonce] {
        let service = Service::new(&service_settings(), &gateway.environment(), "missing".to_owned());
        service.close_concurrently("1").await.unwrap_err();
    }
}

#[tokio::test]
async fn responses_that_the_worker_reads_differently_fail() {
    let missing_trade = service(vec![conflict("trade_not_found")]);
    missing_trade.close_concurrently("1").await.unwrap_err();
    missing_trade.check_refund_of_unknown_trade().await.unwrap_err();

    let invalid_message = service(vec![(404, json!({ "code": "trade_not_found", "message": [] }))]);
    invalid_message.check_unknown_trade().await.unwrap_err();

    let unknown_outcome = service(vec![close_response("done")]);
    unknown_outcome.check_close_same_key("1").await.unwrap_err();

    let always_202 = service(vec![(
        202,
        json!({ "refund_no": "missing-refund", "state": "processing" }),
    )]);
    always_202.check_refund_again(&json!({})).await.unwrap_err();
}
