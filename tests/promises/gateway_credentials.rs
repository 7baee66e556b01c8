//! `overdue gateway check` accepts credentials in all common formats, and explains mistakes in them.

use std::path::PathBuf;

use data_encoding::BASE64_MIME;
use gateway_sim::{API_V2_KEY, API_V3_KEY, APPID, MCHID, MERCHANT_SERIAL, MINI_PROGRAM_APPID, Signer};
use tests::{alipay_environment, binary, simulator, wechat_environment};
use tokio::process::Command;

use self::Expected::{Fails, Invalid, Passes};
use crate::commands::assert_success;

/// The expected result of a check, with a fragment of its output.
#[derive(Debug, Clone, Copy)]
enum Expected {
    Passes(&'static str),
    /// A call to the gateway fails.
    Fails(&'static str),
    /// The settings are rejected.
    Invalid(&'static str),
}

const MERCHANT_CERTIFICATE: &str = "WECHAT_MERCHANT_CERTIFICATE_FILE";

/// The first characters of an RSA key in base64.
const KEY_PREFIX: &str = "MII";

/// Returns the command with these settings. `changes` omit the prefix `OVERDUE_`, and an empty value unsets a setting.
fn check_command(settings: &[(&str, String)], changes: &[(&str, &str)]) -> Command {
    let mut command = Command::new(binary());
    command
        .args(["gateway", "check", "--gateway-call-timeout", "30s"])
        .env_clear()
        // `make guards` controls its switches in the program through this variable.
        .envs(std::env::vars_os().filter(|(name, _)| name == "GUARDS_FOLDER"))
        .envs(settings.to_vec())
        .envs(changes.iter().map(|(name, value)| (format!("OVERDUE_{name}"), value)));
    command
}

/// Runs the command, and asserts that it has the expected result and prints no secret.
async fn assert_output(mut command: Command, expected: Expected) {
    let (code, fragment) = match expected {
        Passes(fragment) => (0, fragment),
        Fails(fragment) => (1, fragment),
        Invalid(fragment) => (2, fragment),
    };

    let output = command.output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

    assert_eq!(output.status.code(), Some(code), "{command:?}\n{text}");
    assert!(text.contains(fragment), "{command:?}\n{expected:?}: {text}");
    for secret in [API_V2_KEY, API_V3_KEY, KEY_PREFIX] {
        assert!(!text.contains(secret), "a secret in {text}");
    }
}

async fn assert_check(settings: &[(&str, String)], changes: &[(&str, &str)], expected: Expected) {
    assert_output(check_command(settings, changes), expected).await;
}

fn path_string(path: PathBuf) -> String {
    path.display().to_string()
}

async fn openssl(arguments: &[&str]) -> Vec<u8> {
    let output = Command::new("openssl").args(arguments).output().await.unwrap();
    assert_success(&output);
    output.stdout
}

/// Removes the `BEGIN` and `END` lines of a PEM file.
fn pem_body(pem: &str) -> String {
    pem.split_inclusive('\n')
        .filter(|line| !line.starts_with('-'))
        .collect()
}

/// Encodes text as Windows tools do: UTF-16 with a byte order mark and CRLF line endings.
fn windows_utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}")
        .replace('\n', "\r\n")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect()
}

#[tokio::test]
async fn a_private_key_works_in_every_common_form() {
    let simulator = simulator().await;
    let directory = tempfile::tempdir().unwrap();
    let keys = simulator.keys();
    let key = path_string(keys.merchant_key_file());
    let certificate = path_string(keys.merchant_certificate_file());
    let password = format!("pass:{MCHID}");

    let pkcs8 = std::fs::read_to_string(&key).unwrap();
    let pkcs1 = String::from_utf8(openssl(&["rsa", "-traditional", "-in", &key]).await).unwrap();
    let der = openssl(&["pkey", "-outform", "der", "-in", &key]).await;
    let pkcs12 = openssl(&[
        "pkcs12",
        "-export",
        "-inkey",
        &key,
        "-in",
        &certificate,
        "-passout",
        &password,
    ])
    .await;
    let merchant_p12 = std::fs::read(keys.merchant_p12_file()).unwrap();

    for (name, content) in [
        ("pkcs8", pkcs8.clone().into_bytes()),
        ("commented", format!("# -----BEGIN PRIVATE KEY-----\n{pkcs8}").into()),
        ("pkcs1", pkcs1.clone().into()),
        ("pkcs1-wrong-label", pkcs1.replace("RSA ", "").into()),
        ("pkcs1-body", pem_body(&pkcs1).into()),
        ("der", der),
        ("single-line-body", pem_body(&pkcs8).replace('\n', "").into()),
        ("spaces-for-newlines", pkcs8.replace('\n', " ").into()),
        ("escaped-newlines", pkcs8.replace('\n', r"\n").into()),
        ("utf16", windows_utf16(&pkcs8)),
        ("pkcs12", pkcs12),
        (
            "pkcs12-base64",
            BASE64_MIME.encode(&merchant_p12).replace('\r', "").into(),
        ),
    ] {
        let file = path_string(directory.path().join(name));
        std::fs::write(&file, content).unwrap();

        let changes = [
            ("WECHAT_PRIVATE_KEY_FILE", &*file),
            (MERCHANT_CERTIFICATE, &certificate),
        ];
        assert_check(
            &simulator.wechat_v2_settings(),
            &changes,
            Passes("certificate for refunds"),
        )
        .await;
    }
}

#[tokio::test]
async fn wechat_pay_needs_only_the_credentials_in_use() {
    let simulator = simulator().await;
    let v2 = simulator.wechat_v2_settings();
    let v3 = wechat_environment(&simulator);
    let unused_key = path_string(simulator.keys().public_key_file(Signer::Unknown));
    let own_certificate = path_string(simulator.keys().merchant_certificate_file());

    assert_check(&v2, &[], Passes("API v3: has no credentials")).await;
    for (change, message) in [
        (("WECHAT_V2_SIGN_TYPE", "MD5"), "certificate for refunds"),
        ((MERCHANT_CERTIFICATE, ""), "until then, refunds wait"),
        (("WECHAT_API_V3_KEY", API_V3_KEY), "the APIv3 key decrypts"),
    ] {
        assert_check(&v2, &[change], Passes(message)).await;
    }

    let changes = [
        ("WECHAT_PUBLIC_KEY_FILE", &*unused_key),
        ("WECHAT_PUBLIC_KEY_ID", "PUB_KEY_ID_1"),
    ];
    assert_check(&v3, &changes, Passes("did not sign")).await;

    let changes = [("WECHAT_API_V3_KEY", "")];
    assert_check(&v3, &changes, Passes("OVERDUE_WECHAT_API_V3_KEY is not set")).await;

    let changes = [("WECHAT_CERTIFICATE_FILES", &*own_certificate)];
    assert_check(&v3, &changes, Passes("the merchant's own certificate")).await;

    assert!(simulator.ledger().refunds().is_empty());
}

#[tokio::test]
async fn wrong_wechat_v2_credentials_are_explained() {
    let simulator = simulator().await;
    let v2 = simulator.wechat_v2_settings();
    let own_certificate = path_string(simulator.keys().merchant_certificate_file());

    for (name, value, expected) in [
        ("WECHAT_API_V2_KEY", API_V3_KEY, Fails("签名错误")),
        (
            "WECHAT_APPID",
            &format!("{APPID},wx1"),
            Fails("API v2, application wx1"),
        ),
        (
            "WECHAT_BASE_URL",
            &simulator.url(),
            Fails("check the merchant's certificate"),
        ),
        (
            "WECHAT_SERIAL_NO",
            MERCHANT_SERIAL,
            Invalid("cannot verify its responses"),
        ),
        (
            "WECHAT_API_V2_KEY",
            "short",
            Invalid("OVERDUE_WECHAT_API_V2_KEY has 5 bytes"),
        ),
        (
            "WECHAT_MCHID",
            "1900000001",
            Invalid("openssl pkcs12 -legacy -nodes -in '/"),
        ),
        (
            MERCHANT_CERTIFICATE,
            &own_certificate,
            Invalid("set OVERDUE_WECHAT_PRIVATE_KEY_FILE as well"),
        ),
    ] {
        assert_check(&v2, &[(name, value)], expected).await;
    }

    let key_as_path = [("WECHAT_API_V2_KEY", ""), ("WECHAT_API_V2_KEY_FILE", API_V2_KEY)];
    assert_check(&v2, &key_as_path, Invalid("must be a path")).await;

    assert!(simulator.ledger().refunds().is_empty());
}

#[tokio::test]
async fn wrong_wechat_v3_credentials_are_explained() {
    let simulator = simulator().await;
    let v3 = wechat_environment(&simulator);
    let keys = simulator.keys();
    let private_key = path_string(keys.merchant_key_file());
    let own_public_key = path_string(keys.merchant_public_key_file());
    let own_certificate = path_string(keys.merchant_certificate_file());
    let platform_certificate = path_string(keys.certificate_file(Signer::Certificate1));
    let key_content = std::fs::read_to_string(&private_key).unwrap();

    for (changes, expected) in [
        (
            &[("WECHAT_API_V3_KEY", API_V2_KEY)][..],
            Fails("the APIv3 key is wrong"),
        ),
        (
            &[(MERCHANT_CERTIFICATE, &platform_certificate)],
            Invalid("does not match the private key"),
        ),
        (
            &[
                (MERCHANT_CERTIFICATE, &private_key),
                ("WECHAT_PRIVATE_KEY_FILE", &own_certificate),
            ],
            Invalid("but the file contains a certificate"),
        ),
        (
            &[(MERCHANT_CERTIFICATE, &own_certificate), ("WECHAT_MCHID", "1900000001")],
            Invalid("belongs to merchant"),
        ),
        (
            &[(MERCHANT_CERTIFICATE, &own_certificate), ("WECHAT_SERIAL_NO", "5157")],
            Invalid("OVERDUE_WECHAT_SERIAL_NO is 5157"),
        ),
        (
            &[
                ("WECHAT_CERTIFICATE_FILES", &own_certificate),
                ("WECHAT_API_V3_KEY", ""),
            ],
            Invalid("the merchant's own certificate"),
        ),
        (
            &[
                ("WECHAT_PUBLIC_KEY_FILE", &own_public_key),
                ("WECHAT_PUBLIC_KEY_ID", "PUB_KEY_ID_1"),
            ],
            Invalid("own public key"),
        ),
        (&[("WECHAT_PRIVATE_KEY_FILE", &key_content)], Invalid("must be a path")),
    ] {
        assert_check(&v3, changes, expected).await;
    }

    assert!(simulator.ledger().refunds().is_empty());
}

#[tokio::test]
async fn swapped_alipay_key_files_are_explained() {
    let simulator = simulator().await;
    simulator.require_alipay_certificates();
    let key_mode = alipay_environment(&simulator);
    let certificate_mode = simulator.alipay_certificate_settings();
    let keys = simulator.keys();
    let public = path_string(keys.merchant_public_key_file());
    let application = path_string(keys.alipay_app_certificate_file());
    let alipay = path_string(keys.alipay_certificate_file());
    let root = path_string(keys.alipay_root_certificate_file());

    assert_check(&certificate_mode, &[], Passes("accepts the credentials")).await;
    assert_check(&key_mode, &[], Fails("the application is in certificate mode")).await;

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
        assert_check(settings, &[change], Invalid(expected)).await;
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

    let v2 = simulator.wechat_v2_settings();
    let v3 = wechat_environment(&simulator);
    let both_versions = [v3.clone(), v2.clone()].concat();
    let both_applications = format!("{APPID},{MINI_PROGRAM_APPID}");

    for (settings, appid, expected) in [
        (&v2, APPID, Fails("no working account has a payment")),
        (&v3, &both_applications, Fails("no working account has a payment")),
        (
            &both_versions,
            &both_applications,
            Passes("wechat has the payment of trade trade-1: 19.99 CNY"),
        ),
    ] {
        let mut command = check_command(settings, &[("WECHAT_APPID", appid)]);
        command.args(["--paid", "trade-1"]);
        assert_output(command, expected).await;
    }
}
