//! Splits a database URL into its parts, and fills missing ones from the `PG…` variables. `url.rs` interprets the
//! values.

use percent_encoding::percent_decode_str;

use super::dialects::{self, Dialect};
use super::tls_requests::{TlsRequests, warn_of_override};

/// Decoded parts of a URL whose values have not been interpreted yet.
#[derive(Default)]
pub(super) struct UrlParts {
    pub(super) hosts: Vec<String>,
    /// Ports from the host list, `port` or `PGPORT`: one for all hosts, or one per host, separated by commas.
    pub(super) ports: Option<String>,
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    pub(super) passfile: Option<String>,
    pub(super) database: Option<String>,
    pub(super) sslmode: Option<String>,
    pub(super) sslrootcert: Option<String>,
    pub(super) sslcert: Option<String>,
    pub(super) sslkey: Option<String>,
    pub(super) channel_binding: Option<String>,
    pub(super) application_name: Option<String>,
    pub(super) connect_timeout: Option<String>,
    pub(super) options: Option<String>,
    pub(super) search_path: Option<String>,
    pub(super) time_zone: Option<String>,
    pub(super) target: Option<String>,
}

impl UrlParts {
    pub(super) fn split(url: &str) -> Result<Self, String> {
        let (scheme, rest) = url.split_once("://").ok_or("the URL does not begin with postgres://")?;
        let dialect =
            Dialect::of_scheme(scheme).ok_or_else(|| format!("the scheme is {scheme} instead of postgres"))?;

        // The login ends at the first @ if there is no slash before it, as in libpq.
        let (login, rest) = match rest.split_once('@') {
            Some((login, rest)) if !login.contains('/') => (login, rest),
            _ => ("", rest),
        };
        let (user, password) = login.split_once(':').unwrap_or((login, ""));

        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        if rest.contains('@') {
            return Err("write @ as %40 and / as %2F in a user name or password".to_owned());
        }
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));

        let mut parts = Self {
            user: non_empty(decode(user, "user")?),
            password: non_empty(decode(password, "password")?),
            ..Self::default()
        };
        parts.set_hosts(hosts)?;
        parts.database = non_empty(decode(path, "database")?);
        parts.set_parameters(query, dialect)?;
        Ok(parts)
    }

    /// Sets hosts and ports from a list such as `a:5432,b`.
    fn set_hosts(&mut self, hosts: &str) -> Result<(), String> {
        self.hosts.clear();

        let mut ports = Vec::new();
        for host in hosts.split(',') {
            let (name, port) = host_and_port(host)?;
            self.hosts.push(decode(name, "host")?);
            ports.push(port.unwrap_or_default());
        }

        if self.hosts == [""] {
            self.hosts.clear();
        }
        self.ports = non_empty(ports.join(","));
        Ok(())
    }

    /// Sets the parameters of a query string such as `sslmode=require&port=5433`.
    fn set_parameters(&mut self, query: &str, dialect: Dialect) -> Result<(), String> {
        let mut tls = TlsRequests::default();
        let mut addresses = Vec::new();

        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            // An @ in the query suggests that the "query" is the rest of a password with an unescaped question mark.
            // Errors then leave out the parameter's name, so that they reveal no part of the password.
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let label = if query.contains('@') {
                "after the question mark"
            } else {
                name
            };

            let name = decode(name, "name of a parameter")?.to_lowercase();
            // Most drivers read a plus as a space, but libpq does not. After `-c`, it can only be a space.
            let value = if name == "options" && value.contains("-c+") {
                decode(&value.replace('+', " "), label)?
            } else {
                decode(value, label)?
            };

            let Some((name, value)) = dialects::translate(&name, value) else {
                continue;
            };
            if tls.add(name, &value, dialect) {
                continue;
            }
            if !pair.contains('=') {
                return Err(format!("the parameter {label} has no value"));
            }

            // SQLAlchemy lists several servers as `host=a:5432&host=b:5432`.
            let is_address = name == "host" && !value.starts_with('/') && value.matches(':').count() == 1;
            if is_address && dialect == Dialect::SqlAlchemy {
                addresses.push(value);
            } else if !self.set(name, value)? {
                return Err(format!(
                    "the parameter {label} is not supported as written: {}",
                    dialects::advice(name)
                ));
            }
        }

        if !addresses.is_empty() {
            self.set_hosts(&addresses.join(","))?;
        }
        self.apply_tls(&tls)
    }

    fn apply_tls(&mut self, tls: &TlsRequests) -> Result<(), String> {
        if tls.is_prisma && self.sslkey.is_none() && self.sslrootcert.is_none() {
            self.sslrootcert = self.sslcert.take().filter(|_| !tls.skips_verification());
        }

        self.sslmode = tls.mode(self.sslmode.as_deref())?;
        Ok(())
    }

    /// Sets a parameter. Returns false if it is not supported.
    fn set(&mut self, name: &str, value: String) -> Result<bool, String> {
        let field = match name {
            "host" => {
                self.hosts = value.split(',').map(str::to_owned).collect();
                return Ok(true);
            }
            "sslmode" | "channel_binding" | "connect_timeout" | "target_session_attrs" if value.is_empty() => {
                return Err(format!("the parameter {name} is empty"));
            }
            "options" => &mut self.options,
            "port" => &mut self.ports,
            "user" => &mut self.user,
            "password" => &mut self.password,
            "passfile" => &mut self.passfile,
            "dbname" => &mut self.database,
            "sslmode" => &mut self.sslmode,
            "sslrootcert" => &mut self.sslrootcert,
            "sslcert" => &mut self.sslcert,
            "sslkey" => &mut self.sslkey,
            "channel_binding" => &mut self.channel_binding,
            "application_name" => &mut self.application_name,
            "connect_timeout" => &mut self.connect_timeout,
            "search_path" => &mut self.search_path,
            "timezone" => &mut self.time_zone,
            "target_session_attrs" => &mut self.target,
            _ => return Ok(false),
        };

        // The last value applies, as in libpq.
        if matches!(name, "sslmode" | "channel_binding")
            && let Some(earlier) = field.as_ref().filter(|earlier| **earlier != value)
        {
            warn_of_override(&format!("{name}={value}"), &format!("{name}={earlier}"));
        }

        *field = non_empty(value);
        Ok(true)
    }

    /// Fills the missing parts from libpq's environment variables.
    pub(super) fn add_variables(&mut self, variable: &impl Fn(&str) -> Option<String>) {
        if self.hosts.is_empty()
            && let Some(hosts) = variable("PGHOST")
        {
            self.hosts = hosts.split(',').map(str::to_owned).collect();
        }

        for (field, name) in [
            (&mut self.ports, "PGPORT"),
            (&mut self.options, "PGOPTIONS"),
            (&mut self.user, "PGUSER"),
            (&mut self.password, "PGPASSWORD"),
            (&mut self.passfile, "PGPASSFILE"),
            (&mut self.database, "PGDATABASE"),
            (&mut self.sslmode, "PGSSLMODE"),
            (&mut self.sslrootcert, "PGSSLROOTCERT"),
            (&mut self.sslcert, "PGSSLCERT"),
            (&mut self.sslkey, "PGSSLKEY"),
            (&mut self.channel_binding, "PGCHANNELBINDING"),
            (&mut self.application_name, "PGAPPNAME"),
            (&mut self.connect_timeout, "PGCONNECT_TIMEOUT"),
            (&mut self.target, "PGTARGETSESSIONATTRS"),
        ] {
            if field.is_none() {
                *field = variable(name);
            }
        }
    }
}

/// Decodes percent escapes. `part` names the part of the URL for errors, which never quote `text`, because it may be a
/// password.
fn decode(text: &str, part: &str) -> Result<String, String> {
    let is_code = |code: &str| code.len() == 2 && code.bytes().all(|byte| byte.is_ascii_hexdigit()) && code != "00";
    let has_valid_escapes = text.split('%').skip(1).all(|after| after.get(..2).is_some_and(is_code));
    if !has_valid_escapes {
        return Err(format!("write a percent sign in the {part} as %25"));
    }

    percent_decode_str(text)
        .decode_utf8()
        .map(|text| text.into_owned())
        .map_err(|_| format!("the {part} is not UTF-8"))
}

fn non_empty(text: String) -> Option<String> {
    (!text.is_empty()).then_some(text)
}

/// Splits `host`, `host:port`, `[::1]`, `[::1]:port`, or a percent-encoded directory.
fn host_and_port(text: &str) -> Result<(&str, Option<&str>), String> {
    if let Some(rest) = text.strip_prefix('[') {
        let (address, rest) = rest
            .split_once(']')
            .ok_or_else(|| "the closing bracket of a host is missing".to_owned())?;
        return match rest.strip_prefix(':') {
            Some(port) => Ok((address, Some(port))),
            None if rest.is_empty() => Ok((address, None)),
            None => Err("the text after a closing bracket is not a port".to_owned()),
        };
    }

    match text.split_once(':') {
        Some((_, port)) if port.contains(':') => {
            Err("a host looks like an IPv6 address: write it in brackets, as in [::1]".to_owned())
        }
        Some((host, port)) => Ok((host, Some(port))),
        None => Ok((text, None)),
    }
}
