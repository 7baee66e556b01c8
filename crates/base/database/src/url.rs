//! Database URL, read with libpq's names and rules (<https://www.postgresql.org/docs/current/libpq-connect.html>) and
//! interpreted once for both drivers. Their own parsers differ, for example in `search_path`, `sslmode` and several
//! hosts, so that a worker could read another schema than the relay. Parameters and variables that are not supported
//! are rejected by name.

mod dialects;
mod options;
mod parts;
mod tls_requests;

use std::path::PathBuf;
use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};
use support::text;

use self::options::session_settings;
use self::parts::UrlParts;
use crate::DatabaseError;
use crate::host::{Host, HostName, hosts};
use crate::passfile::password_for;
use crate::session::Target;

/// Address and login of the database: `postgres://user:password@host:port/database`, with parameters as in libpq.
#[derive(Debug, Clone)]
pub struct DatabaseUrl {
    pub(crate) hosts: Vec<Host>,
    pub(crate) user: String,
    pub(crate) database: String,
    pub(crate) ssl: SslSettings,
    pub(crate) binding: Binding,
    pub(crate) application_name: String,
    /// Time limit for connecting to each host.
    pub(crate) connect_timeout: Duration,
    /// Settings of the session from `options`, `PGOPTIONS`, `search_path` and `timezone`: names and values.
    pub(crate) settings: Vec<(String, String)>,
    /// Value of `target_session_attrs`. `None` means that the purpose of the connection decides.
    pub(crate) target: Option<Target>,
    /// Original text of the URL.
    text: SecretString,
    /// File that contains the URL, if there is one.
    file: Option<PathBuf>,
}

/// Value of `channel_binding`. Channel binding ties the login to the TLS connection, which rules out a man in the
/// middle even if the server's certificate is not verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Binding {
    Disable,
    /// Channel binding if driver and server support it.
    Prefer,
    Require,
}

/// TLS parameters of the URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SslSettings {
    pub(crate) mode: SslMode,
    /// Value of `sslrootcert`. `None` means the system's CA certificates.
    pub(crate) root: Option<PathBuf>,
    /// Values of `sslcert` and `sslkey`.
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
}

/// Value of `sslmode` (<https://www.postgresql.org/docs/current/libpq-ssl.html#LIBPQ-SSL-PROTECTION>).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// Default time limit for connecting to a host.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Variables of libpq that would change a connection, but are not supported.
const UNSUPPORTED_VARIABLES: [&str; 23] = [
    "PGHOSTADDR",
    "PGSERVICE",
    "PGSERVICEFILE",
    "PGREQUIRESSL",
    "PGREQUIREPEER",
    "PGREQUIREAUTH",
    "PGSSLNEGOTIATION",
    "PGSSLCOMPRESSION",
    "PGSSLCERTMODE",
    "PGSSLCRL",
    "PGSSLCRLDIR",
    "PGSSLSNI",
    "PGSSLMINPROTOCOLVERSION",
    "PGSSLMAXPROTOCOLVERSION",
    "PGGSSENCMODE",
    "PGGSSLIB",
    "PGGSSDELEGATION",
    "PGKRBSRVNAME",
    "PGLOADBALANCEHOSTS",
    "PGCLIENTENCODING",
    "PGDATESTYLE",
    "PGTZ",
    "PGGEQO",
];

impl DatabaseUrl {
    /// Reads the URL, the `PG…` variables of the environment, and the password file.
    pub fn parse(url: &SecretString) -> Result<Self, DatabaseError> {
        Self::parse_with_env(url.expose_secret(), |name| std::env::var(name).ok()).map_err(DatabaseError::BadUrl)
    }

    /// Reads a URL with these environment variables.
    fn parse_with_env(url: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        if url.trim().contains(['\n', '\r']) {
            return Err("the URL has several lines; keep one".to_owned());
        }

        // sqlx also reads these variables, and would take an empty value for the name of a file.
        if let Some(name) = ["PGSSLCERT", "PGSSLKEY"]
            .into_iter()
            .find(|name| variable(name).as_deref() == Some(""))
        {
            return Err(format!("the variable {name} is empty; unset it"));
        }

        let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
        if let Some(name) = UNSUPPORTED_VARIABLES.iter().find(|name| variable(name).is_some()) {
            return Err(format!("the variable {name} is set, but not supported; unset it"));
        }

        let mut parts = UrlParts::split(url)?;
        parts.add_variables(&variable);

        let user = match parts.user {
            Some(user) => user,
            None => whoami::username().map_err(|_| "the user name is missing".to_owned())?,
        };
        let database = parts.database.unwrap_or_else(|| user.clone());

        let mut hosts = hosts(&parts.hosts, parts.ports.as_deref())?;
        for host in &mut hosts {
            host.password = match &parts.password {
                Some(password) => Some(password.as_str().into()),
                None => password_for(parts.passfile.as_deref(), &variable, host, &database, &user)?,
            };
        }

        let binding = parse_binding(parts.channel_binding.as_deref())?;
        let mut ssl = parse_ssl(
            parts.sslmode.as_deref(),
            parts.sslrootcert.as_deref(),
            parts.sslcert,
            parts.sslkey,
        )?;
        if binding == Binding::Require {
            ssl.mode = ssl_mode_for_binding(ssl.mode, &hosts)?;
        }

        let connect_timeout = parse_connect_timeout(parts.connect_timeout.as_deref())?;
        let mut settings = session_settings(parts.options.as_deref().unwrap_or_default(), &hosts)?;
        settings.extend(parts.time_zone.map(|zone| ("TimeZone".to_owned(), zone)));
        settings.extend(parts.search_path.map(|path| ("search_path".to_owned(), path)));
        let target = parts.target.as_deref().map(parse_target).transpose()?;
        let application_name = parts.application_name.unwrap_or_else(|| "overdue".to_owned());
        let text = url.into();

        Ok(Self {
            hosts,
            user,
            database,
            ssl,
            binding,
            application_name,
            connect_timeout,
            settings,
            target,
            text,
            file: None,
        })
    }

    /// Notes the file from which the URL was read. `Connector` reads that file again if it cannot connect, because the
    /// password may have changed.
    #[must_use]
    pub fn with_source_file(self, file: Option<PathBuf>) -> Self {
        Self { file, ..self }
    }

    /// Reads the URL's file and the password file again. Returns `None` if they are not valid.
    pub(crate) fn reload(&self) -> Option<Self> {
        let text = match &self.file {
            Some(file) => text::bare(&text::read_again(file)?).into(),
            None => self.text.clone(),
        };
        Some(Self::parse(&text).ok()?.with_source_file(self.file.clone()))
    }

    /// Returns hosts and ports, for messages.
    #[must_use]
    pub fn address(&self) -> String {
        let addresses: Vec<String> = self.hosts.iter().map(Host::address).collect();
        addresses.join(", ")
    }

    /// Returns true if every host is this machine: a loopback address, `localhost`, or a Unix-domain socket.
    #[must_use]
    pub fn is_local(&self) -> bool {
        self.hosts.iter().all(|host| match &host.name {
            HostName::Unix(_) => true,
            HostName::Tcp(name) => {
                name == "localhost" || name.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback())
            }
        })
    }
}

fn parse_binding(value: Option<&str>) -> Result<Binding, String> {
    match value {
        None | Some("prefer") => Ok(Binding::Prefer),
        Some("disable") => Ok(Binding::Disable),
        Some("require") => Ok(Binding::Require),
        Some(other) => Err(format!(
            "channel_binding={other} is not one of disable, prefer, require"
        )),
    }
}

fn parse_ssl(
    mode: Option<&str>,
    root: Option<&str>,
    certificate: Option<String>,
    key: Option<String>,
) -> Result<SslSettings, String> {
    let uses_system_cas = root == Some("system");
    let mut chosen = match mode {
        // The system's CAs sign certificates for any host, so libpq verifies the name as well.
        None if uses_system_cas => SslMode::VerifyFull,
        None | Some("prefer") => SslMode::Prefer,
        Some("disable") => SslMode::Disable,
        Some("allow") => SslMode::Allow,
        Some("require") => SslMode::Require,
        Some("verify-ca") => SslMode::VerifyCa,
        Some("verify-full") => SslMode::VerifyFull,
        Some(other) => {
            return Err(format!(
                "sslmode={other} is not one of disable, allow, prefer, require, verify-ca, verify-full"
            ));
        }
    };

    if uses_system_cas && chosen != SslMode::VerifyFull {
        return Err("sslrootcert=system needs sslmode=verify-full".to_owned());
    }
    // If there is a root certificate, `require` means `verify-ca`, as in libpq.
    if chosen == SslMode::Require && root.is_some() {
        chosen = SslMode::VerifyCa;
    }
    if chosen == SslMode::VerifyCa && root.is_none() {
        return Err(
            "sslmode=verify-ca needs sslrootcert, because the system's CAs sign certificates for any host".to_owned(),
        );
    }

    let identity = match (certificate, key) {
        (None, None) => None,
        (Some(certificate), Some(key)) => Some((certificate.into(), key.into())),
        _ => return Err("sslcert and sslkey must be given together; name a CA with sslrootcert".to_owned()),
    };

    Ok(SslSettings {
        mode: chosen,
        root: if uses_system_cas { None } else { root.map(PathBuf::from) },
        identity,
    })
}

/// Raises `mode` to at least `require`, because channel binding needs TLS.
fn ssl_mode_for_binding(mode: SslMode, hosts: &[Host]) -> Result<SslMode, String> {
    if hosts.iter().any(|host| matches!(host.name, HostName::Unix(_))) {
        return Err("channel_binding=require needs TLS, which a Unix-domain socket does not have".to_owned());
    }

    match mode {
        SslMode::Disable => Err("channel_binding=require needs TLS, but sslmode=disable forbids it".to_owned()),
        SslMode::Allow | SslMode::Prefer => Ok(SslMode::Require),
        mode => Ok(mode),
    }
}

/// Reads a number of seconds. As in libpq, 1 means 2; 0 (no limit) selects the default, because a host
/// that does not respond would prevent a failover.
fn parse_connect_timeout(value: Option<&str>) -> Result<Duration, String> {
    let Some(text) = value else { return Ok(CONNECT_TIMEOUT) };
    match text.parse::<u64>() {
        Ok(0) => Ok(CONNECT_TIMEOUT),
        Ok(seconds @ 1..=86_400) => Ok(Duration::from_secs(seconds.max(2))),
        _ => Err(format!(
            "connect_timeout={text} is not a number of seconds from 0 to 86400"
        )),
    }
}

fn parse_target(text: &str) -> Result<Target, String> {
    match text {
        "any" | "prefer-standby" => Ok(Target::Any),
        "read-write" | "primary" => Ok(Target::Primary),
        "read-only" | "standby" => Ok(Target::Standby),
        other => Err(format!(
            "target_session_attrs={other} is not one of any, read-write, primary, read-only, standby"
        )),
    }
}

#[cfg(test)]
mod dialect_tests;
#[cfg(test)]
mod tests;
