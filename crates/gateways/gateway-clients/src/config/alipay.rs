//! Builds the client of Alipay, in key mode or in certificate mode.

use std::path::{Path, PathBuf};

use signed_http::Environment;
use url::Url;

use super::credential_file::CredentialFile;
use super::validation::{ConfigError, required_id};
use crate::{Alipay, AlipayCertificates, AlipaySettings, PrivateKey, PublicKey};

const CERTIFICATE_SETTINGS: &str =
    "OVERDUE_ALIPAY_APP_CERTIFICATE_FILE, OVERDUE_ALIPAY_CERTIFICATE_FILE and OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE";

/// Unvalidated configuration of an Alipay account.
pub struct AlipayConfig {
    /// URL of the gateway.
    pub base_url: Url,
    /// Application IDs, separated by commas.
    pub app_id: Option<String>,
    /// The application's private key.
    pub private_key_file: Option<PathBuf>,
    /// Alipay's public key, for key mode.
    pub public_key_file: Option<PathBuf>,
    /// The application's certificate, for certificate mode.
    pub app_certificate_file: Option<PathBuf>,
    /// Alipay's certificate, for certificate mode.
    pub certificate_file: Option<PathBuf>,
    /// Alipay's root certificates, for certificate mode.
    pub root_certificate_file: Option<PathBuf>,
}

impl AlipayConfig {
    fn has_certificates(&self) -> bool {
        self.app_certificate_file.is_some() || self.certificate_file.is_some() || self.root_certificate_file.is_some()
    }
}

/// Validates the configuration, reads its files, and returns the client.
pub fn build_alipay(config: &AlipayConfig, environment: &Environment) -> Result<Alipay, ConfigError> {
    let app_id = required_id("Alipay", &config.app_id, "OVERDUE_ALIPAY_APP_ID")?;

    let key_file = read_required("OVERDUE_ALIPAY_PRIVATE_KEY_FILE", &config.private_key_file)?;
    let private_key = key_file.private_key()?.clone();

    let certificates = if config.has_certificates() {
        Some(certificates(config, &key_file)?)
    } else {
        None
    };
    let public_keys = match &config.public_key_file {
        Some(path) => public_keys(path, &private_key)?,
        None if certificates.is_some() => Vec::new(),
        None => {
            return Err(ConfigError::new(format!(
                "Alipay needs OVERDUE_ALIPAY_PUBLIC_KEY_FILE, or in certificate mode {CERTIFICATE_SETTINGS}"
            )));
        }
    };

    let account = AlipaySettings {
        base_url: config.base_url.clone(),
        app_id,
        private_key,
        public_keys,
        certificates,
    };
    Ok(Alipay::new(&account, environment.clone()))
}

fn read_required(variable: &str, path: &Option<PathBuf>) -> Result<CredentialFile, ConfigError> {
    let path = path
        .as_ref()
        .ok_or_else(|| ConfigError::new(format!("Alipay needs {variable} as well")))?;
    CredentialFile::read(variable, path, "")
}

/// Reads the three files of certificate mode, and checks that they are not mixed up.
fn certificates(config: &AlipayConfig, key_file: &CredentialFile) -> Result<AlipayCertificates, ConfigError> {
    let application_file = read_required("OVERDUE_ALIPAY_APP_CERTIFICATE_FILE", &config.app_certificate_file)?;
    let alipay_file = read_required("OVERDUE_ALIPAY_CERTIFICATE_FILE", &config.certificate_file)?;
    let root_file = read_required("OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE", &config.root_certificate_file)?;

    let roots = root_file.certificates()?;
    if !roots.iter().any(|certificate| certificate.is_root) {
        return Err(root_file.error("the file has no root certificate; use alipayRootCert.crt"));
    }

    let alipay = alipay_file.certificates()?;
    if key_file.private_key()?.matches(&alipay[0].public_key) {
        return Err(alipay_file.error("this is the application's own certificate; use alipayCertPublicKey_RSA2.crt"));
    }
    if roots.contains(&alipay[0]) {
        return Err(alipay_file.error("this is a root certificate; use alipayCertPublicKey_RSA2.crt"));
    }

    Ok(AlipayCertificates::new(
        application_file.certificate_for(key_file)?,
        alipay,
        roots,
    ))
}

fn public_keys(path: &Path, private_key: &PrivateKey) -> Result<Vec<PublicKey>, ConfigError> {
    let file = CredentialFile::read("OVERDUE_ALIPAY_PUBLIC_KEY_FILE", path, "")?;
    if file.public_keys().is_err() && file.certificates().is_ok() {
        return Err(file.error(format_args!(
            "this is a certificate; certificate mode uses {CERTIFICATE_SETTINGS} instead"
        )));
    }

    let keys = file.public_keys()?;
    if keys.iter().all(|key| private_key.matches(key)) {
        return Err(file.error("this is the application's own public key (应用公钥); use Alipay's (支付宝公钥)"));
    }
    Ok(keys.to_vec())
}
