//! Authentication and TLS for connections to the shop's database.

use std::path::PathBuf;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tests::{MySqlKind, World};
use tokio::process::Command;

use crate::shop::Shop;
use crate::support::process::{assert_contains_all, output_of};

const CHECK_PASSED: &str = "No test failed";

/// Folder with the CAs `own.pem` and `other.pem`, and a certificate for `localhost` that the first has signed.
struct Certificates(PathBuf);

impl Certificates {
    fn create(world: &World) -> Self {
        let files = Self(std::env::temp_dir().join(format!("overdue-tls-{}", world.vhost)));
        std::fs::create_dir_all(&files.0).unwrap();

        let own_ca = files.create_ca("own.pem");
        files.create_ca("other.pem");

        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::new(["localhost".to_owned()])
            .unwrap()
            .signed_by(&key, &own_ca)
            .unwrap();
        std::fs::write(files.path("cert.pem"), certificate.pem()).unwrap();
        std::fs::write(files.path("key.pem"), key.serialize_pem()).unwrap();
        files
    }

    fn create_ca(&self, name: &str) -> CertifiedIssuer<'static, KeyPair> {
        let mut parameters = CertificateParams::default();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.distinguished_name.push(DnType::CommonName, name);

        let ca = CertifiedIssuer::self_signed(parameters, KeyPair::generate().unwrap()).unwrap();
        std::fs::write(self.path(name), ca.pem()).unwrap();
        ca
    }

    fn path(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }

    fn server_options(&self) -> [String; 3] {
        [("ca", "own.pem"), ("cert", "cert.pem"), ("key", "key.pem")]
            .map(|(option, file)| format!("--ssl-{option}={}", self.path(file)))
    }
}

impl Drop for Certificates {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn check_command(world: &World, shop: &Shop, url: &str) -> Command {
    let mut command = shop.command(world, &["shop", "check", &shop.file_path()]);
    command.env("OVERDUE_SHOP_DATABASE_URL", url);
    command
}

async fn assert_prints(command: Command, expected: &[&str]) {
    assert_contains_all(&output_of(command).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_named_ca_is_trusted() {
    let world = World::without_broker().await;
    let files = Certificates::create(&world);
    let shop = Shop::open_with(&world, "mall", &files.server_options().each_ref().map(String::as_str)).await;
    shop.execute("create user u@'127.0.0.1' identified by 'secret' require x509; grant all on mall.* to u@'127.0.0.1'")
        .await;

    for (host, mode, ca, expected) in [
        ("127.0.0.1", "verify-ca", "own.pem", CHECK_PASSED),
        ("localhost", "verify-full", "own.pem", CHECK_PASSED),
        ("127.0.0.1", "verify-full", "own.pem", "needs a host name"),
        ("127.0.0.1", "verify-ca", "other.pem", "UnknownIssuer"),
        ("localhost", "verify-full", "other.pem", "UnknownIssuer"),
        ("127.0.0.1", "require", "other.pem", "UnknownIssuer"),
    ] {
        let [ca, cert, key] = [ca, "cert.pem", "key.pem"].map(|name| files.path(name));
        let tls = format!("sslmode={mode}&sslrootcert={ca}&sslcert={cert}&sslkey={key}");
        let url = format!("mysql://u:secret@{host}:{}/mall?{tls}", shop.server.port);

        let mut command = check_command(&world, &shop, &url);
        // The system trusts the server's CA, which must not count if the URL names another one.
        command.env("SSL_CERT_FILE", files.path("own.pem"));
        assert_prints(command, &[expected]).await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_common_cipher_the_default_mode_warns_and_required_tls_fails() {
    let world = World::without_broker().await;
    let files = Certificates::create(&world);
    let [ca, cert, key] = files.server_options();
    let options = [
        &ca,
        &cert,
        &key,
        "--tls-version=TLSv1.2",
        "--ssl-cipher=ECDHE-ECDSA-AES128-CCM",
    ];
    let shop = Shop::open_with(&world, "mall", &options).await;

    assert_prints(
        check_command(&world, &shop, &shop.url()),
        &[CHECK_PASSED, "not encrypted"],
    )
    .await;

    for tls in [
        "sslmode=require",
        "useSSL=true",
        &format!("ssl-ca={}", files.path("own.pem")),
    ] {
        let command = check_command(&world, &shop, &format!("{}?{tls}", shop.url()));
        assert_prints(command, &["the URL requires TLS", "ECDHE", "sslmode=disable"]).await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jdbc_url_logs_in_without_tls_and_supplies_the_zone() {
    let world = World::without_broker().await;
    let options: &[&str] = if matches!(MySqlKind::selected(), MySqlKind::MySql(_)) {
        &["--tls-version="]
    } else {
        &[]
    };
    let shop = Shop::open_with(&world, "mall", options).await;
    shop.edit_file(&[("time_zone =", "# time_zone =")]);

    // MySQL has not cached the login of a new user, as after a restart.
    shop.execute("create user u@'127.0.0.1' identified by 'Mall%2024'; grant all on mall.* to u@'127.0.0.1'")
        .await;
    let url = |password: &str| {
        let options = "useUnicode=true&serverTimezone=Asia/Tokyo&useSSL=false";
        format!(
            "jdbc:mysql://127.0.0.1:{}/mall?{options}&user=u&password={password}",
            shop.server.port
        )
    };

    // The `%` in the password must be percent-encoded.
    let valid_url = url("Mall%252024");
    let command = check_command(&world, &shop, &valid_url);
    assert_prints(command, &[CHECK_PASSED, "created 2026-01-05T01:00:00Z"]).await;

    let command = world.command(&["shop", "init", &valid_url]);
    assert_prints(command, &["\ntime_zone = \"Asia/Tokyo\""]).await;

    let command = check_command(&world, &shop, &url("Mall%2024"));
    assert_prints(command, &["Access denied", "%25"]).await;

    let command = check_command(&world, &shop, &format!("{}?sslmode=require", shop.url()));
    assert_prints(command, &["the URL requires TLS"]).await;
    world.close().await;
}
