//! Parser of the broker's URL, which may name several nodes of a cluster.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use lapin::uri::{AMQPAuthority, AMQPQueryString, AMQPScheme, AMQPUri, AMQPUserInfo, SASLMechanism};
use percent_encoding::percent_decode_str;
use url::{Host, Url};

/// A URL of the form `amqp://user:password@host:port,host:port/vhost`, or `amqps://` for TLS, with the query parameters
/// of RabbitMQ's clients (<https://www.rabbitmq.com/docs/uri-query-parameters>). The AMQP library's own parser would
/// connect to a wrong host for an IPv6 address, and ignore unknown parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AmqpUrl {
    /// The URL with the first of the hosts.
    pub(crate) uri: AMQPUri,
    /// Hosts and ports of the nodes of a cluster.
    pub(crate) hosts: Vec<(String, u16)>,
    /// `cacertfile`: CA certificates (PEM) that may sign the broker's certificate, in addition to the system's.
    pub(crate) ca_file: Option<PathBuf>,
    /// `certfile`, `keyfile`: the client's certificate and its private key (PEM).
    pub(crate) identity_files: Option<(PathBuf, PathBuf)>,
    /// `connection_timeout`, in milliseconds.
    pub(crate) connect_timeout: Option<Duration>,
}

impl FromStr for AmqpUrl {
    /// A sentence that names the invalid part and contains no secret.
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // An `@` after the hosts usually means that an unescaped character has cut the password in two. This is checked
        // first, because later errors would quote the rest of the password.
        if after_hosts(text).contains('@') {
            return Err(
                "after the hosts, write @ as %40; in a user or password, write / as %2F, ? as %3F, and # as %23"
                    .to_owned(),
            );
        }

        let (text, others) = without_other_hosts(text);
        let url: Url = text.parse().map_err(|error: url::ParseError| error.to_string())?;
        let scheme = match url.scheme() {
            "amqp" => AMQPScheme::AMQP,
            "amqps" => AMQPScheme::AMQPS,
            other => return Err(format!("the scheme is {other}, not amqp or amqps")),
        };
        let (host, port) = host_and_port(&url, &scheme)?;
        if url.fragment().is_some() {
            return Err("write # in the name of a virtual host as %23".to_owned());
        }

        let mut hosts = vec![(host.clone(), port)];
        for other in others {
            let url: Url = format!("amqp://{other}")
                .parse()
                .map_err(|error| format!("the host {other:?}: {error}"))?;
            hosts.push(host_and_port(&url, &scheme)?);
        }

        // RabbitMQ's clients have the same defaults.
        let user = if url.username().is_empty() {
            "guest"
        } else {
            url.username()
        };
        let userinfo = AMQPUserInfo {
            username: decoded(user, "user")?,
            password: decoded(url.password().unwrap_or("guest"), "password")?,
        };

        let vhost = match url.path().strip_prefix('/') {
            None => "/".to_owned(),
            Some("") => {
                return Err(
                    "the name of the virtual host after the last slash is empty; leave the slash out for the \
                     virtual host /"
                        .to_owned(),
                );
            }
            Some(path) if path.contains('/') => {
                return Err("write a slash in the name of a virtual host as %2F".to_owned());
            }
            Some(path) => decoded(path, "virtual host")?,
        };

        let query = AMQPQueryString::default();
        let uri = AMQPUri {
            scheme,
            authority: AMQPAuthority { userinfo, host, port },
            vhost,
            query,
        };
        let mut parsed = Self {
            uri,
            hosts,
            ca_file: None,
            identity_files: None,
            connect_timeout: None,
        };

        parsed.read_parameters(&url)?;
        Ok(parsed)
    }
}

impl AmqpUrl {
    fn read_parameters(&mut self, url: &Url) -> Result<(), String> {
        let query = &mut self.uri.query;
        let mut certificate = None;
        let mut key = None;

        for (name, value) in url.query_pairs() {
            match name.as_ref() {
                "heartbeat" => query.heartbeat = Some(number(&name, &value)?),
                "channel_max" => query.channel_max = Some(number(&name, &value)?),
                "frame_max" => query.frame_max = Some(number(&name, &value)?),
                "connection_timeout" if value == "0" => {
                    return Err(
                        "connection_timeout=0 leaves no time to connect; give the time in milliseconds".to_owned(),
                    );
                }
                "connection_timeout" => self.connect_timeout = Some(Duration::from_millis(number(&name, &value)?)),
                "auth_mechanism" => {
                    query.auth_mechanism = Some(match value.to_ascii_lowercase().as_str() {
                        "plain" => SASLMechanism::Plain,
                        "amqplain" => SASLMechanism::AMQPlain,
                        "external" => SASLMechanism::External,
                        _ => return Err(format!("auth_mechanism={value} is not plain, amqplain or external")),
                    });
                }
                "cacertfile" => self.ca_file = Some(value.as_ref().into()),
                "certfile" => certificate = Some(PathBuf::from(value.as_ref())),
                "keyfile" => key = Some(PathBuf::from(value.as_ref())),
                "verify" if value == "verify_peer" => {}
                "verify" => return Err(format!("verify={value}: the broker's certificate is always verified")),
                other => return Err(format!("the parameter {other} is not supported")),
            }
        }

        self.identity_files = match (certificate, key) {
            (None, None) => None,
            (Some(certificate), Some(key)) => Some((certificate, key)),
            _ => return Err("certfile and keyfile must be given together".to_owned()),
        };
        if (self.ca_file.is_some() || self.identity_files.is_some()) && self.uri.scheme == AMQPScheme::AMQP {
            return Err("certificates need TLS: start the URL with amqps://".to_owned());
        }

        Ok(())
    }
}

/// Returns the start and the end of the part with user, password and hosts.
fn authority(text: &str) -> (usize, usize) {
    let start = text.find("://").map_or(0, |colon| colon + "://".len());
    let end = text[start..]
        .find(['/', '?', '#'])
        .map_or(text.len(), |length| start + length);

    (start, end)
}

/// Returns the part after the hosts: virtual host and parameters. If a password contains an unescaped `/`, `?` or `#`,
/// the result starts at that character.
fn after_hosts(text: &str) -> &str {
    let (_, end) = authority(text);
    &text[end..]
}

/// Returns the URL with the first host alone, and the other hosts.
fn without_other_hosts(text: &str) -> (String, Vec<&str>) {
    let (start, end) = authority(text);
    let hosts_start = text[start..end].rfind('@').map_or(start, |at| start + at + 1);
    let mut all = text[hosts_start..end].split(',');
    let first = all.next().unwrap_or_default();

    (
        format!("{}{first}{}", &text[..hosts_start], &text[end..]),
        all.collect(),
    )
}

fn host_and_port(url: &Url, scheme: &AMQPScheme) -> Result<(String, u16), String> {
    let host = match url.host() {
        Some(Host::Domain(name)) => decoded(name, "host")?,
        Some(Host::Ipv4(ip)) => ip.to_string(),
        Some(Host::Ipv6(ip)) => ip.to_string(),
        None => return Err("the host is missing".to_owned()),
    };

    Ok((host, url.port().unwrap_or_else(|| scheme.default_port())))
}

fn decoded(text: &str, part: &str) -> Result<String, String> {
    percent_decode_str(text)
        .decode_utf8()
        .map(|text| text.into_owned())
        .map_err(|_| format!("the {part} is not UTF-8"))
}

fn number<T: FromStr>(name: &str, value: &str) -> Result<T, String> {
    value
        .parse()
        .map_err(|_| format!("{name}={value} is not a valid number"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(url: &str) -> AmqpUrl {
        url.parse().unwrap()
    }

    #[test]
    fn every_form_of_a_host_is_read() {
        for (url, host, port) in [
            ("amqp://u:p@broker.example/shop", "broker.example", 5672),
            ("amqp://192.0.2.7:5673/shop", "192.0.2.7", 5673),
            ("amqp://[::1]:5673/shop", "::1", 5673),
            ("amqps://[2001:db8::7]/shop", "2001:db8::7", 5671),
        ] {
            let authority = parsed(url).uri.authority;
            assert_eq!(authority.host.as_str(), host, "{url}");
            assert_eq!(authority.port, port, "{url}");
        }
    }

    #[test]
    fn the_nodes_of_a_cluster_are_separated_by_commas() {
        let url = parsed("amqps://a,b:p@one,two:5673,[::3],4.example:1/shop?heartbeat=7");

        let hosts = url
            .hosts
            .iter()
            .map(|(host, port)| (host.as_str(), *port))
            .collect::<Vec<_>>();
        assert_eq!(hosts, [("one", 5671), ("two", 5673), ("::3", 5671), ("4.example", 1)]);
        assert_eq!(url.uri.authority.userinfo.username.as_str(), "a,b");
        assert_eq!(url.uri.vhost.as_str(), "shop");

        assert_eq!(parsed("amqp://one").hosts, [("one".to_owned(), 5672)]);

        for bad in ["amqp://one,/shop", "amqp://one,two:x/shop", "amqp://,two/shop"] {
            assert!(bad.parse::<AmqpUrl>().is_err(), "{bad}");
        }
    }

    #[test]
    fn user_password_and_virtual_host_are_decoded() {
        let uri = parsed("amqp://a%40b:p%2Fw@h/%2Fshop").uri;
        let AMQPUserInfo { username, password } = uri.authority.userinfo;
        assert_eq!(username.as_str(), "a@b");
        assert_eq!(password.as_str(), "p/w");
        assert_eq!(uri.vhost.as_str(), "/shop");
        assert_eq!(parsed("amqp://h").uri.vhost, "/");
    }

    #[test]
    fn supported_parameters_are_parsed() {
        let url = parsed(
            "amqps://h/v?cacertfile=ca.pem&certfile=me.pem&keyfile=me.key&verify=verify_peer\
             &auth_mechanism=EXTERNAL&heartbeat=7&connection_timeout=1500",
        );

        assert_eq!(url.ca_file, Some("ca.pem".into()));
        assert_eq!(url.identity_files, Some(("me.pem".into(), "me.key".into())));
        assert_eq!(url.connect_timeout, Some(Duration::from_millis(1500)));
        assert_eq!(url.uri.query.heartbeat, Some(7));
        assert_eq!(url.uri.query.auth_mechanism, Some(SASLMechanism::External));
    }

    #[test]
    fn errors_name_the_invalid_part_but_never_the_password() {
        for (url, word) in [
            ("amqp://h/v?colour=red", "colour"),
            ("amqp://h/v?heartbeat=soon", "heartbeat=soon"),
            ("amqp://h/v?connection_timeout=0", "connection_timeout=0"),
            ("amqp://h/shop#2", "%23"),
            ("amqps://h/v?verify=verify_none", "verify_none"),
            ("amqps://h/v?certfile=me.pem", "keyfile"),
            ("amqp://h/v?cacertfile=ca.pem", "amqps://"),
            ("http://h/v", "not amqp"),
            ("amqp:///v", "host is missing"),
            ("amqp://h/", "slash"),
            ("amqp://h/a/b", "%2F"),
            // The error must not contain the rest of a password that one of its characters has cut off.
            ("amqp://u:12?secret@h:1/v", "%3F"),
            ("amqp://u:1,sec^ret/x@h:1", "%2F"),
            ("amqp://u:1,secret#x@h", "%23"),
        ] {
            let error = url.parse::<AmqpUrl>().unwrap_err();
            assert!(error.contains(word), "{url}: {error}");
            assert!(!error.contains("ret"), "{url}: {error}");
        }
    }
}
