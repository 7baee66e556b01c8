//! Stripe's client against a gateway in memory.

use std::sync::Arc;

use http::{HeaderMap, Response};
use order::{Money, TradeState};
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::amount::{from_stripe, to_stripe};
use super::{Stripe, StripeSettings, webhook};
use crate::fakes::{FakeGateway, map_err_kind, refund_request};
use crate::{LastRequest, Notification, PaymentGateway, Phase, PhaseAction, RefundRequest, RefundState, TradeReport};

pub(super) fn client(gateway: &Arc<FakeGateway>) -> Stripe {
    let settings = StripeSettings {
        base_url: "http://localhost".parse().unwrap(),
        account: "acct_1".to_owned(),
        key: "rk_test_1".into(),
        webhook_secret: None,
        calls_per_second_max: None,
    };
    Stripe::new(settings, gateway.environment())
}

pub(super) fn response(status: u16, body: &Value) -> Response<Vec<u8>> {
    Response::builder()
        .status(status)
        .body(body.to_string().into_bytes())
        .unwrap()
}

pub(super) fn error_response(status: u16, code: &str, message: &str) -> Response<Vec<u8>> {
    response(
        status,
        &json!({ "error": { "type": "invalid_request_error", "code": code, "message": message } }),
    )
}

fn intent(status: &str) -> Value {
    json!({ "id": "pi_1", "status": status, "amount": 1999, "currency": "usd", "transfer_data": null })
}

fn charged_intent(status: &str) -> Value {
    let mut intent = intent(status);
    intent["latest_charge"] = json!({ "id": "ch_1", "status": "succeeded", "created": 1, "amount_refunded": 0 });
    intent
}

fn session(status: &str, payment_status: &str, intent: &Value) -> Value {
    json!({
        "id": "cs_1", "mode": "payment", "status": status, "payment_status": payment_status, "payment_intent": intent,
    })
}

async fn report(object: &Value) -> TradeReport {
    let stripe = client(&FakeGateway::returning(response(200, object)));
    stripe
        .report(object["id"].as_str().unwrap(), LastRequest::None)
        .await
        .unwrap()
}

#[tokio::test]
async fn a_session_is_closed_only_if_its_payment_cannot_succeed() {
    for (status, payment_status, intent, expected) in [
        ("open", "unpaid", Value::Null, TradeState::NotPaid),
        ("open", "unpaid", intent("requires_action"), TradeState::NotPaid),
        ("open", "unpaid", intent("canceled"), TradeState::NotPaid),
        ("open", "unpaid", charged_intent("succeeded"), TradeState::Paid),
        ("complete", "unpaid", intent("requires_action"), TradeState::UserPaying),
        (
            "complete",
            "unpaid",
            charged_intent("requires_capture"),
            TradeState::Authorized,
        ),
        (
            "complete",
            "unpaid",
            intent("requires_payment_method"),
            TradeState::Closed,
        ),
        (
            "complete",
            "unpaid",
            Value::Null,
            TradeState::Unrecognized("complete, unpaid".into()),
        ),
        ("expired", "unpaid", Value::Null, TradeState::Closed),
        ("expired", "unpaid", intent("processing"), TradeState::UserPaying),
        (
            "expired",
            "unpaid",
            intent("new"),
            TradeState::Unrecognized("new".into()),
        ),
        (
            "expired",
            "paid",
            Value::Null,
            TradeState::Unrecognized("expired, paid".into()),
        ),
    ] {
        let session = session(status, payment_status, &intent);
        assert_eq!(report(&session).await.trade.state, expected, "{session}");
    }
}

#[tokio::test]
async fn a_voucher_is_under_way_and_an_abandoned_authentication_is_not() {
    for (action, phase) in [
        ("oxxo_display_details", Some(Phase::UnderWay)),
        ("use_stripe_sdk", None),
    ] {
        let mut intent = intent("requires_action");
        intent["next_action"] = json!({ "type": action });
        assert_eq!(report(&intent).await.phase, phase, "{action}");
    }
}

#[tokio::test]
async fn subscriptions_free_sessions_disputes_and_ugx_need_an_operator() {
    let mut subscription = session("open", "unpaid", &Value::Null);
    subscription["mode"] = json!("subscription");

    let mut disputed = charged_intent("succeeded");
    disputed["latest_charge"]["disputed"] = json!(true);

    let mut ugx = charged_intent("succeeded");
    ugx["currency"] = json!("ugx");

    for object in [
        subscription,
        session("complete", "no_payment_required", &Value::Null),
        disputed,
        ugx,
    ] {
        assert!(report(&object).await.trade.discrepancy.is_some(), "{object}");
    }
}

#[tokio::test]
async fn a_partial_capture_counts_with_the_captured_amount() {
    let mut intent = charged_intent("succeeded");
    intent["amount_received"] = json!(500);
    assert_eq!(report(&intent).await.trade.amount.unwrap().readable(), "5.00 USD");
}

#[test]
fn amounts_are_converted_exactly() {
    for (currency, readable) in [
        ("usd", "15.00 USD"),
        ("jpy", "1500 JPY"),
        ("isk", "15 ISK"),
        ("mga", "1500.00 MGA"),
        ("kwd", "1.500 KWD"),
    ] {
        let money = from_stripe(1500, currency).unwrap();

        assert_eq!(money.readable(), readable);
        assert_eq!(to_stripe(&money), Some(1500));
    }
}

#[test]
fn inexact_and_overflowing_amounts_are_rejected() {
    assert!(from_stripe(1550, "isk").is_err());
    assert!(from_stripe(i64::MAX, "mga").is_err());
    assert_eq!(
        to_stripe(&Money {
            minor: 150,
            currency: "MGA".into()
        }),
        None
    );
}

#[tokio::test]
async fn errors_are_classified() {
    for (response, expected) in [
        (
            error_response(404, "resource_missing", "No such payment_intent"),
            Ok(TradeState::NotFound),
        ),
        (
            error_response(404, "resource_missing", "a similar object exists in live mode"),
            Err("misconfigured"),
        ),
        (response(404, &json!("a proxy's page")), Err("protocol")),
        // The response describes `pi_1` instead of `pi_2`.
        (response(200, &intent("canceled")), Err("protocol")),
        (error_response(403, "", ""), Err("unauthenticated")),
        (error_response(429, "rate_limit", ""), Err("rate_limited")),
        (error_response(429, "lock_timeout", ""), Err("transient")),
    ] {
        let trade = client(&FakeGateway::returning(response)).query("pi_2").await;
        assert_eq!(map_err_kind(trade).map(|trade| trade.state), expected);
    }
}

#[tokio::test]
async fn the_error_for_a_key_of_another_account_names_that_account() {
    let gateway = FakeGateway::new(|request| match request.uri().path() {
        "/v1/account" => error_response(
            403,
            "",
            "The provided key 'rk_test_1' lacks permissions on account 'acct_2'.",
        ),
        _ => error_response(404, "resource_missing", ""),
    });

    let error = client(&gateway).query("pi_1").await.unwrap_err().to_string();
    assert!(error.contains("belongs to the account acct_2"), "{error}");
}

#[tokio::test]
async fn secrets_are_removed_from_error_messages() {
    let gateway = FakeGateway::returning(error_response(401, "", "Invalid: rk_test_1 'pi_1_secret_2'"));
    let error = client(&gateway).query("pi_1").await.unwrap_err().to_string();
    assert!(error.ends_with("Invalid: … …"), "{error}");
}

#[tokio::test]
async fn a_refund_on_a_later_page_is_not_sent_again() {
    let gateway = FakeGateway::new(|request| {
        let is_first = !request.uri().query().unwrap().contains("starting_after=re_1");
        let number = if is_first {
            "other".to_owned()
        } else {
            refund_request().refund_no
        };

        let metadata = json!({ "overdue_refund_no": number });
        let refund = json!({ "id": "re_1", "amount": 1999, "status": "pending", "metadata": metadata });
        response(200, &json!({ "data": [refund], "has_more": is_first }))
    });

    assert_eq!(
        client(&gateway).refund(&refund_request()).await.unwrap().state,
        RefundState::Processing
    );
    assert_eq!(*gateway.paths.lock(), ["/v1/refunds"; 2]);
}

#[tokio::test]
async fn a_failed_refund_counts_as_done_if_a_manual_one_covers_it() {
    for (manual_amount, expected) in [(1999, RefundState::Succeeded), (500, RefundState::Abnormal)] {
        let metadata = json!({ "overdue_refund_no": refund_request().refund_no });
        let refunds = json!([
            { "id": "re_2", "amount": manual_amount, "status": "succeeded" },
            { "id": "re_1", "amount": 1999, "status": "failed", "metadata": metadata },
        ]);

        let gateway = FakeGateway::returning(response(200, &json!({ "data": refunds, "has_more": false })));
        assert_eq!(
            client(&gateway).refund(&refund_request()).await.unwrap().state,
            expected
        );
    }
}

#[test]
fn only_intent_and_session_ids_are_trade_numbers() {
    for id in ["pi_3Mtw", "cs_test_a1"] {
        assert!(Stripe::check_trade_no(id).is_ok(), "{id}");
    }

    for wrong in ["842317", "pi_", "ch_1", "pi_1_secret_2", "pi_1/cancel", "pi_1?a=b"] {
        assert!(Stripe::check_trade_no(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn an_event_needs_one_fresh_v1_signature() {
    const SIGNATURE: &str = "74edc608579d3c4222ae14e910b76a882c2b9245a39d3c40a75152d97cad8a1b";
    let is_valid = |header: &str, age_s: i64| {
        let mut headers = HeaderMap::new();
        headers.insert(
            "stripe-signature",
            header.replace("SIGNATURE", SIGNATURE).parse().unwrap(),
        );

        let now = OffsetDateTime::from_unix_timestamp(1_700_000_000 + age_s).unwrap();
        webhook::verify("whsec_example", &headers, br#"{"id":"evt_1","object":"event"}"#, now).is_ok()
    };

    assert!(is_valid("t=1700000000,v1=00,v1=SIGNATURE,v0=00", 299));
    assert!(!is_valid("t=1700000000,v1=SIGNATURE", 301));
    for header in [
        "t=1700000001,v1=SIGNATURE",
        "t=1700000000,v0=SIGNATURE",
        "t=1700000000,v1=",
        "v1=SIGNATURE",
    ] {
        assert!(!is_valid(header, 0), "{header}");
    }
}

#[test]
fn other_events_and_the_shops_own_refunds_are_ignored() {
    for event in [
        json!({ "type": "balance.available", "data": { "object": {} } }),
        json!({ "type": "refund.failed", "data": { "object": { "id": "re_1", "metadata": {} } } }),
    ] {
        assert!(
            matches!(webhook::parse(event.to_string().as_bytes()), Ok(Notification::Other(_))),
            "{event}"
        );
    }
}

#[tokio::test]
async fn a_cancelled_authorization_is_reported_only_if_a_close_may_have_caused_it() {
    let reported = Some(PhaseAction::ReportCancelledAuthorization);

    for (reason, last_request, expected) in [
        ("abandoned", LastRequest::None, reported),
        ("duplicate", LastRequest::Close, reported),
        ("duplicate", LastRequest::None, None),
        ("expired", LastRequest::Close, None),
    ] {
        let mut intent = charged_intent("canceled");
        intent["cancellation_reason"] = reason.into();

        let action = report(&intent).await.action(last_request, false);
        assert_eq!(action, expected, "{reason} after {last_request:?}");
    }
}

#[tokio::test]
async fn the_response_to_a_close_is_final_only_if_it_shows_the_whole_closed_trade() {
    let mut unexpanded = intent("canceled");
    unexpanded["latest_charge"] = "ch_1".into();

    for (id, object, is_final) in [
        ("pi_1", intent("canceled"), true),
        ("cs_1", session("expired", "unpaid", &Value::Null), true),
        ("pi_2", intent("canceled"), false),
        ("cs_2", session("expired", "unpaid", &Value::Null), false),
        ("pi_1", intent("processing"), false),
        ("pi_1", unexpanded, false),
        ("cs_1", session("expired", "unpaid", &intent("processing")), false),
        ("cs_1", session("expired", "unpaid", &"pi_1".into()), false),
    ] {
        let stripe = client(&FakeGateway::returning(response(200, &object)));
        let report = stripe.close_with_report(id).await.unwrap();
        assert_eq!(report.closed.is_some(), is_final, "{id}: {object}");
    }
}

#[tokio::test]
async fn a_payment_in_a_transfer_group_is_refunded_only_if_the_group_has_no_transfers() {
    let list = |data: Value| response(200, &json!({ "data": data, "has_more": false }));
    let request = RefundRequest {
        transaction_id: "pi_1".to_owned(),
        ..refund_request()
    };

    let mut on_intent = charged_intent("succeeded");
    on_intent["transfer_group"] = "group_1".into();
    let mut on_charge = charged_intent("succeeded");
    on_charge["latest_charge"]["transfer_group"] = "group_1".into();

    for (intent, transfers, expected) in [
        (&on_intent, list(json!([])), "Succeeded"),
        (&on_intent, list(json!([{ "id": "tr_1" }])), "has transfers"),
        (&on_charge, list(json!([{ "id": "tr_1" }])), "has transfers"),
        (&on_intent, error_response(403, "", ""), "read permission for Transfers"),
        (&on_intent, error_response(400, "", ""), "cannot be checked"),
        (&on_intent, error_response(500, "", ""), "Transient"),
        (&on_intent, error_response(429, "", ""), "RateLimited"),
    ] {
        let intent = response(200, intent);
        let gateway = FakeGateway::new(move |request| match (request.method().as_str(), request.uri().path()) {
            ("GET", "/v1/transfers") => transfers.clone(),
            ("GET", "/v1/refunds") => list(json!([])),
            ("GET", _) => intent.clone(),
            _ => response(200, &json!({ "id": "re_1", "amount": 1999, "status": "succeeded" })),
        });

        let result = format!("{:?}", client(&gateway).refund(&request).await);
        assert!(result.contains(expected), "{expected}: {result}");
    }
}

#[tokio::test]
async fn an_unpaid_intent_is_reported_without_a_lookup_of_its_session() {
    let gateway = FakeGateway::returning(response(200, &intent("requires_payment_method")));

    let report = client(&gateway).report("pi_1", LastRequest::None).await.unwrap();

    assert_eq!(report.trade.state, TradeState::NotPaid);
    assert_eq!(*gateway.paths.lock(), ["/v1/payment_intents/pi_1"]);
}

#[tokio::test]
async fn a_later_manual_refund_counts_only_if_it_has_succeeded_and_ours_has_failed() {
    let request = refund_request();

    for (ours, manual, expected) in [
        ("failed", "succeeded", RefundState::Succeeded),
        ("failed", "pending", RefundState::Abnormal),
        ("pending", "succeeded", RefundState::Processing),
    ] {
        let refunds = json!({ "has_more": false, "data": [
            { "id": "re_2", "amount": 1999, "status": manual },
            { "id": "re_1", "amount": 1999, "status": ours, "metadata": { "overdue_refund_no": request.refund_no } },
        ] });
        let stripe = client(&FakeGateway::returning(response(200, &refunds)));

        let refund = stripe.query_refund(&request).await.unwrap();
        assert_eq!(refund.state, expected, "ours {ours}, manual {manual}");
    }
}

#[tokio::test]
async fn a_rejected_cancel_expire_or_release_keeps_stripes_message_without_secrets() {
    let stripe = client(&FakeGateway::new(|request| match request.uri().path() {
        "/v1/checkout/sessions" => response(200, &json!({ "data": [], "has_more": false })),
        _ => error_response(400, "not_allowed", "Void the invoice of pi_1_secret_2"),
    }));

    for report in [
        stripe.close_with_report("pi_1").await,
        stripe.close_with_report("cs_1").await,
        stripe.release("pi_1").await,
    ] {
        assert_eq!(
            report.unwrap().rejection.as_deref(),
            Some("not_allowed: Void the invoice of …")
        );
    }
}
