//! TLS settings of a URL: PostgreSQL's parameters, or the options of other MySQL drivers. An option whose meaning
//! differs between drivers gets the stricter meaning.

use std::path::PathBuf;

use network::tls::{BadCertificates, Certificates};
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};

use super::parameters::Parameters;

/// Value of `sslmode`, from the weakest to the strictest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TlsMode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// TLS mode and certificate files.
#[derive(Debug, Clone)]
pub(crate) struct TlsSettings {
    pub(crate) mode: TlsMode,
    /// CA file. `None` means the system's CA certificates.
    pub(crate) root: Option<PathBuf>,
    /// Client certificate and its key.
    identity: Option<(PathBuf, PathBuf)>,
}

/// Boolean options of other drivers, with the mode that `true` requests. `false` has no effect.
const FLAGS: [(&str, TlsMode); 6] = [
    ("ssl_disabled", TlsMode::Disable),
    ("requireSSL", TlsMode::Require),
    ("verifyServerCertificate", TlsMode::VerifyCa),
    ("ssl_verify_cert", TlsMode::VerifyCa),
    ("ssl_verify_identity", TlsMode::VerifyFull),
    ("sslverify", TlsMode::VerifyFull),
];

impl TlsSettings {
    /// Takes the TLS parameters of a URL with this scheme. An explicit `sslmode` overrides other drivers' options.
    pub(super) fn read(parameters: &mut Parameters<'_>, scheme: &str) -> Result<Self, String> {
        let ca = parameters.take(&["ssl-ca", "serverSslCert"])?;
        let mut requested = modes_of_other_drivers(parameters, scheme, ca.is_some())?;

        let root = parameters.take(&["sslrootcert"])?.or(ca);
        let is_system = root.as_deref() == Some("system");
        let root = if is_system { None } else { root.map(PathBuf::from) };
        let identity = match (parameters.take(&["sslcert"])?, parameters.take(&["sslkey"])?) {
            (None, None) => None,
            (Some(certificate), Some(key)) => Some((certificate.into(), key.into())),
            _ => return Err("sslcert and sslkey must be given together".to_owned()),
        };

        if is_system {
            requested.push(TlsMode::VerifyFull);
        }

        let mut mode = match parameters.take(&["sslmode"])? {
            Some(name) => TlsMode::parse(&name)?,
            None => strictest(&requested)?,
        };

        // As in PostgreSQL, `require` verifies the certificate if the URL names a CA.
        if mode == TlsMode::Require && root.is_some() {
            mode = TlsMode::VerifyCa;
        }

        if is_system && mode != TlsMode::VerifyFull {
            return Err("sslrootcert=system needs sslmode=verify-full".to_owned());
        }
        if mode == TlsMode::VerifyCa && root.is_none() {
            let reason = "because the system's CAs sign certificates for any host";
            return Err(format!(
                "verifying only the CA (sslmode=verify-ca) needs sslrootcert, {reason}"
            ));
        }

        if parameters.take_flag("allowPublicKeyRetrieval")? == Some(false) && mode < TlsMode::Require {
            return Err("allowPublicKeyRetrieval=false needs TLS: add sslmode=require, or remove it".to_owned());
        }

        let settings = Self { mode, root, identity };
        settings.certificates().map_err(|error| error.to_string())?;
        Ok(settings)
    }

    /// Reads the certificate files.
    pub(crate) fn certificates(&self) -> Result<Certificates, BadCertificates> {
        Certificates::read(self.root.as_deref(), self.identity.as_ref())
    }

    /// Adds the settings to the driver's options.
    pub(super) fn add_to(&self, mut options: MySqlConnectOptions) -> MySqlConnectOptions {
        if let Some(root) = &self.root {
            options = options.ssl_ca(root);
        }
        if let Some((certificate, key)) = &self.identity {
            options = options.ssl_client_cert(certificate).ssl_client_key(key);
        }

        options.ssl_mode(match self.mode {
            TlsMode::Disable => MySqlSslMode::Disabled,
            TlsMode::Prefer => MySqlSslMode::Preferred,
            TlsMode::Require => MySqlSslMode::Required,
            TlsMode::VerifyCa => MySqlSslMode::VerifyCa,
            TlsMode::VerifyFull => MySqlSslMode::VerifyIdentity,
        })
    }
}

impl TlsMode {
    /// Reads the value of `sslmode`, of Go's `tls` or of Prisma's `sslaccept`.
    fn parse(name: &str) -> Result<Self, String> {
        match name.to_lowercase().replace('_', "-").as_str() {
            "disable" | "disabled" | "false" => Ok(Self::Disable),
            "prefer" | "preferred" | "allow" => Ok(Self::Prefer),
            "require" | "required" | "trust" | "skip-verify" | "accept-invalid-certs" => Ok(Self::Require),
            "verify-ca" => Ok(Self::VerifyCa),
            "verify-full" | "verify-identity" | "strict" | "true" => Ok(Self::VerifyFull),
            _ => Err(format!(
                "sslmode={name} is not one of disable, prefer, require, verify-ca, verify-full"
            )),
        }
    }
}

/// Takes the TLS options of other drivers, and returns the mode that each one requests.
fn modes_of_other_drivers(parameters: &mut Parameters<'_>, scheme: &str, has_ca: bool) -> Result<Vec<TlsMode>, String> {
    let mut modes = Vec::new();
    for (name, mode) in FLAGS {
        if parameters.take_flag(name)? == Some(true) {
            modes.push(mode);
        }
    }

    match parameters.take_flag("ssl")? {
        Some(true) => modes.push(TlsMode::VerifyFull),
        Some(false) => modes.push(TlsMode::Disable),
        None => {}
    }

    if let Some(name) = parameters.take(&["tls", "sslaccept"])? {
        modes.push(TlsMode::parse(&name)?);
    }

    // MariaDB's JDBC driver verifies the server by default, and MySQL's does not.
    let trusts_any = parameters
        .take_flag("trustServerCertificate")?
        .unwrap_or(scheme != "mariadb");
    match parameters.take_flag("useSSL")? {
        Some(true) if trusts_any => modes.push(TlsMode::Require),
        Some(true) => modes.push(TlsMode::VerifyFull),
        Some(false) => modes.push(TlsMode::Disable),
        None => {}
    }

    // `ssl-ca` turns verification on, as in the `mysql` client. PyMySQL then also verifies the host name.
    let checks_host = parameters
        .take_flag("ssl_check_hostname")?
        .unwrap_or(has_ca && scheme.ends_with("+pymysql"));
    if has_ca {
        modes.push(TlsMode::VerifyCa);
    }
    if checks_host {
        modes.push(TlsMode::VerifyFull);
    }

    Ok(modes)
}

fn strictest(modes: &[TlsMode]) -> Result<TlsMode, String> {
    let strictest = modes.iter().copied().max().unwrap_or(TlsMode::Prefer);
    if strictest != TlsMode::Disable && modes.contains(&TlsMode::Disable) {
        return Err("the URL's TLS options contradict each other: replace them by sslmode".to_owned());
    }

    Ok(strictest)
}
