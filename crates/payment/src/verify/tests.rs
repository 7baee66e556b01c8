//! The checks of a payment service, against services in memory that return prepared responses.

use super::*;
use crate::fakes::{FakeGateway, service_settings};

type Response = (u16, Value);

/// Returns a service that returns these responses in their order, and then repeats the last one.
fn service(responses: Vec<Response>) -> Service {
    let SignedHttpSettings {
        base_url,
        key_id,
        secret,
        ..
    } = service_settings();
    let environment = FakeGateway::service(responses).environment();
    let caller = Caller {
        base_url,
        key_id,
        secret,
        headers: Vec::new(),
        environment,
    };
    Service {
        caller,
        missing_no: "missing".to_owned(),
    }
}

fn closing(outcome: &str) -> Response {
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
async fn the_checks_of_closes_are_left_out_if_the_service_cannot_close_the_trade() {
    let checks = service(vec![closing("unsupported")]).closes("1").await;
    assert!(
        checks
            .iter()
            .all(|check| matches!(check.verdict, Verdict::NotOffered(_))),
        "{checks:?}"
    );
    let checks = service(vec![closing("too_early")]).closes("1").await;
    assert!(
        checks.iter().all(|check| matches!(check.verdict, Verdict::Skipped(_))),
        "{checks:?}"
    );
}

#[tokio::test]
async fn one_of_the_simultaneous_closes_must_be_accepted() {
    for (case, first, others, passes) in [
        ("others closed", closing("accepted"), closing("already_closed"), true),
        ("others in conflict", closing("accepted"), conflict("busy"), true),
        ("none accepted", closing("in_progress"), closing("in_progress"), false),
    ] {
        let closed = (200, json!({ "trade_no": "1", "state": "closed" }));
        let checks = service([vec![first], vec![others; 19], vec![closed]].concat())
            .closes("1")
            .await;
        assert_eq!(checks[0].verdict == Verdict::Passed, passes, "{case}: {:?}", checks[0]);
    }
}

#[tokio::test]
async fn a_close_with_the_same_key_must_return_the_same_response() {
    for (second, passes) in [("accepted", true), ("already_closed", false)] {
        let result = service(vec![closing("accepted"), closing(second)])
            .close_same_key("1")
            .await;
        assert_eq!(result.is_ok(), passes, "{second}: {result:?}");
    }
}

#[tokio::test]
async fn a_paid_trade_must_have_a_transaction_an_amount_and_a_currency() {
    service(vec![paid()]).paid("1").await.unwrap();
    for (field, value) in [
        ("transaction_id", json!("")),
        ("amount_minor", Value::Null),
        ("currency", json!("yuan")),
    ] {
        let why = service(vec![paid_with(field, value)]).paid("1").await.unwrap_err();
        assert!(why.starts_with(field), "{why}");
    }
}

#[tokio::test]
async fn a_close_must_not_change_a_paid_trade() {
    for (after, passes) in [(paid(), true), (paid_with("refunded_minor", json!(1999)), false)] {
        let result = service(vec![paid(), closing("already_paid"), after])
            .close_paid("1")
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
        ("others refused", accepted(), conflict("refund_refused"), 1999, false),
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
        let [result, _] = service([vec![paid(), first], vec![others; 4], vec![after]].concat())
            .refunds("1")
            .await;
        assert_eq!(result.is_ok(), passes, "{case}: {result:?}");
    }
}
