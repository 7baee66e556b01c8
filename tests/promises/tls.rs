//! TLS connections to PostgreSQL, RabbitMQ and HTTP services. The servers use the test CA that `make up` creates.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tests::{EndpointFile, Receiver, World, endpoint, env, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio_rustls::TlsAcceptor;
use url::Url;

use crate::database::{host_and_port, session_properties};
use crate::webhooks::{publish_closed_events, single_id};

/// Returns the TLS URL in the environment variable `name`, with this test's database or virtual host.
pub(crate) fn tls_url(name: &str, world: &World) -> String {
    let mut url: Url = env(name).parse().unwrap();
    url.set_path(&world.vhost);
    url.to_string()
}

async fn assert_certificate_is_rejected(world: &World, database_url: &str, amqp_url: &str) {
    let arguments = ["run", "--database-url", database_url, "--amqp-url", amqp_url];
    let output = world.run_cli(&arguments).await;

    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{stderr}");
    assert!(stderr.contains("certificate"), "{stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_an_untrusted_certificate_is_rejected() {
    let world = World::new().await;
    let database = tls_url("OVERDUE_TEST_TLS_DATABASE_URL", &world);
    let amqp = tls_url("OVERDUE_TEST_TLS_AMQP_URL", &world);

    // The system does not trust the test CA.
    assert_certificate_is_rejected(&world, &world.database_url, &amqp).await;
    let (without_ca, _) = database.split_once("&sslrootcert").unwrap();
    assert_certificate_is_rejected(&world, without_ca, &world.amqp_url).await;

    // The CA is trusted, but the certificate is for another host name.
    let wrong_host = database.replace("@localhost", "@127.0.0.1");
    assert_certificate_is_rejected(&world, &wrong_host, &world.amqp_url).await;
    world.close().await;
}

/// Returns a command that finds no CA certificates, as on a minimal Debian without the `ca-certificates` package.
fn command_without_cas(world: &World, arguments: &[&str]) -> Command {
    let mut command = world.command(arguments);
    command.env("SSL_CERT_FILE", "/nowhere").env_remove("SSL_CERT_DIR");
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_ca_certificates_are_reported_only_if_tls_is_used() {
    let world = World::new().await;
    let run_with_gateway = |url: &str| {
        let mut command = command_without_cas(&world, &["run", "--listen", "127.0.0.1:0"]);
        command
            .env("OVERDUE_HTTP_GATEWAY_URL", url)
            .env("OVERDUE_HTTP_GATEWAY_SECRET", "7".repeat(32))
            .env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
        command
    };

    // HTTPS needs CA certificates.
    let output = run_with_gateway("https://127.0.0.1:9").output().await.unwrap();
    crate::commands::assert_fails_with(&output, 2, "install the package ca-certificates");

    // Plain HTTP and the health check do not.
    let process = world.start_command(run_with_gateway("http://127.0.0.1:9"));
    let base = process.http_base().await;
    let arguments = ["healthcheck", "--listen", base.trim_start_matches("http://")];
    let check = command_without_cas(&world, &arguments).output().await.unwrap();
    assert!(check.status.success(), "{check:?}");
    assert!(check.stderr.is_empty(), "{check:?}");
    process.stop().await;

    // AMQPS needs them, and `OVERDUE_CA_FILE` can provide them.
    let mut verify = command_without_cas(&world, &["topology", "verify"]);
    verify
        .env("OVERDUE_AMQP_URL", tls_url("OVERDUE_TEST_TLS_AMQP_URL", &world))
        .env_remove("OVERDUE_MANAGEMENT_URL");
    let output = verify.output().await.unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{stderr}");
    assert!(stderr.contains("install the package ca-certificates"), "{stderr}");

    verify.env("OVERDUE_CA_FILE", env("OVERDUE_TEST_TLS_CA_FILE"));
    let output = verify.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    world.close().await;
}

/// Returns a TLS acceptor that presents this certificate.
fn acceptor(certificate: impl AsRef<Path>, key: impl AsRef<Path>) -> TlsAcceptor {
    let certificate = CertificateDer::from_pem_file(certificate).unwrap();
    let key = PrivateKeyDer::from_pem_file(key).unwrap();

    let provider = Arc::new(network::tls::provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)
        .unwrap();
    TlsAcceptor::from(Arc::new(config))
}

/// Starts a proxy for PostgreSQL that terminates TLS with a different certificate, and returns its port.
async fn start_intercepting_proxy(database: String) -> u16 {
    let [certificate, key] = ["CERT", "KEY"].map(|name| env(&format!("OVERDUE_TEST_TLS_CLIENT_{name}_FILE")));
    let acceptor = acceptor(certificate, key);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();

    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            let database = database.clone();
            tokio::spawn(async move {
                // Read PostgreSQL's 8-byte `SSLRequest`, and accept it.
                client.read_exact(&mut [0; 8]).await?;
                client.write_all(b"S").await?;
                let mut client = acceptor.accept(client).await?;
                copy_bidirectional(&mut client, &mut TcpStream::connect(database).await?).await
            });
        }
    });
    port
}

/// Neon's URLs use these options: the certificate is not verified, and the login is bound to the TLS channel instead.
#[tokio::test(flavor = "multi_thread")]
async fn channel_binding_detects_an_intercepting_proxy() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;

    let mut url: Url = world.database_url.parse().unwrap();
    url.set_query(Some("sslmode=require&channel_binding=require"));
    let session = session_properties(url.as_str()).await;
    assert!(session.iter().any(|(name, value)| *name == "TLS" && value != "none"));

    let mut run = world.command(&["run"]);
    run.env("OVERDUE_DATABASE_URL", url.as_str());
    let program = world.start_command(run);
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;
    program.terminate().await;

    let proxy_port = start_intercepting_proxy(host_and_port(&world.database_url)).await;
    url.set_port(Some(proxy_port)).unwrap();
    let migrate = async |url: &Url| world.run_cli(&["migrate", "--database-url", url.as_str()]).await;
    let output = migrate(&url).await;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(3), "{stderr}");
    assert!(stderr.contains("channel binding"), "{stderr}");

    // Without channel binding, the proxy goes unnoticed.
    url.set_query(Some("sslmode=require"));
    assert!(migrate(&url).await.status.success());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ca_of_a_url_replaces_those_of_the_system() {
    let world = World::without_broker().await;
    let other_ca = PrivateCa::new(&world).await;
    let mut url: Url = tls_url("OVERDUE_TEST_TLS_DATABASE_URL", &world).parse().unwrap();

    // With a time zone in its URL, a shop's database is reached through sqlx alone.
    let prisma = format!("sslcert={}/ca.pem", other_ca.folder.display());
    for (ca, is_rejected) in [("", false), (prisma.as_str(), true)] {
        url.set_query(Some(&format!("timezone=UTC&sslaccept=strict&{ca}")));
        let mut command = world.command(&["shop", "init", url.as_str()]);
        command.env("SSL_CERT_FILE", env("OVERDUE_TEST_TLS_CA_FILE"));
        let output = command.output().await.unwrap();

        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(stderr.contains("invalid peer certificate"), is_rejected, "{stderr}");
    }

    world.close().await;
}

/// A private CA (`ca.pem`) and its certificate for localhost (`server.pem`), in a folder that is deleted on drop.
struct PrivateCa {
    folder: PathBuf,
}

impl PrivateCa {
    async fn new(world: &World) -> Self {
        let folder = std::env::temp_dir().join(format!("overdue-test-company-{}", world.vhost));
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(
            folder.join("server.ext"),
            "subjectAltName=DNS:localhost\nbasicConstraints=CA:FALSE\n",
        )
        .unwrap();

        for arguments in [
            "req -x509 -newkey rsa:2048 -nodes -subj /CN=company -keyout ca.key -out ca.pem",
            "req -newkey rsa:2048 -nodes -subj /CN=localhost -keyout server.key -out server.csr",
            "x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile server.ext -out server.pem",
        ] {
            let openssl = Command::new("openssl")
                .args(arguments.split(' '))
                .current_dir(&folder)
                .output()
                .await
                .unwrap();
            assert!(openssl.status.success(), "{openssl:?}");
        }

        Self { folder }
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder.join(name)).unwrap()
    }

    /// Starts a TLS proxy in front of the HTTP server at `url`, and returns the proxy's URL.
    async fn start_https_proxy(&self, url: &str) -> Url {
        let mut url: Url = url.parse().unwrap();
        let target = (url.host_str().unwrap().to_owned(), url.port_or_known_default().unwrap());
        let acceptor = acceptor(self.folder.join("server.pem"), self.folder.join("server.key"));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();

        url.set_scheme("https").unwrap();
        url.set_host(Some("localhost")).unwrap();
        url.set_port(Some(listener.local_addr().unwrap().port())).unwrap();

        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let acceptor = acceptor.clone();
                let target = target.clone();
                tokio::spawn(async move {
                    let mut client = acceptor.accept(client).await?;
                    copy_bidirectional(&mut client, &mut TcpStream::connect(target).await?).await
                });
            }
        });
        url
    }
}

impl Drop for PrivateCa {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_client_trusts_the_certificates_in_the_ca_file() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let ca = PrivateCa::new(&world).await;
    let file = ca.folder.join("authorities.pem");
    let broker_ca = std::fs::read_to_string(env("OVERDUE_TEST_TLS_CA_FILE")).unwrap();
    std::fs::write(&file, ca.read("ca.pem") + &broker_ca).unwrap();

    let service = ca.start_https_proxy(&receiver.url()).await;
    let endpoints = EndpointFile::create(&world, &[endpoint("shop", service.as_str(), "")]);
    let command = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command
            .env("OVERDUE_AMQP_URL", tls_url("OVERDUE_TEST_TLS_AMQP_URL", &world))
            .env("OVERDUE_CA_FILE", &file);
        command
    };

    // RabbitMQ and its management API.
    let declared = command(&["topology", "declare", "--webhooks", endpoints.path()])
        .output()
        .await
        .unwrap();
    assert!(declared.status.success(), "{declared:?}");

    let management = ca.start_https_proxy(&env("OVERDUE_MANAGEMENT_URL")).await;
    let mut verify = command(&["topology", "verify", "--webhooks", endpoints.path()]);
    let verified = verify
        .env("OVERDUE_MANAGEMENT_URL", management.as_str())
        .output()
        .await
        .unwrap();
    assert!(verified.status.success(), "{verified:?}");

    // Webhooks.
    let process = world.start_command(command(&["run", "--only", "webhooks", "--webhooks", endpoints.path()]));
    process.wait_for_log("running").await;
    publish_closed_events(&world, single_id("e-1")).await;
    eventually("the event has arrived", async || !receiver.received().is_empty()).await;
    process.stop().await;

    // The payment service. The receiver does not sign its responses, but the request reaches it over TLS.
    let mut base = service;
    base.set_query(None);
    let mut verify = command(&["gateway", "verify"]);
    verify
        .env("OVERDUE_HTTP_GATEWAY_URL", base.as_str())
        .env("OVERDUE_HTTP_GATEWAY_SECRET", "a".repeat(32));
    let verified = verify.output().await.unwrap();
    assert!(receiver.received().len() > 1, "{verified:?}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unusable_ca_file_is_rejected_with_its_name_and_the_reason() {
    let world = World::new().await;
    let ca = PrivateCa::new(&world).await;
    let file = ca.folder.join("authorities.pem");
    let verify = async |content: String| {
        std::fs::write(&file, content).unwrap();
        let output = world
            .command(&["topology", "verify"])
            .env("OVERDUE_CA_FILE", &file)
            .output()
            .await
            .unwrap();
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    };

    for (content, reason) in [
        (String::new(), "it is empty"),
        (ca.read("ca.pem") + &ca.read("ca.key"), "private key"),
        (ca.read("server.pem"), "CN=localhost"),
    ] {
        let (code, stderr) = verify(content).await;
        assert_eq!(code, Some(2), "{stderr}");
        for expected in [reason, "OVERDUE_CA_FILE", "authorities.pem"] {
            assert!(stderr.contains(expected), "{stderr}");
        }
    }

    // If the file also contains a CA certificate, the unusable one is only reported.
    let (code, stderr) = verify(ca.read("server.pem") + &ca.read("ca.pem")).await;
    assert_eq!(code, Some(0), "{stderr}");
    assert!(stderr.contains("certificate 1 (CN=localhost)"), "{stderr}");

    // Commands that need no TLS, such as a container's health check, do not read the file.
    let openapi = world
        .command(&["openapi"])
        .env("OVERDUE_CA_FILE", "/nowhere/ca.pem")
        .output()
        .await
        .unwrap();
    assert!(openapi.status.success(), "{openapi:?}");
    world.close().await;
}
