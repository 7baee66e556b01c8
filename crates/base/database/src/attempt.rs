//! Connection attempts for a database URL: one per host, or two if `sslmode` allows both TLS and plain text.

use network::tls::Verify;
use secrecy::{ExposeSecret, SecretString};

use crate::host::{Host, HostName};
use crate::url::{DatabaseUrl, SslMode};

/// One way to connect to one server.
#[derive(Debug, Clone)]
pub(crate) struct Attempt {
    pub(crate) user: String,
    pub(crate) name: HostName,
    pub(crate) port: u16,
    pub(crate) password: Option<SecretString>,
    /// Verification of the server's certificate. `None` means a connection without TLS.
    pub(crate) tls: Option<Verify>,
    /// True for the second attempt for a host, which has the opposite TLS choice. It is made only if the server
    /// rejected the first, because it is pointless if the server did not respond.
    pub(crate) is_fallback: bool,
    /// Host and port, for messages.
    pub(crate) address: String,
}

impl Attempt {
    /// Returns the attempts for all hosts, in URL order.
    pub(crate) fn list(url: &DatabaseUrl) -> Vec<Self> {
        url.hosts
            .iter()
            .flat_map(|host| Self::for_host(host, &url.user, url.ssl.mode))
            .collect()
    }

    /// Returns true if both attempts log in to the same server with the same credentials.
    pub(crate) fn has_same_login(&self, other: &Self) -> bool {
        self.user == other.user && self.address == other.address && self.exposed_password() == other.exposed_password()
    }

    /// Returns the attempts for a host in libpq's order: `prefer` tries TLS first, `allow` last.
    fn for_host(host: &Host, user: &str, mode: SslMode) -> Vec<Self> {
        let plain = Self {
            user: user.to_owned(),
            name: host.name.clone(),
            port: host.port,
            password: host.password.clone(),
            tls: None,
            is_fallback: false,
            address: host.address(),
        };

        // Unix-domain sockets have no TLS; libpq ignores `sslmode` for them.
        if matches!(host.name, HostName::Unix(_)) {
            return vec![plain];
        }

        match mode {
            SslMode::Disable => vec![plain],
            SslMode::Allow => vec![plain.clone(), plain.with_tls(Verify::Nothing).into_fallback()],
            SslMode::Prefer => vec![plain.clone().with_tls(Verify::Nothing), plain.into_fallback()],
            SslMode::Require => vec![plain.with_tls(Verify::Nothing)],
            SslMode::VerifyCa => vec![plain.with_tls(Verify::Authority)],
            SslMode::VerifyFull => vec![plain.with_tls(Verify::AuthorityAndName)],
        }
    }

    fn with_tls(self, verify: Verify) -> Self {
        Self {
            tls: Some(verify),
            ..self
        }
    }

    fn into_fallback(self) -> Self {
        Self {
            is_fallback: true,
            ..self
        }
    }

    fn exposed_password(&self) -> Option<&str> {
        self.password.as_ref().map(ExposeSecret::expose_secret)
    }
}
