//! URL of the shop's database, with the TLS parameters that a PostgreSQL URL has as well.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;
use secrecy::{ExposeSecret, SecretString};
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
use url::Url;

/// Address and login of the shop's database: `mysql://user:password@host:3306/database`.
#[derive(Debug, Clone)]
pub struct ShopUrl {
    pub(super) options: MySqlConnectOptions,
    address: String,
    pub(crate) database: String,
}

/// Advice for URLs that cannot be read, most often because of their password.
const ENCODING: &str = "in a password, write @ as %40, : as %3A, / as %2F, # as %23 and % as %25";

/// Values of the URL's parameters `sslmode`, `sslrootcert`, `sslcert`, `sslkey` and `socket`.
#[derive(Default)]
struct Parameters {
    mode: Option<String>,
    root: Option<String>,
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    socket: Option<PathBuf>,
}

impl ShopUrl {
    /// Reads a URL. TLS has the parameters `sslmode`, `sslrootcert`, `sslcert` and `sslkey` of PostgreSQL, or MySQL's
    /// own. The error does not contain the password.
    pub fn parse(url: &SecretString) -> Result<Self, String> {
        let text = url.expose_secret().trim();
        if text.starts_with("jdbc:") {
            return Err("this is a JDBC URL: write mysql://USER:PASSWORD@HOST:3306/DATABASE".to_owned());
        }
        let url = Url::parse(text).map_err(|error| format!("the URL is not valid ({error}); {ENCODING}"))?;
        if !matches!(url.scheme(), "mysql" | "mariadb") {
            return Err("the URL must begin with mysql://".to_owned());
        }
        if url.fragment().is_some() || url.path().matches('/').count() > 1 {
            return Err(format!("the URL is not valid; {ENCODING}"));
        }
        let decoded = |text: &str| {
            let decoded = percent_decode_str(text).decode_utf8();
            decoded.map(|text| text.into_owned()).map_err(|_| format!("the URL is not UTF-8; {ENCODING}"))
        };
        let (user, database) = (decoded(url.username())?, decoded(url.path().trim_start_matches('/'))?);
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let parameters = Parameters::read(&url)?;
        if user.is_empty() || database.is_empty() || (host.is_empty() && parameters.socket.is_none()) {
            return Err(
                "the URL must name user, host and database: mysql://USER:PASSWORD@HOST:3306/DATABASE".to_owned()
            );
        }
        let port = url.port().unwrap_or(3306);
        let mut options = MySqlConnectOptions::new().username(&user).database(&database).port(port);
        if let Some(password) = url.password() {
            options = options.password(&decoded(password)?);
        }
        let address = match &parameters.socket {
            Some(socket) => socket.display().to_string(),
            None => format!("{}:{port}", url.host_str().unwrap_or_default()),
        };
        options = match &parameters.socket {
            Some(socket) => options.socket(socket),
            None => options.host(host),
        };
        Ok(Self { options: parameters.add_tls(options)?, address, database })
    }

    /// Returns the options with which the driver connects.
    #[must_use]
    pub fn options(&self) -> MySqlConnectOptions {
        self.options.clone()
    }

    /// Returns true if the server is this machine: a loopback address, `localhost`, or a Unix-domain socket.
    #[must_use]
    pub fn is_local(&self) -> bool {
        let host = self.options.get_host();
        self.options.get_socket().is_some()
            || host == "localhost"
            || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }

    /// Returns host, port and database, for messages.
    #[must_use]
    pub fn address(&self) -> String {
        format!("{}/{}", self.address, self.database)
    }
}

impl Parameters {
    fn read(url: &Url) -> Result<Self, String> {
        let mut parameters = Self::default();
        for (name, value) in url.query_pairs() {
            let value = value.into_owned();
            match name.as_ref() {
                "sslmode" | "ssl-mode" => parameters.mode = Some(value.to_lowercase().replace('_', "-")),
                "sslrootcert" | "ssl-ca" => parameters.root = Some(value),
                "sslcert" | "ssl-cert" => parameters.certificate = Some(value.into()),
                "sslkey" | "ssl-key" => parameters.key = Some(value.into()),
                "socket" => parameters.socket = Some(value.into()),
                // Connections always use utf8mb4, so this parameter is accepted and changes nothing.
                "charset" if value.eq_ignore_ascii_case("utf8mb4") => {}
                name => {
                    return Err(format!(
                        "the URL has the parameter {name}, but only sslmode, sslrootcert, sslcert, sslkey and socket are supported"
                    ));
                }
            }
        }
        Ok(parameters)
    }

    /// Adds the TLS settings, with the meaning that they have in a PostgreSQL URL: `require` verifies the certificate
    /// only if `sslrootcert` is given, and `sslrootcert=system` selects the system's certificate authorities.
    fn add_tls(self, options: MySqlConnectOptions) -> Result<MySqlConnectOptions, String> {
        let is_system = self.root.as_deref() == Some("system");
        let mode = match self.mode.as_deref() {
            None if is_system => MySqlSslMode::VerifyIdentity,
            None | Some("prefer" | "preferred" | "allow") => MySqlSslMode::Preferred,
            Some("disable" | "disabled") => MySqlSslMode::Disabled,
            Some("require" | "required") if self.root.is_none() => MySqlSslMode::Required,
            Some("verify-ca") if self.root.is_none() => {
                return Err("sslmode=verify-ca needs sslrootcert, because the system's authorities sign certificates for any host".to_owned());
            }
            Some("require" | "required" | "verify-ca") => MySqlSslMode::VerifyCa,
            Some("verify-full" | "verify-identity") => MySqlSslMode::VerifyIdentity,
            Some(mode) => {
                return Err(format!("sslmode={mode} is not one of disable, prefer, require, verify-ca, verify-full"));
            }
        };
        if is_system && !matches!(mode, MySqlSslMode::VerifyIdentity) {
            return Err("sslrootcert=system needs sslmode=verify-full".to_owned());
        }
        let mut options = options.ssl_mode(mode);
        let readable = |file: &Path| match std::fs::File::open(file) {
            Ok(_) => Ok(()),
            Err(error) => Err(format!("cannot read {}: {error}", file.display())),
        };
        if let Some(root) = self.root.filter(|_| !is_system) {
            readable(root.as_ref())?;
            options = options.ssl_ca(root);
        }
        match (self.certificate, self.key) {
            (None, None) => Ok(options),
            (Some(certificate), Some(key)) => {
                readable(&certificate)?;
                readable(&key)?;
                Ok(options.ssl_client_cert(certificate).ssl_client_key(key))
            }
            _ => Err("sslcert and sslkey must be given together".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(url: &str) -> Result<ShopUrl, String> {
        ShopUrl::parse(&url.into())
    }

    #[test]
    fn a_url_names_user_host_and_database() {
        let url = parsed("mysql://overdue:p%40ss@db.internal/mall?sslmode=require").unwrap();
        assert_eq!(url.address(), "db.internal:3306/mall");
        assert!(matches!(url.options.get_ssl_mode(), MySqlSslMode::Required));
        let system = parsed("mysql://u@db.internal/mall?sslrootcert=system").unwrap();
        assert!(matches!(system.options.get_ssl_mode(), MySqlSslMode::VerifyIdentity));
        assert_eq!(parsed("mariadb://u@[::1]:3307/mall\n").unwrap().address(), "[::1]:3307/mall");
        assert_eq!(parsed("mysql://u@localhost/mall?socket=/run/s.sock").unwrap().address(), "/run/s.sock/mall");
    }

    #[test]
    fn a_server_is_local_by_its_address_or_socket() {
        for url in ["mysql://u@localhost/mall", "mysql://u@[::1]:3307/mall", "mysql://u@db/mall?socket=/run/s.sock"] {
            assert!(parsed(url).unwrap().is_local(), "{url}");
        }
        assert!(!parsed("mysql://u@db.internal/mall").unwrap().is_local());
    }

    #[test]
    fn mistakes_are_named_without_the_password() {
        for (url, word) in [
            ("jdbc:mysql://db:3306/mall?useSSL=false", "JDBC"),
            ("postgres://u:secret@db/mall", "mysql://"),
            ("mysql://u:secret@db", "database"),
            ("mysql://db/mall", "user"),
            ("mysql://u:secret#x@db/mall", "%23"),
            ("mysql://u:secret/x@db/mall", "%2F"),
            ("mysql://u:secret@db/mall?useSSL=false", "useSSL"),
            ("mysql://u:secret@db/mall?sslmode=yes", "verify-full"),
            ("mysql://u:secret@db/mall?sslmode=VERIFY_CA", "sslrootcert"),
            ("mysql://u:secret@db/mall?sslmode=verify-ca&sslrootcert=system", "needs sslmode=verify-full"),
            ("mysql://u:secret@db/mall?sslmode=require&sslrootcert=system", "needs sslmode=verify-full"),
            ("mysql://u:secret@db/mall?sslmode=prefer&sslrootcert=system", "needs sslmode=verify-full"),
            ("mysql://u:secret@db/mall?sslcert=a.pem", "sslkey"),
            ("mysql://u:secret@db/mall?sslrootcert=/nowhere/ca.pem", "/nowhere/ca.pem"),
        ] {
            let mistake = parsed(url).unwrap_err();
            assert!(mistake.contains(word) && !mistake.contains("secret"), "{url}: {mistake}");
        }
    }
}
