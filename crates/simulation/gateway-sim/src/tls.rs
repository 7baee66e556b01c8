//! TLS with an optional client certificate, which refunds of WeChat Pay v2 require.

use std::sync::Arc;

use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::PrivatePkcs8KeyDer;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use crate::Keys;

/// First byte of a TLS handshake record. No HTTP method starts with it.
const HANDSHAKE: u8 = 0x16;

/// Builds the server's side of TLS. The only client certificate that the test CA has issued is the merchant's.
pub(crate) fn acceptor(keys: &Keys) -> anyhow::Result<TlsAcceptor> {
    #[expect(deprecated, reason = "the simulator needs no post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());

    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(keys.certificates("ca")?);
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
        .allow_unauthenticated()
        .build()?;

    let key = PrivatePkcs8KeyDer::from(keys.read("server", "der")?);
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_single_cert(keys.certificates("server")?, key.into())?;

    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// Returns true if the client starts with a TLS handshake. No data is consumed.
pub(crate) async fn starts_with_handshake(stream: &TcpStream) -> bool {
    let mut first = [0];
    stream.peek(&mut first).await.is_ok() && first == [HANDSHAKE]
}
