//! Builds the client of WeChat Pay. The credentials that are set decide which API versions it uses.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use payment::{Certificate, PrivateKey, V2Credentials, V3Credentials, VerificationKey, WeChatPay};
use signed::{Environment, HttpTransport, Transport};
use support::text;

use super::credential_file::CredentialFile;
use crate::failure::Failure;
use crate::settings::{WeChatSettings, env, required_id, service_url};

/// Private key of the merchant, and its certificate if a file has it.
struct Identity {
    key: PrivateKey,
    certificate: Option<Certificate>,
}

/// Returns the client, or `None` if it has no settings.
pub(super) fn client(
    settings: &WeChatSettings,
    environment: &Environment,
    call_timeout: Duration,
) -> Result<Option<WeChatPay>, Failure> {
    if !settings.is_set() {
        return Ok(None);
    }
    let mchid = required_id("WeChat Pay", &settings.wechat_mchid, env::OVERDUE_WECHAT_MCHID)?;
    let appid = required_id("WeChat Pay", &settings.wechat_appid, env::OVERDUE_WECHAT_APPID)?;

    let identity = identity(settings, &mchid)?;
    let v2 = v2_credentials(settings, identity.as_ref(), call_timeout)?;
    let v3 = v3_credentials(settings, identity, &mchid)?;
    if v2.is_none() && v3.is_none() {
        return Err(Failure::settings(
            "WeChat Pay needs OVERDUE_WECHAT_API_V2_KEY for API v2. For API v3, it needs \
             OVERDUE_WECHAT_PRIVATE_KEY_FILE, and OVERDUE_WECHAT_PUBLIC_KEY_FILE or OVERDUE_WECHAT_API_V3_KEY \
             (docs/wechat-pay.md)",
        ));
    }

    let account = payment::WeChatSettings {
        base_url: service_url(&settings.wechat_base_url, env::OVERDUE_WECHAT_BASE_URL)?,
        mchid,
        appid,
        v2,
        v3,
        min_close_age: settings.wechat_min_close_age.0,
        refund_language: settings.refund_language(),
    };
    WeChatPay::new(account, environment.clone())
        .map(Some)
        .map_err(Failure::settings)
}

/// Reads the merchant's key and certificate. Either file may hold both, as `apiclient_cert.p12` does.
fn identity(settings: &WeChatSettings, mchid: &str) -> Result<Option<Identity>, Failure> {
    let read = |variable, path: &Option<PathBuf>| {
        path.as_ref()
            .map(|path| CredentialFile::read(variable, path, mchid))
            .transpose()
    };
    let key_file = read(env::OVERDUE_WECHAT_PRIVATE_KEY_FILE, &settings.wechat_private_key_file)?;
    let certificate_file = read(
        env::OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE,
        &settings.wechat_merchant_certificate_file,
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
    settings: &WeChatSettings,
    identity: Option<&Identity>,
    call_timeout: Duration,
) -> Result<Option<V2Credentials>, Failure> {
    let Some(key) = settings.api_v2_key()? else {
        return Ok(None);
    };

    let refund_transport: Option<Arc<dyn Transport>> = match identity {
        Some(Identity {
            key,
            certificate: Some(certificate),
        }) => {
            let transport = HttpTransport::with_identity(call_timeout, &certificate.identity(key))
                .map_err(|error| Failure::settings(format!("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE: {error}")))?;
            Some(Arc::new(transport))
        }
        _ => {
            tracing::warn!(
                "OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE is not set, so refunds in API v2 wait for an operator"
            );
            None
        }
    };
    Ok(Some(V2Credentials {
        key,
        sign_type: settings.sign_type(),
        refund_transport,
    }))
}

fn v3_credentials(
    settings: &WeChatSettings,
    identity: Option<Identity>,
    mchid: &str,
) -> Result<Option<V3Credentials>, Failure> {
    if !settings.has_v3() {
        return Ok(None);
    }
    let Some(Identity { key, certificate }) = identity else {
        return Err(Failure::settings(
            "WeChat Pay v3 needs OVERDUE_WECHAT_PRIVATE_KEY_FILE, or apiclient_cert.p12 in \
             OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE",
        ));
    };

    let api_v3_key = settings.api_v3_key()?;
    let mut keys: Vec<VerificationKey> = public_key(settings, &key, mchid)?.into_iter().collect();

    for path in &settings.wechat_certificate_files {
        let file = CredentialFile::read(env::OVERDUE_WECHAT_CERTIFICATE_FILES, path, mchid)?;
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
        return Err(Failure::settings(
            "OVERDUE_WECHAT_SERIAL_NO enables API v3, but Overdue cannot verify its responses: set \
             OVERDUE_WECHAT_PUBLIC_KEY_FILE, OVERDUE_WECHAT_CERTIFICATE_FILES or OVERDUE_WECHAT_API_V3_KEY. If the \
             shop uses only API v2, set OVERDUE_WECHAT_API_V2_KEY and remove the serial number",
        ));
    }
    Ok(Some(V3Credentials {
        serial_no: serial_no(settings, certificate)?,
        private_key: key,
        api_v3_key,
        keys,
    }))
}

/// Reads WeChat Pay's public key, which newer merchants have instead of platform certificates.
fn public_key(settings: &WeChatSettings, own: &PrivateKey, mchid: &str) -> Result<Option<VerificationKey>, Failure> {
    let (path, id) = match (&settings.wechat_public_key_file, &settings.wechat_public_key_id) {
        (Some(path), Some(id)) => (path, text::bare(id)),
        (None, None) => return Ok(None),
        _ => {
            let advice = "OVERDUE_WECHAT_PUBLIC_KEY_FILE and OVERDUE_WECHAT_PUBLIC_KEY_ID must be set together";
            return Err(Failure::settings(advice));
        }
    };

    let file = CredentialFile::read(env::OVERDUE_WECHAT_PUBLIC_KEY_FILE, path, mchid)?;
    let key = &file.public_keys()?[0];
    if own.matches(key) {
        return Err(file.error("this is the merchant's own public key; use WeChat Pay's (pub_key.pem)"));
    }

    let key = VerificationKey::from_public_key(id, key);
    key.map(Some)
        .map_err(|error| Failure::settings(format!("OVERDUE_WECHAT_PUBLIC_KEY_ID: {error}")))
}

/// Returns the serial number of the merchant's certificate. The setting is needed only without the certificate.
fn serial_no(settings: &WeChatSettings, certificate: Option<Certificate>) -> Result<String, Failure> {
    let Some(Certificate { serial_hex, .. }) = certificate else {
        return required_id("WeChat Pay", &settings.wechat_serial_no, env::OVERDUE_WECHAT_SERIAL_NO);
    };

    let digits = |serial: &str| {
        text::bare(serial)
            .replace(':', "")
            .trim_start_matches('0')
            .to_ascii_uppercase()
    };
    match &settings.wechat_serial_no {
        Some(given) if digits(given) != digits(&serial_hex) => Err(Failure::settings(format!(
            "OVERDUE_WECHAT_SERIAL_NO is {given}, but the merchant's certificate has {serial_hex}; remove the setting, \
             or use the certificate with that number"
        ))),
        _ => Ok(serial_hex),
    }
}
