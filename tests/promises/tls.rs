//! TLS to both servers, with the throw-away authority that `make up` makes.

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

use crate::database::{seen, server};
use crate::webhooks::{announce, one};

/// This world's place at the server that `name` tells the TLS address of.
pub(crate) fn tls_url(name: &str, world: &World) -> String {
    let mut url: Url = env(name).parse().unwrap();
    url.set_path(&world.vhost);
    url.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_cannot_prove_who_it_is_is_refused() {
    let world = World::new().await;
    let (database, amqp) = (
        tls_url("OVERDUE_TEST_TLS_DATABASE_URL", &world),
        tls_url("OVERDUE_TEST_TLS_AMQP_URL", &world),
    );
    let run = async |database: &str, amqp: &str| {
        let output = world
            .run_cli(&["run", "--database-url", database, "--amqp-url", amqp])
            .await;
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    };
    // An authority that this machine does not know.
    let (code, text) = run(&world.database_url, &amqp).await;
    assert_eq!(code, Some(3), "{text}");
    assert!(text.contains("certificate"), "{text}");
    let without_root = database.replace(&database[database.find("&sslrootcert").unwrap()..], "");
    let (code, text) = run(&without_root, &world.amqp_url).await;
    assert_eq!(code, Some(3), "{text}");
    assert!(text.contains("certificate"), "{text}");
    // The right authority, but a certificate for another name.
    let (code, text) = run(&database.replace("@localhost", "@127.0.0.1"), &world.amqp_url).await;
    assert_eq!(code, Some(3), "{text}");
    assert!(text.contains("certificate"), "{text}");
    world.close().await;
}

/// As on a minimal Debian, where the package ca-certificates is missing.
#[tokio::test(flavor = "multi_thread")]
async fn without_certificates_only_what_needs_them_is_refused_and_they_are_named() {
    let world = World::new().await;
    let command = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("SSL_CERT_FILE", "/nowhere").env_remove("SSL_CERT_DIR");
        command
    };
    let run = |gateway: &str| {
        let mut run = command(&["run", "--listen", "127.0.0.1:0"]);
        run.env("OVERDUE_HTTP_GATEWAY_URL", gateway)
            .env("OVERDUE_HTTP_GATEWAY_SECRET", "7".repeat(32));
        run.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
        run
    };
    let refused = run("https://127.0.0.1:9").output().await.unwrap();
    crate::commands::refused(&refused, 2, "install the package ca-certificates");
    let process = world.start_command(run("http://127.0.0.1:9"));
    let base = process.http_base().await;
    let check = command(&["healthcheck", "--listen", base.trim_start_matches("http://")])
        .output()
        .await
        .unwrap();
    assert!(check.status.success() && check.stderr.is_empty(), "{check:?}");
    process.stop().await;

    let amqp = tls_url("OVERDUE_TEST_TLS_AMQP_URL", &world);
    let verify = async |url: &str, authorities: Option<String>| {
        let mut verify = command(&["topology", "verify"]);
        verify.env("OVERDUE_AMQP_URL", url).env_remove("OVERDUE_MANAGEMENT_URL");
        let output = verify
            .envs(authorities.map(|file| ("OVERDUE_CA_FILE", file)))
            .output()
            .await
            .unwrap();
        (
            output.status.success(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    };
    let (is_verified, said) = verify(&amqp, None).await;
    assert!(
        !is_verified && said.contains("install the package ca-certificates"),
        "{said}"
    );
    let (is_verified, said) = verify(&amqp, Some(env("OVERDUE_TEST_TLS_CA_FILE"))).await;
    assert!(is_verified, "{said}");
    world.close().await;
}

/// A server that proves itself with this certificate.
fn acceptor(certificate: impl AsRef<Path>, key: impl AsRef<Path>) -> TlsAcceptor {
    let certificate = CertificateDer::from_pem_file(certificate).unwrap();
    let key = PrivateKeyDer::from_pem_file(key).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap();
    let config = builder
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)
        .unwrap();
    TlsAcceptor::from(Arc::new(config))
}

/// Starts a server between the program and PostgreSQL that has another certificate and forwards everything. Returns its
/// port.
async fn man_in_the_middle(database: String) -> u16 {
    let [certificate, key] = ["CERT", "KEY"].map(|name| env(&format!("OVERDUE_TEST_TLS_CLIENT_{name}_FILE")));
    let acceptor = acceptor(certificate, key);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let (acceptor, database) = (acceptor.clone(), database.clone());
            tokio::spawn(async move {
                // The wish for TLS, and his consent.
                client.read_exact(&mut [0; 8]).await?;
                client.write_all(b"S").await?;
                let mut client = acceptor.accept(client).await?;
                copy_bidirectional(&mut client, &mut TcpStream::connect(database).await?).await
            });
        }
    });
    port
}

/// As Neon writes its URLs: the certificate is not verified, and the login is bound to the channel instead.
#[tokio::test(flavor = "multi_thread")]
async fn a_login_that_is_bound_to_its_channel_is_made_with_nobody_but_the_server() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let mut url: Url = world.database_url.parse().unwrap();
    url.set_query(Some("sslmode=require&channel_binding=require"));
    assert!(
        seen(url.as_str())
            .await
            .iter()
            .any(|(name, value)| *name == "TLS" && value != "none")
    );
    let mut run = world.command(&["run"]);
    run.env("OVERDUE_DATABASE_URL", url.as_str());
    let program = world.start_command(run);
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;
    program.terminate().await;

    url.set_port(Some(man_in_the_middle(server(&world.database_url)).await))
        .unwrap();
    let migrate = async |url: &Url| world.run_cli(&["migrate", "--database-url", url.as_str()]).await;
    let refused = migrate(&url).await;
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        refused.status.code() == Some(3) && said.contains("channel binding"),
        "{said}"
    );
    url.set_query(Some("sslmode=require"));
    assert!(migrate(&url).await.status.success(), "without it he is not noticed");
    world.close().await;
}

/// An authority of a company (`ca.pem`), and the certificate that it has given to a server on this machine. The folder is deleted in the end.
struct Company(PathBuf);

impl Company {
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
        Self(folder)
    }

    /// The content of one of its files.
    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.join(name)).unwrap()
    }

    /// Puts TLS before an HTTP server, and returns the URL that leads there.
    async fn https(&self, url: &str) -> Url {
        let mut url: Url = url.parse().unwrap();
        let target = (url.host_str().unwrap().to_owned(), url.port_or_known_default().unwrap());
        let acceptor = acceptor(self.0.join("server.pem"), self.0.join("server.key"));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        url.set_scheme("https").unwrap();
        url.set_host(Some("localhost")).unwrap();
        url.set_port(Some(listener.local_addr().unwrap().port())).unwrap();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let (acceptor, target) = (acceptor.clone(), target.clone());
                tokio::spawn(async move {
                    let mut client = acceptor.accept(client).await?;
                    copy_bidirectional(&mut client, &mut TcpStream::connect(target).await?).await
                });
            }
        });
        url
    }
}

impl Drop for Company {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_client_trusts_the_authorities_of_the_company() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let company = Company::new(&world).await;
    let file = company.0.join("authorities.pem");
    let of_the_broker = std::fs::read_to_string(env("OVERDUE_TEST_TLS_CA_FILE")).unwrap();
    std::fs::write(&file, company.read("ca.pem") + &of_the_broker).unwrap();
    let service = company.https(&receiver.url()).await;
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
    let management = company.https(&env("OVERDUE_MANAGEMENT_URL")).await;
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
    announce(&world, one("e-1")).await;
    eventually("the event has arrived", async || !receiver.received().is_empty()).await;
    process.stop().await;
    // Services that sign their answers. This one does not, but it is reached.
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
async fn a_file_of_authorities_that_cannot_be_used_is_refused_by_name() {
    let world = World::new().await;
    let company = Company::new(&world).await;
    let file = company.0.join("authorities.pem");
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
        (company.read("ca.pem") + &company.read("ca.key"), "private key"),
        (company.read("server.pem"), "CN=localhost"),
    ] {
        let (code, text) = verify(content).await;
        let names_all = [reason, "OVERDUE_CA_FILE", "authorities.pem"]
            .iter()
            .all(|part| text.contains(part));
        assert!(code == Some(2) && names_all, "{text}");
    }
    let (code, text) = verify(company.read("server.pem") + &company.read("ca.pem")).await;
    assert!(
        code == Some(0) && text.contains("certificate 1 (CN=localhost)"),
        "the other one is of use: {text}"
    );
    // The health check of a container must not depend on it.
    let openapi = world
        .command(&["openapi"])
        .env("OVERDUE_CA_FILE", "/nowhere/ca.pem")
        .output()
        .await
        .unwrap();
    assert!(openapi.status.success(), "{openapi:?}");
    world.close().await;
}
