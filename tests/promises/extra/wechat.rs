//! Validation of gateway settings at startup, and the format of legacy refund numbers.

use gateway_sim::Signer;
use order::OrderId;
use tests::{World, keys};

#[tokio::test(flavor = "multi_thread")]
async fn invalid_gateway_settings_are_rejected_with_an_explanation() {
    let world = World::new().await;
    let keys = keys().await;
    let key_path = keys.merchant_key_file().display().to_string();
    let certificate_path = keys.certificate_file(Signer::Certificate1).display().to_string();

    let merchant = ["--wechat-mchid=1", "--wechat-appid=wx", "--wechat-serial-no=5157"];
    let api_key = "--wechat-api-v3-key=0123456789abcdef0123456789abcdef";
    let private_key = format!("--wechat-private-key-file={key_path}");
    let certificate_as_key = format!("--wechat-private-key-file={certificate_path}");
    let key_as_certificate = format!("--wechat-certificate-files={key_path}");

    let cases: [(&[&str], &str); 6] = [
        (&[], "OVERDUE_WECHAT_PRIVATE_KEY_FILE"),
        (&["--wechat-private-key-file=/nowhere"], "/nowhere"),
        (&[&certificate_as_key, api_key], "PKCS#8"),
        (&[&private_key], "OVERDUE_WECHAT_API_V3_KEY"),
        (&[&private_key, "--wechat-api-v3-key=short"], "32 bytes"),
        (&[&private_key, api_key, &key_as_certificate], "CERTIFICATE"),
    ];
    for (flags, expected_error) in cases {
        assert_rejected(&world, &[&merchant, flags].concat(), expected_error).await;
    }

    let unconfigured_gateway = ["--gateway", "wechat"];
    assert_rejected(&world, &unconfigured_gateway, "settings of that gateway are not given").await;

    let short_secret = ["--http-gateway-url=https://127.0.0.1:9", "--http-gateway-secret=short"];
    assert_rejected(&world, &short_secret, "32 bytes").await;

    world.close().await;
}

/// Asserts that `overdue run` exits with a usage error that does not reveal the API key.
async fn assert_rejected(world: &World, flags: &[&str], expected_error: &str) {
    let output = world.run_cli(&[&["run"], flags].concat()).await;

    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{flags:?}: {error}");
    assert!(error.contains(expected_error), "{flags:?}: {error}");
    assert!(!error.contains("0123456789abcdef"), "a secret is in {error}");
}

#[test]
fn legacy_refund_number_is_the_prefixed_order_id() {
    let order_id = OrderId::new("842317").unwrap();
    assert_eq!(gateway_clients::legacy_refund_no(&order_id), "overdue-842317");
}
