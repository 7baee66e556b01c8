//! CA certificates that a process trusts in addition to the system's, such as a company's own. Start with
//! [`CaBundle::read`].
//!
//! [`http_client`] creates the HTTP clients that trust them, and [`check_url`] reports machines that have none.
//! Database connections use [`crate::tls`] instead.
//!
//! The certificates are stored in a global, because all TLS clients of a process trust the same ones. A client that is
//! created before [`CaBundle::install`] does not trust them.

mod certificates;

use std::path::Path;
use std::sync::OnceLock;

use reqwest::{Certificate, Client, ClientBuilder, Error, Url};
use rustls::pki_types::CertificateDer;
use support::text;

/// The CA certificates that were read from one file, and the reasons why its other certificates are unusable.
#[derive(Debug)]
pub struct CaBundle {
    certificates: Vec<CertificateDer<'static>>,
    unusable: Vec<String>,
}

static INSTALLED: OnceLock<Vec<CertificateDer<'static>>> = OnceLock::new();

impl CaBundle {
    /// Reads a file with one or several certificates in PEM form, or one in DER form.
    pub fn read(file: &Path) -> Result<Self, String> {
        let bytes = text::read_bytes(file).map_err(|error| error.to_string())?;

        let mut usable = Vec::new();
        let mut unusable = Vec::new();
        for certificate in certificates::parse(&bytes)? {
            match certificate {
                Ok(certificate) => usable.push(certificate),
                Err(reason) => unusable.push(reason),
            }
        }

        if usable.is_empty() {
            return Err(unusable.join("; "));
        }

        Ok(Self {
            certificates: usable,
            unusable,
        })
    }

    /// Returns the reason for each certificate of the file that cannot be used.
    #[must_use]
    pub fn unusable(&self) -> &[String] {
        &self.unusable
    }

    /// Makes the process trust these certificates. Only the first call has an effect.
    pub fn install(self) {
        let _ = INSTALLED.set(self.certificates);
    }
}

/// Returns the installed CA certificates.
#[must_use]
pub fn installed() -> &'static [CertificateDer<'static>] {
    INSTALLED.get().map_or(&[], Vec::as_slice)
}

/// Creates an HTTP client that trusts the installed CA certificates and those of the system. If there are none at all,
/// as on a minimal Debian, the client can still call `http://` URLs. Check `https://` URLs with [`check_url`]. `build`
/// is a function, because a machine without CA certificates needs a second builder.
pub fn http_client(build: impl Fn() -> ClientBuilder) -> Result<Client, Error> {
    match build().tls_certs_merge(for_http()).build() {
        Err(_) if !has_certificates() => build().tls_certs_only([]).build(),
        result => result,
    }
}

/// Checks that there are CA certificates if calls to this URL need them.
pub fn check_url(url: &Url) -> Result<(), NoCaCertificates> {
    if url.scheme() == "https" && !has_certificates() {
        Err(NoCaCertificates)
    } else {
        Ok(())
    }
}

/// Error for a machine on which neither the system nor a file provides CA certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this machine has no CA certificates, which TLS needs: install the package ca-certificates, or name a file in \
     OVERDUE_CA_FILE"
)]
pub struct NoCaCertificates;

/// Returns true if the system or a file provides CA certificates.
#[must_use]
pub fn has_certificates() -> bool {
    !installed().is_empty() || !rustls_native_certs::load_native_certs().certs.is_empty()
}

/// Returns the installed CA certificates for `tls_certs_merge` of an HTTP client.
#[must_use]
pub fn for_http() -> Vec<Certificate> {
    installed()
        .iter()
        .filter_map(|certificate| Certificate::from_der(certificate).ok())
        .collect()
}
