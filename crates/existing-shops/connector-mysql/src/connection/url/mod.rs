//! URL of the shop's database. It may be the one that the shop's own driver uses, such as a JDBC URL.

mod parameters;
mod tls_settings;

use std::net::IpAddr;

use secrecy::{ExposeSecret, SecretString};
use shop_file::{Syntax, TimeZone};
use sqlx::mysql::MySqlConnectOptions;
use url::Url;

use self::parameters::{ENCODING_ADVICE, Parameters, decode};
pub(super) use self::tls_settings::{TlsMode, TlsSettings};

const DEFAULT_PORT: u16 = 3306;

/// Address and login of the shop's database: `mysql://user:password@host:3306/database`.
#[derive(Debug, Clone)]
pub struct MySqlUrl {
    pub(super) options: MySqlConnectOptions,
    /// User, password and database, without address and TLS.
    pub(super) login: MySqlConnectOptions,
    pub(super) tls: TlsSettings,
    /// True if percent-decoding changed the password, which the user may not have intended.
    pub(super) has_escaped_password: bool,
    address: String,
    pub(crate) database: String,
    /// Zone from a parameter such as `serverTimezone`. It applies if the shop file has none.
    pub(crate) time_zone: Option<TimeZone>,
}

impl MySqlUrl {
    /// Reads a URL; `docs/reference/mysql.md` lists its forms and parameters. The error does not contain the password.
    pub fn parse(url: &SecretString) -> Result<Self, String> {
        let text = url.expose_secret().trim();
        let without_jdbc = match text.split_once(':') {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("jdbc") => rest,
            _ => text,
        };
        let url = parse_address(without_jdbc)?;

        let mut parameters = Parameters::of(&url);
        let user = decode(parameters.take_raw(&["user", "username"]).unwrap_or(url.username()))?;
        let raw_password = parameters.take_raw(&["password"]).or(url.password());
        let password = raw_password.map(decode).transpose()?;

        let socket = parameters.take(&["socket", "unix_socket", "socketPath", "localSocket"])?;
        let time_zone = parameters.take_time_zone()?;
        let tls = TlsSettings::read(&mut parameters, url.scheme())?;
        parameters.reject_unknown()?;

        let database = decode(url.path().trim_start_matches('/'))?;
        let host = url.host_str().unwrap_or_default();
        if database.is_empty() || (host.is_empty() && socket.is_none()) {
            return Err("the URL must name host and database: mysql://USER:PASSWORD@HOST:3306/DATABASE".to_owned());
        }
        if user.is_empty() {
            let advice = "put USER:PASSWORD@ before the host, or add the parameters user=USER&password=PASSWORD";
            return Err(format!("the URL names no user: {advice}"));
        }

        let port = url.port().unwrap_or(DEFAULT_PORT);
        let mut login = MySqlConnectOptions::new().username(&user).database(&database);
        if let Some(password) = password.as_deref().filter(|password| !password.is_empty()) {
            login = login.password(password);
        }

        let options = match &socket {
            Some(socket) => login.clone().socket(socket),
            None => login.clone().host(host.trim_matches(['[', ']'])).port(port),
        };

        Ok(Self {
            options: tls.add_to(options),
            login,
            tls,
            has_escaped_password: password.as_deref() != raw_password,
            address: socket.unwrap_or_else(|| format!("{host}:{port}")),
            database,
            time_zone,
        })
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

/// Parses a URL without the prefix `jdbc:`, and checks that it names one MySQL or MariaDB server.
fn parse_address(text: &str) -> Result<Url, String> {
    // The authority is the part after `scheme://`.
    let authority = text.split(['/', '?']).nth(2).unwrap_or_default();
    if authority.rsplit('@').next().is_some_and(|hosts| hosts.contains(',')) {
        return Err(format!(
            "the URL must name one host, the primary server; {ENCODING_ADVICE}"
        ));
    }

    let url = Url::parse(text).map_err(|error| format!("the URL is not valid ({error}); {ENCODING_ADVICE}"))?;
    if url.cannot_be_a_base() || Syntax::of_url(text) != Some(Syntax::MySql) {
        return Err("the URL must start with mysql:// or jdbc:mysql://".to_owned());
    }
    if url.fragment().is_some() || url.path().matches('/').count() > 1 {
        return Err(format!("the URL is not valid; {ENCODING_ADVICE}"));
    }

    Ok(url)
}

#[cfg(test)]
mod tests;
