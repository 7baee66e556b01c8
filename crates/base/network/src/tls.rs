//! TLS for databases, whose URLs name their own certificate files and choose how much of the server's certificate is
//! verified. A named CA file replaces the system's CA certificates.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use support::text;

/// Returns the cryptography of all TLS connections.
#[expect(
    deprecated,
    reason = "ring lacks post-quantum key exchange, but also signs the requests to gateways"
)]
#[must_use]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// Error for a certificate or key file that cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot use {path}: {reason}")]
pub struct BadCertificates {
    /// Path of the file.
    pub path: String,
    /// Description of the problem.
    pub reason: String,
}

/// Content of the files in the URL.
#[derive(Clone, Default)]
pub struct Certificates {
    /// Trusted CA certificates. `None` means those of the system.
    pub root: Option<PemFile>,
    /// Client certificate and its private key.
    pub identity: Option<(PemFile, PemFile)>,
}

/// File with certificates or a key.
#[derive(Clone)]
pub struct PemFile {
    path: PathBuf,
    /// Content in PEM form.
    pub bytes: Vec<u8>,
}

/// Extent of the verification of a server's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verify {
    /// No verification: `allow`, `prefer` and `require`.
    Nothing,
    /// Verification of the signature: `verify-ca`.
    Authority,
    /// Verification of the signature and of the host name: `verify-full`.
    AuthorityAndName,
}

impl Certificates {
    /// Reads the CA file, and the client certificate with its key.
    pub fn read(root: Option<&Path>, identity: Option<&(PathBuf, PathBuf)>) -> Result<Self, BadCertificates> {
        let root = root.map(PemFile::read).transpose()?;
        let identity = match identity {
            Some((certificate, key)) => Some((PemFile::read(certificate)?, PemFile::read(key)?)),
            None => None,
        };

        Ok(Self { root, identity })
    }

    /// Returns the TLS configuration with this verification.
    pub fn client_config(&self, verify: Verify) -> Result<ClientConfig, BadCertificates> {
        let provider = Arc::new(provider());
        let inner = match verify {
            Verify::Nothing => None,
            Verify::Authority | Verify::AuthorityAndName => {
                let roots = Arc::new(self.roots()?);
                let verifier = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider)).build();
                Some(verifier.map_err(|error| self.unusable_root(&error.to_string()))?)
            }
        };

        let verifier = ServerVerifier {
            verify,
            inner,
            provider: Arc::clone(&provider),
        };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring supports the default TLS versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));

        let Some((certificate, key)) = &self.identity else {
            return Ok(builder.with_no_client_auth());
        };
        let chain = certificate.certificates()?;
        let private_key = PrivateKeyDer::from_pem_slice(&key.bytes).map_err(|error| key.error(&error.to_string()))?;

        builder
            .with_client_auth_cert(chain, private_key)
            .map_err(|error| key.error(&error.to_string()))
    }

    fn roots(&self) -> Result<RootCertStore, BadCertificates> {
        let mut store = RootCertStore::empty();
        let Some(root) = &self.root else {
            store.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            return Ok(store);
        };

        for certificate in root.certificates()? {
            store.add(certificate).map_err(|error| root.error(&error.to_string()))?;
        }

        Ok(store)
    }

    fn unusable_root(&self, reason: &str) -> BadCertificates {
        match &self.root {
            Some(root) => root.error(reason),
            None => {
                let advice = "install the package ca-certificates, or name a file in the URL with sslrootcert";
                file_error(Path::new("the system's store"), &format!("{reason}; {advice}"))
            }
        }
    }
}

impl PemFile {
    fn read(path: &Path) -> Result<Self, BadCertificates> {
        let bytes = text::read_bytes(path).map_err(|error| file_error(path, &error.to_string()))?;
        Ok(Self {
            path: path.to_owned(),
            bytes,
        })
    }

    /// Returns the certificates of the file, at least one.
    fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, BadCertificates> {
        let certificates: Vec<_> = CertificateDer::pem_slice_iter(&self.bytes)
            .collect::<Result<_, _>>()
            .map_err(|error| self.error(&error.to_string()))?;
        if certificates.is_empty() {
            return Err(self.error("the file contains no certificate"));
        }

        Ok(certificates)
    }

    fn error(&self, reason: &str) -> BadCertificates {
        file_error(&self.path, reason)
    }
}

fn file_error(path: &Path, reason: &str) -> BadCertificates {
    BadCertificates {
        path: path.display().to_string(),
        reason: reason.to_owned(),
    }
}

/// Verifier of the server's certificate for all values of `sslmode`. The verifier of rustls alone always checks both
/// the CA's signature and the host name, but `verify-ca` ignores the name, and weaker modes ignore both.
#[derive(Debug)]
struct ServerVerifier {
    verify: Verify,
    /// Verifier of rustls. `None` means that nothing is verified.
    inner: Option<Arc<WebPkiServerVerifier>>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(inner) = &self.inner else {
            return Ok(ServerCertVerified::assertion());
        };

        match inner.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now) {
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.verify == Verify::Authority => Ok(ServerCertVerified::assertion()),
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        rustls::crypto::verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
