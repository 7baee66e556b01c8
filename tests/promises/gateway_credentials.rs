//! Credentials in the forms that shops have, and mistakes with them, as `overdue gateway check` reports them.

use std::path::PathBuf;

use gateway_sim::{API_V2_KEY, API_V3_KEY, APPID, MCHID, MERCHANT_SERIAL, MINI_PROGRAM_APPID, Signer};
use tests::{alipay_environment, binary, simulator, wechat_environment};
use tokio::process::Command;

/// Returns the command with these settings. `changes` lack the prefix `OVERDUE_`, and an empty value unsets one.
fn check(settings: &[(&str, String)], changes: &[(&str, &str)]) -> Command {
    let mut command = Command::new(binary());
    command
        .args(["gateway", "check", "--gateway-call-timeout", "30s"])
        .env_clear()
        .envs(settings.to_vec());
    command.envs(changes.iter().map(|(name, value)| (format!("OVERDUE_{name}"), value)));
    command
}

async fn assert_output(command: &mut Command, code: i32, expected: &str) {
    let output = command.output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

    assert!(
        output.status.code() == Some(code) && text.contains(expected),
        "{command:?}\n{code}, {expected}: {text}"
    );
    assert!(
        [API_V2_KEY, API_V3_KEY, "MII"]
            .iter()
            .all(|secret| !text.contains(secret)),
        "a secret in {text}"
    );
}

fn text(path: PathBuf) -> String {
    path.display().to_string()
}

#[tokio::test]
async fn a_private_key_works_in_every_common_form() {
    let (simulator, directory) = (simulator().await, tempfile::tempdir().unwrap());
    let keys = simulator.keys();
    let certificate = text(keys.merchant_certificate_file());

    for (index, conversion) in [
        "cat",
        "echo '# -----BEGIN PRIVATE KEY-----'; cat",
        "openssl rsa -traditional",
        "openssl rsa -traditional | sed 's/RSA //'",
        "openssl rsa -traditional | grep -v ^-",
        "openssl pkey -outform der",
        r"grep -v ^- | tr -d '\n'",
        r"tr '\n' ' '",
        r"sed 's/$/\\n/' | tr -d '\n'",
        r"sed 's/$/\r/' | iconv -t utf-16",
        &format!("openssl pkcs12 -export -inkey /dev/stdin -in '{certificate}' -passout pass:{MCHID}"),
        &format!("base64 '{}'", keys.merchant_p12_file().display()),
    ]
    .into_iter()
    .enumerate()
    {
        let file = text(directory.path().join(format!("key-{index}")));
        let script = format!("({conversion}) <'{}' >'{file}'", keys.merchant_key_file().display());
        assert!(
            Command::new("sh")
                .args(["-c", &script])
                .output()
                .await
                .unwrap()
                .status
                .success(),
            "{script}"
        );

        let changes = [
            ("WECHAT_PRIVATE_KEY_FILE", &*file),
            ("WECHAT_MERCHANT_CERTIFICATE_FILE", &certificate),
        ];
        assert_output(
            &mut check(&simulator.wechat_v2_settings(), &changes),
            0,
            "certificate for refunds",
        )
        .await;
    }
}

#[tokio::test]
async fn wechat_pay_needs_only_the_credentials_in_use_and_names_wrong_ones() {
    let simulator = simulator().await;
    let (keys, v2, v3) = (
        simulator.keys(),
        simulator.wechat_v2_settings(),
        wechat_environment(&simulator),
    );
    let [unused, key, public, own, platform] = [
        keys.public_key_file(Signer::Unknown),
        keys.merchant_key_file(),
        keys.merchant_public_key_file(),
        keys.merchant_certificate_file(),
        keys.certificate_file(Signer::Certificate1),
    ]
    .map(text);
    let pasted = std::fs::read_to_string(&key).unwrap();
    let certificate = "WECHAT_MERCHANT_CERTIFICATE_FILE";

    for (settings, changes, code, expected) in [
        (&v2, &[("WECHAT_V2_SIGN_TYPE", "MD5")][..], 0, "certificate for refunds"),
        (&v2, &[], 0, "API v3: has no credentials"),
        (
            &v3,
            &[
                ("WECHAT_PUBLIC_KEY_FILE", &unused),
                ("WECHAT_PUBLIC_KEY_ID", "PUB_KEY_ID_1"),
            ],
            0,
            "did not sign",
        ),
        (&v2, &[(certificate, "")], 0, "until then, refunds wait"),
        (&v2, &[("WECHAT_API_V3_KEY", API_V3_KEY)], 0, "the APIv3 key decrypts"),
        (
            &v3,
            &[("WECHAT_API_V3_KEY", "")],
            0,
            "OVERDUE_WECHAT_API_V3_KEY is not set",
        ),
        (
            &v3,
            &[("WECHAT_CERTIFICATE_FILES", &own)],
            0,
            "the merchant's own certificate",
        ),
        (&v3, &[("WECHAT_API_V3_KEY", API_V2_KEY)], 1, "the APIv3 key is wrong"),
        (&v2, &[("WECHAT_API_V2_KEY", API_V3_KEY)], 1, "签名错误"),
        (
            &v2,
            &[("WECHAT_APPID", &format!("{APPID},wx1"))],
            1,
            "API v2, application wx1",
        ),
        (
            &v2,
            &[("WECHAT_BASE_URL", &simulator.url())],
            1,
            "check the merchant's certificate",
        ),
        (
            &v2,
            &[("WECHAT_SERIAL_NO", MERCHANT_SERIAL)],
            2,
            "cannot verify its responses",
        ),
        (
            &v2,
            &[("WECHAT_API_V2_KEY", ""), ("WECHAT_API_V2_KEY_FILE", API_V2_KEY)],
            2,
            "must be a path",
        ),
        (
            &v2,
            &[("WECHAT_API_V2_KEY", "short")],
            2,
            "OVERDUE_WECHAT_API_V2_KEY has 5 bytes",
        ),
        (
            &v2,
            &[("WECHAT_MCHID", "1900000001")],
            2,
            "openssl pkcs12 -legacy -nodes -in '/",
        ),
        (
            &v2,
            &[(certificate, &own)],
            2,
            "set OVERDUE_WECHAT_PRIVATE_KEY_FILE as well",
        ),
        (&v3, &[(certificate, &platform)], 2, "does not match the private key"),
        (
            &v3,
            &[(certificate, &key), ("WECHAT_PRIVATE_KEY_FILE", &own)],
            2,
            "but the file contains a certificate",
        ),
        (
            &v3,
            &[(certificate, &own), ("WECHAT_MCHID", "1900000001")],
            2,
            "belongs to merchant",
        ),
        (
            &v3,
            &[(certificate, &own), ("WECHAT_SERIAL_NO", "5157")],
            2,
            "OVERDUE_WECHAT_SERIAL_NO is 5157",
        ),
        (
            &v3,
            &[("WECHAT_CERTIFICATE_FILES", &own), ("WECHAT_API_V3_KEY", "")],
            2,
            "the merchant's own certificate",
        ),
        (
            &v3,
            &[
                ("WECHAT_PUBLIC_KEY_FILE", &public),
                ("WECHAT_PUBLIC_KEY_ID", "PUB_KEY_ID_1"),
            ],
            2,
            "own public key",
        ),
        (&v3, &[("WECHAT_PRIVATE_KEY_FILE", &pasted)], 2, "must be a path"),
    ] {
        assert_output(&mut check(settings, changes), code, expected).await;
    }
    assert!(simulator.ledger().refunds().is_empty());
}

#[tokio::test]
async fn swapped_files_of_alipay_are_named() {
    let simulator = simulator().await;
    simulator.require_alipay_certificates();
    let (key_mode, certificate_mode) = (alipay_environment(&simulator), simulator.alipay_certificate_settings());
    let keys = simulator.keys();
    let [public, application, alipay, root] = [
        keys.merchant_public_key_file(),
        keys.alipay_app_certificate_file(),
        keys.alipay_certificate_file(),
        keys.alipay_root_certificate_file(),
    ]
    .map(text);

    assert_output(&mut check(&certificate_mode, &[]), 0, "accepts the credentials").await;
    assert_output(&mut check(&key_mode, &[]), 1, "the application is in certificate mode").await;

    for (settings, change, expected) in [
        (
            &key_mode,
            ("ALIPAY_PUBLIC_KEY_FILE", &*public),
            "the application's own public key",
        ),
        (&key_mode, ("ALIPAY_PUBLIC_KEY_FILE", &alipay), "certificate mode uses"),
        (
            &certificate_mode,
            ("ALIPAY_APP_CERTIFICATE_FILE", &alipay),
            "does not match the private key",
        ),
        (
            &certificate_mode,
            ("ALIPAY_CERTIFICATE_FILE", &application),
            "the application's own certificate",
        ),
        (
            &certificate_mode,
            ("ALIPAY_CERTIFICATE_FILE", &root),
            "this is a root certificate",
        ),
        (
            &certificate_mode,
            ("ALIPAY_ROOT_CERTIFICATE_FILE", &alipay),
            "has no root certificate",
        ),
        (
            &certificate_mode,
            ("ALIPAY_ROOT_CERTIFICATE_FILE", ""),
            "needs OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE",
        ),
    ] {
        assert_output(&mut check(settings, &[change]), 2, expected).await;
    }
}

#[tokio::test]
async fn a_paid_trade_reveals_a_missing_application_or_api_version() {
    let simulator = simulator().await;
    let ledger = simulator.ledger();
    ledger.open("trade-1", 1999, "CNY");
    ledger.set_application("trade-1", MINI_PROGRAM_APPID);
    ledger.set_v2_only("trade-1");
    ledger.pay("trade-1");

    let (v2, v3) = (simulator.wechat_v2_settings(), wechat_environment(&simulator));
    let both_versions = [v3.clone(), v2.clone()].concat();
    let both_applications = format!("{APPID},{MINI_PROGRAM_APPID}");

    for (settings, appid, code, expected) in [
        (&v2, APPID, 1, "no working account has a payment"),
        (&v3, &both_applications, 1, "no working account has a payment"),
        (
            &both_versions,
            &both_applications,
            0,
            "wechat has the payment of trade trade-1: 19.99 CNY",
        ),
    ] {
        assert_output(
            check(settings, &[("WECHAT_APPID", appid)]).args(["--paid", "trade-1"]),
            code,
            expected,
        )
        .await;
    }
}
