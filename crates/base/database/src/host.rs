//! Hosts of a database URL, which may name several servers, as in libpq.

use std::path::PathBuf;

use secrecy::SecretString;
use support::plural::counted;

const DEFAULT_PORT: u16 = 5432;

/// One server of a database URL.
#[derive(Debug, Clone)]
pub(crate) struct Host {
    pub(crate) name: HostName,
    pub(crate) port: u16,
    pub(crate) password: Option<SecretString>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum HostName {
    Tcp(String),
    /// Directory of a Unix-domain socket.
    Unix(PathBuf),
}

impl Host {
    pub(crate) fn address(&self) -> String {
        match &self.name {
            HostName::Tcp(name) if name.contains(':') => format!("[{name}]:{}", self.port),
            HostName::Tcp(name) => format!("{name}:{}", self.port),
            HostName::Unix(directory) => format!("{}/.s.PGSQL.{}", directory.display(), self.port),
        }
    }
}

/// Pairs each host name with its port. `ports` is a list separated by commas, with one port for all hosts or one per
/// host; the default is 5432. The passwords are filled in later, by `url.rs`.
pub(crate) fn hosts(names: &[String], ports: Option<&str>) -> Result<Vec<Host>, String> {
    if names.is_empty() {
        return Err("the host is missing".to_owned());
    }

    let ports: Vec<&str> = ports.map_or(Vec::new(), |ports| ports.split(',').collect());
    if ports.len() > 1 && ports.len() != names.len() {
        return Err(format!(
            "it names {} and {}",
            counted(names.len(), "host"),
            counted(ports.len(), "port")
        ));
    }

    let mut hosts = Vec::new();
    for (index, name) in names.iter().enumerate() {
        let port = ports.get(index).or(ports.first()).copied();
        hosts.push(Host {
            port: parse_port(port)?,
            name: parse_name(name)?,
            password: None,
        });
    }

    Ok(hosts)
}

fn parse_port(port: Option<&str>) -> Result<u16, String> {
    match port {
        None | Some("") => Ok(DEFAULT_PORT),
        // The value is not quoted in the error, because it may be part of a password.
        Some(port) => port
            .parse()
            .map_err(|_| "a port is not a number from 0 to 65535".to_owned()),
    }
}

fn parse_name(name: &str) -> Result<HostName, String> {
    match name {
        "" => Err("a host name is empty".to_owned()),
        directory if directory.starts_with('/') => Ok(HostName::Unix(directory.into())),
        name if name.starts_with('@') => Err(format!("{name}: abstract sockets are not supported")),
        name => Ok(HostName::Tcp(name.to_owned())),
    }
}
