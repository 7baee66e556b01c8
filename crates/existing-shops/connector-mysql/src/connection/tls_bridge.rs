//! TLS that trusts only the CA in `sslrootcert`.
//!
//! sqlx always adds the system's CA certificates, and accepts neither a custom verifier nor an open stream. So this
//! module makes the TLS connection to the server, and sqlx connects to it through a loopback port that accepts one
//! client. The loopback connection uses TLS too, with a one-time key: the driver then logs in as it does over TLS, no
//! packet needs rewriting, and no other process can use the bridge.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use rcgen::{CertifiedKey, KeyPair};
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use sqlx::ConnectOptions as _;
use sqlx::error::BoxDynError;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection, MySqlSslMode};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// TCP or Unix-domain stream.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Connects to the server in `options` with this TLS configuration. `login` has the same options without an address.
pub(super) async fn connect(
    options: &MySqlConnectOptions,
    login: MySqlConnectOptions,
    config: ClientConfig,
) -> Result<MySqlConnection, sqlx::Error> {
    let key = rcgen::generate_simple_self_signed(["localhost".to_owned()]).map_err(io::Error::other)?;
    let acceptor = acceptor(&key).map_err(io::Error::other)?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let local = login
        .host("127.0.0.1")
        .port(listener.local_addr()?.port())
        .ssl_mode(MySqlSslMode::Required)
        .ssl_client_cert_from_pem(key.cert.pem())
        .ssl_client_key_from_pem(key.signing_key.serialize_pem());

    let bridging = async {
        let mut server = open(options).await?;
        let (mut driver, _) = listener.accept().await?;
        driver.set_nodelay(true)?;

        // The server's greeting and the driver's request for TLS are the only packets in plain text.
        forward_packet(&mut server, &mut driver).await?;
        forward_packet(&mut driver, &mut server).await?;

        let name = ServerName::try_from(options.get_host().to_owned()).map_err(io::Error::other)?;
        let mut server = TlsConnector::from(Arc::new(config)).connect(name, server).await?;
        let mut driver = acceptor.accept(driver).await?;

        // A later error ends both streams, and appears in the call that uses the connection.
        tokio::spawn(async move { copy_bidirectional(&mut driver, &mut server).await });
        Ok(())
    };

    let (connection, ()) = tokio::try_join!(local.connect(), bridging)?;
    Ok(connection)
}

/// Returns a TLS server that has this key, and accepts only a client with the same one.
fn acceptor(key: &CertifiedKey<KeyPair>) -> Result<TlsAcceptor, BoxDynError> {
    let provider = Arc::new(network::tls::provider());
    let mut roots = RootCertStore::empty();
    roots.add(key.cert.der().clone())?;
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider)).build()?;

    let private = PrivateKeyDer::Pkcs8(key.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_single_cert(vec![key.cert.der().clone()], private)?;

    Ok(Arc::new(config).into())
}

async fn open(options: &MySqlConnectOptions) -> io::Result<Box<dyn Stream>> {
    if let Some(socket) = options.get_socket() {
        return Ok(Box::new(UnixStream::connect(socket).await?));
    }

    let stream = TcpStream::connect((options.get_host(), options.get_port())).await?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

/// Copies one packet, whose header has three bytes of length and a sequence number.
async fn forward_packet(from: &mut impl Stream, to: &mut impl Stream) -> io::Result<()> {
    let header = from.read_u32_le().await?;
    let payload_length = u64::from(header & 0x00ff_ffff);

    let mut packet = header.to_le_bytes().to_vec();
    from.take(payload_length).read_to_end(&mut packet).await?;

    to.write_all(&packet).await
}
