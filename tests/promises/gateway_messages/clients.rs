//! The WeChat Pay and Alipay clients: unsigned errors, several applications, encodings, and hints in error messages.

use std::sync::Arc;
use std::time::Duration;

use gateway_clients::{
    Alipay, AlipaySettings, GatewayError, Language, Notification, PaymentGateway, V3Credentials, WeChatPay,
    WeChatSettings,
};
use gateway_sim::Call::Query;
use gateway_sim::{ALIPAY_APP_ID, APPID, InjectedFault, MINI_PROGRAM_APPID, PUBLIC_KEY_ID, Signer, Simulator};
use http::Response;
use order::TradeState;
use signed_http::Environment;
use tests::{alipay_settings, simulator, v3_credentials, wechat, wechat_settings};
use time::format_description::well_known::Rfc2822;

use crate::wechat::{FixedClock, FixedNonce, NOW, ScriptedTransport};

fn environment() -> Environment {
    Environment::system(Duration::from_secs(2)).unwrap()
}

/// Queries `trade_1` with these faults injected. `number` is the position of this query, counted from 1.
async fn query_with_faults(
    simulator: &Simulator,
    client: &dyn PaymentGateway,
    number: u32,
    mishaps: &[InjectedFault],
) -> Result<TradeState, GatewayError> {
    for mishap in mishaps {
        simulator.ledger().plan("trade_1", Query(number), mishap.clone());
    }

    client.query("trade_1").await.map(|trade| trade.state)
}

#[tokio::test]
async fn a_not_found_response_is_trusted_only_if_signed() {
    for gateway in ["wechat", "alipay"] {
        let simulator = simulator().await;
        simulator.ledger().open("trade_1", 1999, "CNY");
        let client: Arc<dyn PaymentGateway> = match gateway {
            "wechat" => Arc::new(wechat(&simulator)),
            _ => Arc::new(Alipay::new(&alipay_settings(&simulator), environment())),
        };

        assert_eq!(
            query_with_faults(&simulator, &*client, 1, &[InjectedFault::NotExist]).await,
            Ok(TradeState::NotFound),
            "{gateway}"
        );

        for (number, forgery) in (2..).zip([
            InjectedFault::Unsigned,
            InjectedFault::BadSignature,
            InjectedFault::UnknownKey,
        ]) {
            let result = query_with_faults(
                &simulator,
                &*client,
                number,
                &[InjectedFault::NotExist, forgery.clone()],
            )
            .await;
            let is_rejected = matches!(result, Err(GatewayError::Rejected { .. } | GatewayError::Protocol(_)));
            assert!(is_rejected, "{gateway}, {forgery:?}: {result:?}");
        }

        assert_eq!(
            query_with_faults(&simulator, &*client, 5, &[]).await,
            Ok(TradeState::NotPaid),
            "{gateway}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wechat_accepts_trades_of_every_configured_application() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    simulator.ledger().set_application("trade_1", MINI_PROGRAM_APPID);
    assert!(simulator.ledger().pay("trade_1"));

    let discrepancy = async |appid: &str| {
        let settings = WeChatSettings {
            appid: appid.to_owned(),
            ..wechat_settings(&simulator)
        };
        let client = WeChatPay::new(settings, environment()).unwrap();
        client.query("trade_1").await.unwrap().discrepancy
    };

    assert!(discrepancy(APPID).await.unwrap().contains(MINI_PROGRAM_APPID));
    for list in [
        format!("{APPID},{MINI_PROGRAM_APPID}"),
        format!(" {MINI_PROGRAM_APPID} , {APPID},"),
        format!("{APPID}，{MINI_PROGRAM_APPID}"),
    ] {
        assert_eq!(discrepancy(&list).await, None, "{list}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn alipay_accepts_notifications_of_every_configured_application() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    assert!(simulator.ledger().pay("trade_1"));
    simulator.ledger().set_application("trade_1", "2021000000000002");

    let discrepancy = async |app_id: &str| {
        let settings = AlipaySettings {
            app_id: app_id.to_owned(),
            ..alipay_settings(&simulator)
        };
        let (headers, body) = simulator.alipay_notification("trade_1");
        let client = Alipay::new(&settings, environment());
        let Notification::Trade { trade, .. } = client.parse_notification(&headers, &body).await.unwrap() else {
            panic!("expected a trade notification")
        };
        trade.discrepancy
    };

    assert!(discrepancy(ALIPAY_APP_ID).await.is_some());
    assert_eq!(discrepancy(&format!("{ALIPAY_APP_ID},2021000000000002")).await, None);
}

#[tokio::test]
async fn notifications_in_gbk_are_verified_and_read() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    assert!(simulator.ledger().pay("trade_1"));
    let client = Alipay::new(&alipay_settings(&simulator), environment());

    let (headers, body) = simulator.alipay_notification_in_gbk("trade_1");
    assert!(body.windows(6).any(|bytes| bytes == b"%B2%E8"), "the subject is in GBK");
    let Notification::Trade { trade_no, trade } = client.parse_notification(&headers, &body).await.unwrap() else {
        panic!("expected a trade notification")
    };
    assert_eq!(trade_no, "trade_1");
    assert_eq!(trade.state, TradeState::Paid);

    let forged: Vec<u8> = String::from_utf8(body)
        .unwrap()
        .replace("19%2E99", "1%2E99")
        .into_bytes();
    assert!(client.parse_notification(&headers, &forged).await.is_err());
}

#[tokio::test]
async fn a_missing_wechat_public_key_is_reported_with_its_settings() {
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    let v3 = Some(V3Credentials {
        keys: Vec::new(),
        ..v3_credentials(&simulator)
    });
    let settings = WeChatSettings {
        v3,
        ..wechat_settings(&simulator)
    };
    let client = WeChatPay::new(settings, environment()).unwrap();

    simulator.sign_with(Signer::PublicKey);
    let error = client.query("trade_1").await.unwrap_err().to_string();
    assert!(error.contains(PUBLIC_KEY_ID), "{error}");
    assert!(error.contains("OVERDUE_WECHAT_PUBLIC_KEY_FILE"), "{error}");

    // The advice is also given if the response is signed with an unknown certificate.
    simulator.ledger().plan("trade_1", Query(2), InjectedFault::UnknownKey);
    let error = client.query("trade_1").await.unwrap_err();
    assert!(
        matches!(&error, GatewayError::Misconfigured(message) if message.contains("OVERDUE_WECHAT_PUBLIC_KEY_ID")),
        "{error:?}"
    );
}

#[tokio::test]
async fn an_authentication_error_mentions_a_large_clock_skew() {
    let transport = Arc::<ScriptedTransport>::default();
    let environment = Environment {
        transport: transport.clone(),
        clock: Arc::new(FixedClock),
        nonce: Arc::new(FixedNonce),
    };
    let client = WeChatPay::new(wechat_settings(&simulator().await), environment).unwrap();

    for (ahead_s, hint) in [(600, Some("s ahead of")), (-600, Some("s behind")), (30, None)] {
        let gateway_time = *NOW - time::Duration::seconds(ahead_s);
        let date = gateway_time.format(&Rfc2822).unwrap().replace("+0000", "GMT");
        let response = Response::builder()
            .status(401)
            .header("Date", date)
            .body(br#"{"code":"SIGN_ERROR","message":"x"}"#.to_vec())
            .unwrap();
        *transport.response.lock() = Some(response);

        let error = client.query("trade_1").await.unwrap_err();
        assert!(matches!(&error, GatewayError::Unauthenticated(_)), "{error:?}");

        let message = error.to_string();
        assert_eq!(message.contains("clock"), hint.is_some(), "{message}");
        if let Some(hint) = hint {
            assert!(message.contains(hint), "{message}");
        }
    }
}

#[tokio::test]
async fn the_refund_reason_is_short_and_in_the_configured_language() {
    let simulator = simulator().await;
    let settings = WeChatSettings {
        refund_language: Language::English,
        ..wechat_settings(&simulator)
    };

    let language = WeChatPay::new(settings, environment())
        .unwrap()
        .customers_language()
        .unwrap();
    assert_eq!(language.refund_reason(), "Refund of your payment");

    for language in [Language::Chinese, Language::English] {
        assert!(language.refund_reason().len() <= 80, "WeChat Pay's limit");
    }
}
