//! Key and certificate files of gateways, with errors that name the setting and the path.

use std::fmt::Display;
use std::path::Path;

use support::text;
use time::OffsetDateTime;

use super::validation::{ConfigError, check_is_path};
use crate::{Certificate, KeyFile, PrivateKey, PublicKey};

/// Maximum size of a file. Real ones have a few KiB.
const BYTES_MAX: u64 = 1024 * 1024;

/// A parsed file of keys or certificates.
pub(super) struct CredentialFile {
    /// Setting and path.
    label: String,
    content: KeyFile,
}

impl CredentialFile {
    /// Reads the file that `variable` names. `password` opens a PKCS#12 archive.
    pub(super) fn read(variable: &str, path: &Path, password: &str) -> Result<Self, ConfigError> {
        check_is_path(variable, path)?;

        let label = format!("{variable} ({})", path.display());
        let error = |problem: String| ConfigError::new(format!("{label}: {problem}"));

        if path.metadata().is_ok_and(|metadata| metadata.len() > BYTES_MAX) {
            return Err(error(
                "the file has more than 1 MiB, so it is not a key or certificate".to_owned(),
            ));
        }

        let bytes = text::read_bytes(path).map_err(|cause| error(format!("cannot read the file: {cause}")))?;
        // The error may suggest an `openssl` command, in which the real path replaces the placeholder.
        let content = KeyFile::parse(&bytes, password)
            .map_err(|cause| error(cause.0.replace("-in FILE", &format!("-in '{}'", path.display()))))?;
        Ok(Self { label, content })
    }

    pub(super) fn private_key(&self) -> Result<&PrivateKey, ConfigError> {
        self.content.private_key().map_err(|cause| self.error(cause))
    }

    pub(super) fn public_keys(&self) -> Result<&[PublicKey], ConfigError> {
        self.content.public_keys().map_err(|cause| self.error(cause))
    }

    pub(super) fn certificates(&self) -> Result<&[Certificate], ConfigError> {
        self.content.certificates().map_err(|cause| self.error(cause))
    }

    /// Returns the certificate of the private key in `key_file`.
    pub(super) fn certificate_for(&self, key_file: &Self) -> Result<&Certificate, ConfigError> {
        let certificates = self.certificates()?;
        let key = key_file.private_key()?;

        let Some(certificate) = certificates
            .iter()
            .find(|certificate| key.matches(&certificate.public_key))
        else {
            return Err(self.error(format_args!(
                "the certificate of {:?} does not match the private key in {}; use the pair that was issued together",
                certificates[0].common_name, key_file.label
            )));
        };

        // Expiry does not stop the process, because other calls and gateways still work.
        let expires_at = certificate.validity.end();
        if *expires_at < OffsetDateTime::now_utc() {
            tracing::warn!(file = self.label, on = %expires_at.date(), "a certificate has expired; renew it");
        }
        Ok(certificate)
    }

    pub(super) fn error(&self, problem: impl Display) -> ConfigError {
        ConfigError::new(format!("{}: {problem}", self.label))
    }
}
