//! The client for payment services against a service in memory.

use super::*;
use crate::fakes::{FakeGateway, map_err_kind, refund_request, service_message, service_response, service_settings};

/// Returns a client whose service responds to every call with this error.
fn failing_client(status: u16, code: &str) -> SignedHttp {
    let service = FakeGateway::service(vec![(status, json!({ "code": code }))]);
    SignedHttp::new(&service_settings(), service.environment()).unwrap()
}

#[tokio::test]
async fn a_missing_trade_requires_the_code_trade_not_found() {
    for (status, code, expected_query, expected_close) in [
        (
            404,
            "trade_not_found",
            Ok(TradeState::NotFound),
            Ok(CloseOutcome::NotFound),
        ),
        (404, "no_route", Err("misconfigured"), Err("misconfigured")),
        (409, "busy", Err("rejected"), Ok(CloseOutcome::InProgress)),
    ] {
        let client = failing_client(status, code);

        assert_eq!(
            map_err_kind(client.query("842317").await).map(|trade| trade.state),
            expected_query,
            "{code}"
        );
        assert_eq!(map_err_kind(client.close("842317").await), expected_close, "{code}");
    }
}

#[tokio::test]
async fn a_missing_refund_requires_the_code_refund_not_found() {
    for (code, expected) in [
        ("refund_not_found", Ok(RefundState::NotFound)),
        ("no_route", Err("misconfigured")),
    ] {
        let refund = failing_client(404, code).query_refund(&refund_request()).await;
        assert_eq!(map_err_kind(refund).map(|refund| refund.state), expected, "{code}");
    }
}

#[tokio::test]
async fn a_conflicting_refund_is_retried_unless_it_is_rejected() {
    for (code, kind) in [("in_progress", "transient"), ("refund_refused", "rejected")] {
        assert_eq!(
            map_err_kind(failing_client(409, code).refund(&refund_request()).await),
            Err(kind),
            "{code}"
        );
    }
}

#[tokio::test]
async fn notifications_may_be_repeated_but_responses_may_not() {
    let trade = json!({ "trade_no": "842317", "state": "closed" });
    let notification = service_message(
        "NOTIFICATION",
        200,
        "first",
        &json!({ "event": "trade", "data": trade }),
    );
    let service = FakeGateway::new(move |request| service_response(request, 200, "second", &trade));
    let client = SignedHttp::new(&service_settings(), service.environment()).unwrap();

    for expected in [Ok(TradeState::Closed), Err("protocol")] {
        client
            .parse_notification(notification.headers(), notification.body())
            .await
            .unwrap();
        assert_eq!(
            map_err_kind(client.query("842317").await).map(|trade| trade.state),
            expected
        );
    }
}

#[tokio::test]
async fn a_response_about_another_trade_is_rejected() {
    let service = FakeGateway::service(vec![(200, json!({ "trade_no": "842318", "state": "closed" }))]);
    let client = SignedHttp::new(&service_settings(), service.environment()).unwrap();

    assert_eq!(map_err_kind(client.query("842317").await), Err("protocol"));
}

#[tokio::test]
async fn a_rejected_close_keeps_the_services_message_only_if_it_is_signed() {
    let error = json!({ "code": "not_closable", "message": "the trade is frozen" });

    for status in [400, 409, 410, 422] {
        let unsigned = Response::builder()
            .status(status)
            .body(error.to_string().into_bytes())
            .unwrap();

        for (service, is_kept) in [
            (FakeGateway::service(vec![(status, error.clone())]), true),
            (FakeGateway::returning(unsigned), false),
        ] {
            let client = SignedHttp::new(&service_settings(), service.environment()).unwrap();

            let result = format!("{:?}", client.close_with_report("842317").await);
            assert_eq!(result.contains("frozen"), is_kept, "{status}: {result}");
        }
    }
}
