//! Builds the client of WeChat Pay. The credentials that are set decide which API versions it uses.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use secrecy::{ExposeSecret as _, SecretString};
use signed_http::{Environment, HttpTransport, Transport};
use support::plural::counted;
use support::text;
use url::Url;

use super::credential_file::CredentialFile;
use super::validation::{ConfigError, required_id};
use crate::{
    Certificate, Language, PrivateKey, SignType, V2Credentials, V3Credentials, VerificationKey, WeChatPay,
    WeChatSettings,
};

/// Length of an APIv2 or APIv3 key.
const API_KEY_BYTES: usize = 32;

/// Unvalidated configuration of a WeChat Pay account.
pub struct WeChatConfig {
    /// URL of the API.
    pub base_url: Url,
    /// Merchant number.
    pub mchid: Option<String>,
    /// Application IDs, separated by commas.
    pub appid: Option<String>,
    /// Key that enables API v2.
    pub api_v2_key: Option<SecretString>,
    /// Signature algorithm of requests in API v2.
    pub sign_type: SignType,
    /// The merchant's certificate.
    pub merchant_certificate_file: Option<PathBuf>,
    /// Serial number of that certificate, for API v3 without its file.
    pub serial_no: Option<String>,
    /// The merchant's private key.
    pub private_key_file: Option<PathBuf>,
    /// Key that decrypts notifications and platform certificates in API v3.
    pub api_v3_key: Option<SecretString>,
    /// WeChat Pay's platform certificates.
    pub certificate_files: Vec<PathBuf>,
    /// WeChat Pay's public key, which replaces the platform certificates.
    pub public_key_file: Option<PathBuf>,
    /// ID of that public key.
    pub public_key_id: Option<String>,
    /// Minimum age of a trade before it is closed.
    pub min_close_age: Duration,
    /// Language of the refund reason that customers see.
    pub refund_language: Language,
}

impl WeChatConfig {
    /// Returns true if a credential is set that only API v3 uses.
    fn has_v3(&self) -> bool {
        self.api_v3_key.is_some()
            || self.public_key_file.is_some()
            || self.public_key_id.is_some()
            || self.serial_no.is_some()
            || !self.certificate_files.is_empty()
    }
}

/// Private key of the merchant, and its certificate if a file has it.
struct Identity {
    key: PrivateKey,
    certificate: Option<Certificate>,
}

/// Validates the configuration, reads its files, and returns the client.
pub fn build_wechat(
    config: &WeChatConfig,
    environment: &Environment,
    call_timeout: Duration,
) -> Result<WeChatPay, ConfigError> {
    let mchid = required_id("WeChat Pay", &config.mchid, "OVERDUE_WECHAT_MCHID")?;
    let appid = required_id("WeChat Pay", &config.appid, "OVERDUE_WECHAT_APPID")?;

    let identity = identity(config, &mchid)?;
    let v2 = v2_credentials(config, identity.as_ref(), call_timeout)?;
    let v3 = v3_credentials(config, identity, &mchid)?;
    if v2.is_none() && v3.is_none() {
        return Err(ConfigError::new(
            "WeChat Pay needs OVERDUE_WECHAT_API_V2_KEY for API v2. For API v3, it needs \
             OVERDUE_WECHAT_PRIVATE_KEY_FILE, and OVERDUE_WECHAT_PUBLIC_KEY_FILE or OVERDUE_WECHAT_API_V3_KEY \
             (docs/reference/wechat-pay.md)",
        ));
    }

    let account = WeChatSettings {
        base_url: config.base_url.clone(),
        mchid,
        appid,
        v2,
        v3,
        min_close_age: config.min_close_age,
        refund_language: config.refund_language,
    };
    WeChatPay::new(account, environment.clone()).map_err(ConfigError::new)
}

/// Reads the merchant's key and certificate. Either file may hold both, as `apiclient_cert.p12` does.
fn identity(config: &WeChatConfig, mchid: &str) -> Result<Option<Identity>, ConfigError> {
    let read = |variable, path: &Option<PathBuf>| {
        path.as_ref()
            .map(|path| CredentialFile::read(variable, path, mchid))
            .transpose()
    };
    let key_file = read("OVERDUE_WECHAT_PRIVATE_KEY_FILE", &config.private_key_file)?;
    let certificate_file = read(
        "OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE",
        &config.merchant_certificate_file,
    )?;

    let key_file = match (&key_file, &certificate_file) {
        (None, None) => return Ok(None),
        (None, Some(file)) if file.private_key().is_err() => {
            return Err(file.error("the file has no private key; set OVERDUE_WECHAT_PRIVATE_KEY_FILE as well"));
        }
        (Some(file), _) | (None, Some(file)) => file,
    };

    let key = key_file.private_key()?.clone();
    let certificate = match &certificate_file {
        Some(file) => Some(file.certificate_for(key_file)?),
        // The key file may contain the certificate too, but need not.
        None => key_file.certificate_for(key_file).ok(),
    };

    // The common name is the merchant number, except in old certificates, which have the company's name.
    if let Some(Certificate { common_name, .. }) = certificate
        && common_name.parse::<u64>().is_ok()
        && common_name != mchid
    {
        let problem = format!("the certificate belongs to merchant {common_name}, but OVERDUE_WECHAT_MCHID is {mchid}");
        return Err(certificate_file.as_ref().unwrap_or(key_file).error(problem));
    }

    Ok(Some(Identity {
        key,
        certificate: certificate.cloned(),
    }))
}

fn v2_credentials(
    config: &WeChatConfig,
    identity: Option<&Identity>,
    call_timeout: Duration,
) -> Result<Option<V2Credentials>, ConfigError> {
    let Some(key) = api_key(&config.api_v2_key, "OVERDUE_WECHAT_API_V2_KEY")? else {
        return Ok(None);
    };

    let refund_transport: Option<Arc<dyn Transport>> = match identity {
        Some(Identity {
            key,
            certificate: Some(certificate),
        }) => {
            let transport = HttpTransport::with_identity(call_timeout, &certificate.identity(key))
                .map_err(|error| ConfigError::new(format!("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE: {error}")))?;
            Some(Arc::new(transport))
        }
        _ => {
            tracing::warn!("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE is not set, so refunds in API v2 need attention");
            None
        }
    };

    Ok(Some(V2Credentials {
        key,
        sign_type: config.sign_type,
        refund_transport,
    }))
}

fn v3_credentials(
    config: &WeChatConfig,
    identity: Option<Identity>,
    mchid: &str,
) -> Result<Option<V3Credentials>, ConfigError> {
    if !config.has_v3() {
        return Ok(None);
    }

    let Some(Identity { key, certificate }) = identity else {
        return Err(ConfigError::new(
            "WeChat Pay v3 needs OVERDUE_WECHAT_PRIVATE_KEY_FILE, or apiclient_cert.p12 in \
             OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE",
        ));
    };

    let api_v3_key = api_key(&config.api_v3_key, "OVERDUE_WECHAT_API_V3_KEY")?;
    let mut keys: Vec<VerificationKey> = public_key(config, &key, mchid)?.into_iter().collect();

    for path in &config.certificate_files {
        let file = CredentialFile::read("OVERDUE_WECHAT_CERTIFICATE_FILES", path, mchid)?;
        let certificates = file.certificates()?;

        if key.matches(&certificates[0].public_key) {
            let error = file.error(
                "this is the merchant's own certificate, not a platform certificate; it belongs in \
                 OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE",
            );
            // With the APIv3 key, the right certificates are downloaded.
            if api_v3_key.is_none() {
                return Err(error);
            }
            tracing::warn!(%error, "a certificate is ignored");
        } else {
            keys.extend(certificates.iter().map(VerificationKey::from_certificate));
        }
    }

    if keys.is_empty() && api_v3_key.is_none() {
        return Err(ConfigError::new(
            "OVERDUE_WECHAT_SERIAL_NO enables API v3, but Overdue cannot verify its responses: set \
             OVERDUE_WECHAT_PUBLIC_KEY_FILE, OVERDUE_WECHAT_CERTIFICATE_FILES or OVERDUE_WECHAT_API_V3_KEY. If the \
             shop uses only API v2, set OVERDUE_WECHAT_API_V2_KEY and remove the serial number",
        ));
    }

    Ok(Some(V3Credentials {
        serial_no: serial_no(config, certificate)?,
        private_key: key,
        api_v3_key,
        keys,
    }))
}

/// Trims an API key, and checks its length.
fn api_key(key: &Option<SecretString>, variable: &str) -> Result<Option<SecretString>, ConfigError> {
    let Some(key) = key else {
        return Ok(None);
    };

    let key = text::bare(key.expose_secret());
    if key.len() != API_KEY_BYTES {
        return Err(ConfigError::new(format!(
            "{variable} has {}, and must have {API_KEY_BYTES} bytes",
            counted(key.len(), "byte")
        )));
    }
    Ok(Some(key.into()))
}

/// Reads WeChat Pay's public key, which newer merchants have instead of platform certificates.
fn public_key(
    config: &WeChatConfig,
    merchant_key: &PrivateKey,
    mchid: &str,
) -> Result<Option<VerificationKey>, ConfigError> {
    let (path, id) = match (&config.public_key_file, &config.public_key_id) {
        (Some(path), Some(id)) => (path, text::bare(id)),
        (None, None) => return Ok(None),
        _ => {
            let advice = "OVERDUE_WECHAT_PUBLIC_KEY_FILE and OVERDUE_WECHAT_PUBLIC_KEY_ID must be set together";
            return Err(ConfigError::new(advice));
        }
    };

    let file = CredentialFile::read("OVERDUE_WECHAT_PUBLIC_KEY_FILE", path, mchid)?;
    let key = &file.public_keys()?[0];
    if merchant_key.matches(key) {
        return Err(file.error("this is the merchant's own public key; use WeChat Pay's (pub_key.pem)"));
    }

    VerificationKey::from_public_key(id, key)
        .map(Some)
        .map_err(|error| ConfigError::new(format!("OVERDUE_WECHAT_PUBLIC_KEY_ID: {error}")))
}

/// Returns the serial number of the merchant's certificate. The setting is needed only without the certificate.
fn serial_no(config: &WeChatConfig, certificate: Option<Certificate>) -> Result<String, ConfigError> {
    let Some(Certificate { serial_hex, .. }) = certificate else {
        return required_id("WeChat Pay", &config.serial_no, "OVERDUE_WECHAT_SERIAL_NO");
    };

    let normalize = |serial: &str| {
        text::bare(serial)
            .replace(':', "")
            .trim_start_matches('0')
            .to_ascii_uppercase()
    };

    match &config.serial_no {
        Some(given) if normalize(given) != normalize(&serial_hex) => Err(ConfigError::new(format!(
            "OVERDUE_WECHAT_SERIAL_NO is {given}, but the merchant's certificate has {serial_hex}; remove the setting, \
             or use the certificate with that number"
        ))),
        _ => Ok(serial_hex),
    }
}
