//! Alipay's certificate mode, before and after Alipay renews its certificate with a new key.

use std::time::Duration;

use gateway_clients::{Alipay, AlipayCertificates, AlipaySettings, GatewayError, Notification, PaymentGateway};
use gateway_sim::{InjectedFault, Simulator};
use order::TradeState;
use signed_http::Environment;
use tests::{alipay_settings, key_file, simulator};

/// Returns a gateway with the paid trade `trade_1`, and its client.
async fn setup() -> (Simulator, Alipay) {
    let simulator = simulator().await;
    simulator.require_alipay_certificates();
    simulator.ledger().open("trade_1", 1999, "CNY");
    simulator.ledger().pay("trade_1");

    let keys = simulator.keys();
    let files = [
        keys.alipay_app_certificate_file(),
        keys.alipay_certificate_file(),
        keys.alipay_root_certificate_file(),
    ];
    let [application, alipay, roots] = files.map(|path| key_file(&path).certificates().unwrap().to_vec());
    let certificates = Some(AlipayCertificates::new(&application[0], &alipay, &roots));

    let settings = AlipaySettings {
        certificates,
        public_keys: Vec::new(),
        ..alipay_settings(&simulator)
    };
    let client = Alipay::new(&settings, Environment::system(Duration::from_secs(30)).unwrap());

    (simulator, client)
}

#[tokio::test]
async fn concurrent_queries_download_a_renewed_certificate_once() {
    let (simulator, client) = setup().await;
    simulator.renew_alipay_certificate();

    let (first, second) = tokio::join!(client.query("trade_1"), client.query("trade_1"));
    assert_eq!(first.unwrap().state, TradeState::Paid);
    assert_eq!(second.unwrap().state, TradeState::Paid);
    assert_eq!(simulator.statistics().calls, 3, "two queries and one download");
}

#[tokio::test]
async fn notifications_from_before_and_after_a_renewal_are_accepted() {
    let (simulator, client) = setup().await;
    let before = simulator.alipay_notification("trade_1");
    simulator.renew_alipay_certificate();

    for (headers, body) in [simulator.alipay_notification("trade_1"), before] {
        let parsed = client.parse_notification(&headers, &body).await;
        assert!(matches!(parsed, Ok(Notification::Trade { .. })), "{parsed:?}");
    }
}

#[tokio::test]
async fn a_certificate_from_another_root_is_not_trusted() {
    let (simulator, client) = setup().await;
    simulator.set_outage(Some(InjectedFault::UnknownKey));

    let error = client.query("trade_1").await.unwrap_err();
    assert!(
        matches!(&error, GatewayError::Protocol(text) if text.contains("do not vouch")),
        "{error}"
    );
}
