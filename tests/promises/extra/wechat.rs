//! Signatures of WeChat Pay's client, checked with code that is not the client's: `openssl`.

use gateway_sim::Signer;
use order::OrderId;
use tests::{World, keys};

/// Settings of a gateway that cannot be used are told at the start, each with a sentence.
#[tokio::test(flavor = "multi_thread")]
async fn settings_that_cannot_be_used_are_refused_with_a_sentence() {
    let world = World::new().await;
    let key = keys().await.merchant_key_file().display().to_string();
    let certificate = keys()
        .await
        .certificate_file(Signer::Certificate1)
        .display()
        .to_string();
    let wechat = [
        "run",
        "--wechat-mchid",
        "1",
        "--wechat-appid",
        "wx",
        "--wechat-serial-no",
        "5157",
    ];
    let with = |more: &[&str]| {
        [&wechat[..], more]
            .concat()
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
    };
    let secret = "--wechat-api-v3-key=0123456789abcdef0123456789abcdef";
    let cases = [
        (
            vec!["run".to_owned(), "--gateway".to_owned(), "wechat".to_owned()],
            "settings of that gateway are not given",
        ),
        (with(&[]), "OVERDUE_WECHAT_PRIVATE_KEY_FILE"),
        (with(&["--wechat-private-key-file", "/nowhere"]), "/nowhere"),
        (with(&["--wechat-private-key-file", &certificate, secret]), "PKCS#8"),
        (with(&["--wechat-private-key-file", &key]), "OVERDUE_WECHAT_API_V3_KEY"),
        (
            with(&["--wechat-private-key-file", &key, "--wechat-api-v3-key", "short"]),
            "32 bytes",
        ),
        (
            with(&[
                "--wechat-private-key-file",
                &key,
                secret,
                "--wechat-certificate-files",
                &key,
            ]),
            "CERTIFICATE",
        ),
        (
            [
                "run",
                "--http-gateway-url=https://127.0.0.1:9",
                "--http-gateway-secret=short",
            ]
            .map(str::to_owned)
            .into(),
            "32 bytes",
        ),
    ];
    for (arguments, sentence) in &cases {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let refused = world.run_cli(&arguments).await;
        let error = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert_eq!(refused.status.code(), Some(2), "{arguments:?}: {error}");
        assert!(error.contains(sentence), "{arguments:?}: {error}");
        assert!(!error.contains("0123456789abcdef"), "a secret is in {error}");
    }
    assert_eq!(
        payment::earlier_refund_no(&OrderId::new("842317").unwrap()),
        "overdue-842317"
    );
    world.close().await;
}
