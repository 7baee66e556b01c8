//! TLS to the broker.

use std::io;
use std::path::Path;

use futures_util::io::{AsyncRead, AsyncWrite};
use network::ca;
use rustls_connector::rustls_pki_types::pem::PemObject;
use rustls_connector::rustls_pki_types::{CertificateDer, PrivateKeyDer};
use rustls_connector::{AsyncTlsStream, RustlsConnector, RustlsConnectorConfig};
use support::text;

use crate::BrokerError;

/// Certificates and keys, read from files.
#[derive(Clone, Default)]
pub(crate) struct Tls {
    /// CA certificates (PEM), in addition to the system's and those of the process.
    ca_certificates: Vec<u8>,
    /// Certificate and private key of the client (PEM).
    identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl Tls {
    /// Adds the CA certificates in this file.
    pub(crate) fn trust(&mut self, file: &Path) -> Result<(), BrokerError> {
        let pem = read(file)?;
        if std::str::from_utf8(&pem).is_err() {
            return Err(certificate_error(file, "it is not in PEM form"));
        }

        self.ca_certificates.extend(pem);
        // The next file must start on a new line.
        self.ca_certificates.push(b'\n');
        Ok(())
    }

    /// Checks that there is at least one CA certificate with which to verify the broker.
    pub(crate) fn check_ca_certificates(&self) -> Result<(), BrokerError> {
        if self.ca_certificates.is_empty() && !ca::has_certificates() {
            return Err(certificate_error(
                Path::new("the system's store"),
                &ca::NoCaCertificates.to_string(),
            ));
        }

        Ok(())
    }

    /// Sets the certificate that the client presents to the broker.
    pub(crate) fn set_identity(&mut self, certificate: &Path, key: &Path) -> Result<(), BrokerError> {
        self.identity = Some((read(certificate)?, read(key)?));
        Ok(())
    }

    /// Adds TLS to a connection, and verifies that the broker's certificate is valid for this host.
    pub(crate) async fn secure<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
        &self,
        host: &str,
        stream: S,
    ) -> io::Result<AsyncTlsStream<S>> {
        self.connector()?.connect_async(host, stream).await
    }

    fn connector(&self) -> io::Result<RustlsConnector> {
        let configured = [certificates(&self.ca_certificates)?, ca::installed().to_vec()].concat();

        // A failure to load the system's certificates is ignored, because the CA certificates from files may suffice.
        let mut config = RustlsConnectorConfig::new_with_native_certs().unwrap_or_default();
        config.add_parsable_certificates(configured);

        let Some((certificate, key)) = &self.identity else {
            return config.connector_with_no_client_auth();
        };

        let key = PrivateKeyDer::from_pem_slice(key).map_err(invalid)?;
        config.connector_with_single_cert(certificates(certificate)?, key)
    }
}

fn certificates(pem: &[u8]) -> io::Result<Vec<CertificateDer<'static>>> {
    CertificateDer::pem_slice_iter(pem)
        .collect::<Result<_, _>>()
        .map_err(invalid)
}

fn invalid(error: rustls_connector::rustls_pki_types::pem::Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn read(file: &Path) -> Result<Vec<u8>, BrokerError> {
    text::read_bytes(file).map_err(|error| certificate_error(file, &error.to_string()))
}

fn certificate_error(file: &Path, reason: &str) -> BrokerError {
    BrokerError::BadCertificates {
        path: file.display().to_string(),
        reason: reason.to_owned(),
    }
}
