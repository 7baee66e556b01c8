//! Builds the client of Alipay, in key mode or in certificate mode.

use std::path::{Path, PathBuf};

use payment::{Alipay, AlipayCertificates, PrivateKey, PublicKey};
use signed::Environment;

use super::credential_file::CredentialFile;
use crate::failure::Failure;
use crate::settings::env::{self, Variable};
use crate::settings::{AlipaySettings, required_id, service_url};

const CERTIFICATE_SETTINGS: &str =
    "OVERDUE_ALIPAY_APP_CERTIFICATE_FILE, OVERDUE_ALIPAY_CERTIFICATE_FILE and OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE";

/// Returns the client, or `None` if it has no settings.
pub(super) fn client(settings: &AlipaySettings, environment: &Environment) -> Result<Option<Alipay>, Failure> {
    if !settings.is_set() {
        return Ok(None);
    }
    let app_id = required_id("Alipay", &settings.alipay_app_id, env::OVERDUE_ALIPAY_APP_ID)?;

    let key_file = required(env::OVERDUE_ALIPAY_PRIVATE_KEY_FILE, &settings.alipay_private_key_file)?;
    let private_key = key_file.private_key()?.clone();

    let certificates = settings
        .has_certificates()
        .then(|| certificates(settings, &key_file))
        .transpose()?;
    let public_keys = match &settings.alipay_public_key_file {
        Some(path) => public_keys(path, &private_key)?,
        None if certificates.is_some() => Vec::new(),
        None => {
            return Err(Failure::settings(format!(
                "Alipay needs OVERDUE_ALIPAY_PUBLIC_KEY_FILE, or in certificate mode {CERTIFICATE_SETTINGS}"
            )));
        }
    };

    let base_url = service_url(&settings.alipay_base_url, env::OVERDUE_ALIPAY_BASE_URL)?;
    let account = payment::AlipaySettings {
        base_url,
        app_id,
        private_key,
        public_keys,
        certificates,
    };
    Ok(Some(Alipay::new(&account, environment.clone())))
}

fn required(variable: Variable, path: &Option<PathBuf>) -> Result<CredentialFile, Failure> {
    let path = path
        .as_ref()
        .ok_or_else(|| Failure::settings(format!("Alipay needs {variable} as well")))?;
    CredentialFile::read(variable, path, "")
}

/// Reads the three files of certificate mode, and checks that each is in its place.
fn certificates(settings: &AlipaySettings, key_file: &CredentialFile) -> Result<AlipayCertificates, Failure> {
    let application_file = required(
        env::OVERDUE_ALIPAY_APP_CERTIFICATE_FILE,
        &settings.alipay_app_certificate_file,
    )?;
    let alipay_file = required(env::OVERDUE_ALIPAY_CERTIFICATE_FILE, &settings.alipay_certificate_file)?;
    let root_file = required(
        env::OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE,
        &settings.alipay_root_certificate_file,
    )?;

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

fn public_keys(path: &Path, own: &PrivateKey) -> Result<Vec<PublicKey>, Failure> {
    let file = CredentialFile::read(env::OVERDUE_ALIPAY_PUBLIC_KEY_FILE, path, "")?;
    if file.public_keys().is_err() && file.certificates().is_ok() {
        return Err(file.error(format_args!(
            "this is a certificate; certificate mode uses {CERTIFICATE_SETTINGS} instead"
        )));
    }

    let keys = file.public_keys()?;
    if keys.iter().all(|key| own.matches(key)) {
        return Err(file.error("this is the application's own public key (应用公钥); use Alipay's (支付宝公钥)"));
    }
    Ok(keys.to_vec())
}
