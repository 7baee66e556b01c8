//! Access control: authentication of users, and detection of requests that another site's page has sent.

use std::net::{IpAddr, SocketAddr};

use axum::http::{HeaderMap, Method, Version};
use data_encoding::BASE64;
use http::HeaderName;
use http::header::{AUTHORIZATION, HOST, ORIGIN};
use support::reloadable::Reloadable;

use crate::users::{TooManyAttempts, Users};
use crate::users_file::Role;

/// `Access` decides who may use the console. Users log in with a password, or a trusted proxy authenticates them. If
/// neither is configured, only requests from this machine are accepted, and they may run every action.
pub struct Access {
    /// Users from `OVERDUE_CONSOLE_USERS_FILE`. The file is read again when a login fails, because the password may be
    /// new.
    users: Reloadable<Users>,
    proxy: Option<TrustedProxy>,
}

/// Proxy that authenticates users.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustedProxy {
    /// Header that contains the user's name.
    pub header: HeaderName,
    /// Addresses of the proxy. The header is ignored in requests from other addresses.
    pub addresses: Vec<IpAddr>,
}

/// Authenticated user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Visitor {
    pub(crate) name: String,
    pub(crate) role: Role,
    pub(crate) address: Option<String>,
}

/// Reason why a request is not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AccessError {
    /// The request has no valid user name and password.
    LoginRequired {
        /// True if the request had credentials.
        had_credentials: bool,
    },
    /// The address has sent too many wrong passwords for this user name.
    TooManyAttempts,
    /// The request does not come from this machine, although only this machine has access.
    Foreign(String),
}

/// Headers that proxies add. They reveal that a request comes from another machine.
const PROXY_HEADERS: [&str; 5] = ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-real-ip", "via"];

/// Maximum length of a user name that a proxy may send.
const NAME_BYTES_MAX: usize = 128;

/// Maximum length of a header value that an error message quotes.
const QUOTED_CHARACTERS_MAX: usize = 100;

impl Access {
    /// Accepts these users, and all users that the proxy has authenticated.
    #[must_use]
    pub fn new(users: Users, proxy: Option<TrustedProxy>) -> Self {
        Self {
            users: Reloadable::new(users),
            proxy,
        }
    }

    /// Returns true if users or a proxy are configured. Otherwise the console must be reachable only from this machine.
    #[must_use]
    pub fn identifies_users(&self) -> bool {
        !self.users.current().is_empty() || self.proxy.is_some()
    }

    /// Identifies the user of a request: by the trusted proxy's header, or else by HTTP Basic. If no login is
    /// configured, it checks instead that the request comes from this machine. `peer` is the address of the connection.
    pub(crate) async fn authenticate(
        &self,
        version: Version,
        headers: &HeaderMap,
        peer: Option<IpAddr>,
    ) -> Result<Visitor, AccessError> {
        let address = peer.map(|peer| peer.to_string());
        if !self.identifies_users() {
            return match why_not_local(version, headers) {
                None => Ok(Visitor {
                    name: local_user(),
                    role: Role::Act,
                    address,
                }),
                Some(reason) => Err(AccessError::Foreign(format!(
                    "{reason}, and no users are configured (OVERDUE_CONSOLE_USERS_FILE)"
                ))),
            };
        }

        if let Some(name) = self.name_from_proxy(headers, peer) {
            let role = self.users.current().role_of(&name);
            return Ok(Visitor { name, role, address });
        }

        let authorization = headers.get(AUTHORIZATION);
        let Some((name, password)) = authorization.and_then(|value| basic_credentials(value.as_bytes())) else {
            return Err(AccessError::LoginRequired {
                had_credentials: authorization.is_some(),
            });
        };

        match self.log_in(&name, &password, peer).await {
            Ok(Some(role)) => Ok(Visitor { name, role, address }),
            Err(TooManyAttempts) => Err(AccessError::TooManyAttempts),
            Ok(None) => Err(AccessError::LoginRequired { had_credentials: true }),
        }
    }

    /// Removes the header in which the trusted proxy names the user. The user must then log in with a password.
    pub(crate) fn remove_proxy_user(&self, headers: &mut HeaderMap) {
        if let Some(proxy) = &self.proxy {
            headers.remove(&proxy.header);
        }
    }

    /// Returns the name of a user whom the trusted proxy has authenticated.
    fn name_from_proxy(&self, headers: &HeaderMap, peer: Option<IpAddr>) -> Option<String> {
        let peer = peer?.to_canonical();
        let proxy = self.proxy.as_ref().filter(|proxy| proxy.addresses.contains(&peer))?;

        let name = header_text(headers, &proxy.header);
        let is_valid = !name.is_empty() && name.len() <= NAME_BYTES_MAX && !name.chars().any(char::is_control);
        is_valid.then_some(name)
    }

    /// Returns the user's role if the password is right. If it is wrong and the file has changed, the new file decides.
    async fn log_in(&self, name: &str, password: &str, peer: Option<IpAddr>) -> Result<Option<Role>, TooManyAttempts> {
        let users = self.users.current();
        let role = users.log_in(name, password, peer).await;
        if role == Ok(None)
            && let Some(reloaded) = self.users.reload(&users, Users::reload_if_changed)
        {
            return reloaded.log_in(name, password, peer).await;
        }

        role
    }
}

/// Returns the reason why a request does not come from this machine itself, or `None` if it does.
///
/// The peer's address proves nothing, because a proxy on this machine can forward requests from anywhere. A proxy that
/// adds no header can still be recognised if it uses HTTP/1.0, or if `Origin` and `Host` differ.
fn why_not_local(version: Version, headers: &HeaderMap) -> Option<String> {
    let host = header_text(headers, &HOST);
    let origin = header_text(headers, &ORIGIN);
    let truncate = |text: &str| text.chars().take(QUOTED_CHARACTERS_MAX).collect::<String>();

    if let Some(header) = PROXY_HEADERS.into_iter().find(|header| headers.contains_key(*header)) {
        return Some(format!(
            "the request comes through a proxy, because it has the header {header}"
        ));
    }
    if version < Version::HTTP_11 {
        return Some("the request comes through a proxy, because it uses HTTP/1.0".to_owned());
    }
    if !is_loopback(&host) {
        let host = truncate(&host);
        return Some(format!("the host must be 127.0.0.1 or localhost, not {host:?}"));
    }
    if !origin.is_empty() && !is_same_host(&origin, &host) {
        return Some(format!("the request comes from a page of {:?}", truncate(&origin)));
    }

    None
}

fn is_same_host(origin: &str, host: &str) -> bool {
    origin
        .split_once("://")
        .is_some_and(|(_, from)| from.eq_ignore_ascii_case(host))
}

/// Returns the reason if a request that changes something was sent by another site's page.
///
/// Browsers send `Sec-Fetch-Site` over HTTPS and to this machine, otherwise `Origin`. Requests with neither come from
/// other programs, which no foreign page can misuse.
pub(crate) fn foreign_origin(method: &Method, headers: &HeaderMap) -> Option<String> {
    if matches!(*method, Method::GET | Method::HEAD) {
        return None;
    }

    let site = header_text(headers, &HeaderName::from_static("sec-fetch-site"));
    if !site.is_empty() {
        return (site != "same-origin").then(|| format!("the request comes from another site's page ({site})"));
    }

    let origin = header_text(headers, &ORIGIN);
    let host = header_text(headers, &HOST);
    if origin.is_empty() || is_same_host(&origin, &host) {
        return None;
    }

    Some(format!(
        "the request comes from a page of {origin}, not of {host}; a proxy in between must forward the header Host"
    ))
}

fn header_text(headers: &HeaderMap, name: &HeaderName) -> String {
    headers
        .get(name)
        .map(|value| String::from_utf8_lossy(value.as_bytes()).trim().to_owned())
        .unwrap_or_default()
}

/// Parses user name and password of HTTP Basic (<https://www.rfc-editor.org/rfc/rfc7617>).
fn basic_credentials(value: &[u8]) -> Option<(String, String)> {
    let (scheme, credentials) = value.split_at_checked("basic ".len())?;
    if !scheme.eq_ignore_ascii_case(b"basic ") {
        return None;
    }

    let decoded = BASE64.decode(credentials.trim_ascii()).ok()?;
    let (name, password) = str::from_utf8(&decoded).ok()?.split_once(':')?;
    Some((name.to_owned(), password.to_owned()))
}

fn is_loopback(host: &str) -> bool {
    if let Ok(address) = host.parse::<SocketAddr>() {
        return address.ip().is_loopback();
    }

    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let address = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
        .unwrap_or(name);
    name.eq_ignore_ascii_case("localhost") || address.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Returns the name under which a user of this machine is recorded: the account that runs the process.
fn local_user() -> String {
    std::env::var("USER")
        .ok()
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| "local".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
            .collect()
    }

    fn is_rejected(method: &Method, pairs: &[(&'static str, &str)]) -> bool {
        foreign_origin(method, &headers(pairs)).is_some()
    }

    #[test]
    fn cross_site_posts_are_rejected() {
        let post = Method::POST;
        for same_site in [
            &[
                ("sec-fetch-site", "same-origin"),
                ("origin", "https://elsewhere"),
                ("host", "inside"),
            ][..],
            &[("origin", "http://console.shop:8080"), ("host", "console.shop:8080")],
            &[("origin", "https://Console.shop"), ("host", "console.shop")],
            &[("host", "console.shop")],
        ] {
            assert!(!is_rejected(&post, same_site), "{same_site:?}");
        }

        for cross_site in [
            &[("sec-fetch-site", "cross-site"), ("origin", "http://a"), ("host", "a")][..],
            &[("sec-fetch-site", "same-site")],
            &[("sec-fetch-site", "none")],
            &[("origin", "http://evil"), ("host", "console.shop")],
            &[("origin", "null"), ("host", "console.shop")],
            &[("origin", "http://console.shop:1"), ("host", "console.shop:2")],
        ] {
            assert!(is_rejected(&post, cross_site), "{cross_site:?}");
            assert!(
                !is_rejected(&Method::GET, cross_site),
                "reading is allowed: {cross_site:?}"
            );
        }
    }

    async fn authenticate_without_users(
        version: Version,
        pairs: &[(&'static str, &str)],
    ) -> Result<Visitor, AccessError> {
        let access = Access::new(Users::none(), None);
        access.authenticate(version, &headers(pairs), None).await
    }

    #[tokio::test]
    async fn without_users_only_local_hosts_are_accepted() {
        for host in ["127.0.0.1:8080", "localhost", "LOCALHOST:1", "[::1]:8080", "[::1]"] {
            let result = authenticate_without_users(Version::HTTP_11, &[("host", host)]).await;
            assert!(result.is_ok(), "{host}");
        }

        for host in ["shop.example", "127.0.0.1.shop.example:1", "10.0.0.1"] {
            let result = authenticate_without_users(Version::HTTP_11, &[("host", host)]).await;
            assert!(matches!(result, Err(AccessError::Foreign(_))), "{host}");
        }
    }

    #[tokio::test]
    async fn without_users_the_origin_must_match_the_host() {
        let same = [("host", "127.0.0.1:80"), ("origin", "http://127.0.0.1:80")];
        assert!(authenticate_without_users(Version::HTTP_11, &same).await.is_ok());

        let other = [
            ("host", "127.0.0.1:80"),
            ("origin", "https://shop.example"),
            ("sec-fetch-site", "same-origin"),
        ];
        assert!(authenticate_without_users(Version::HTTP_11, &other).await.is_err());
    }

    #[tokio::test]
    async fn without_users_proxied_requests_are_rejected() {
        let result = authenticate_without_users(Version::HTTP_10, &[("host", "127.0.0.1")]).await;
        assert!(matches!(result, Err(AccessError::Foreign(reason)) if reason.contains("HTTP/1.0")));

        for header in PROXY_HEADERS {
            let pairs = [("host", "127.0.0.1"), (header, "10.0.0.9")];
            let result = authenticate_without_users(Version::HTTP_11, &pairs).await;
            assert!(matches!(result, Err(AccessError::Foreign(_))), "{header}");
        }
    }

    #[tokio::test]
    async fn user_header_is_trusted_only_from_the_proxy_address() {
        let users = Users::parse("[alice]\nrole = \"act\"").unwrap();
        let proxy = TrustedProxy {
            header: HeaderName::from_static("x-forwarded-user"),
            addresses: vec!["10.0.0.5".parse().unwrap()],
        };
        let access = Access::new(users, Some(proxy));
        let named = headers(&[("x-forwarded-user", "alice")]);
        let from = |address: &str| Some(address.parse().unwrap());

        let visitor = access
            .authenticate(Version::HTTP_11, &named, from("10.0.0.5"))
            .await
            .unwrap();
        assert_eq!(visitor.name, "alice");
        assert_eq!(visitor.role, Role::Act);

        let other = access
            .authenticate(
                Version::HTTP_11,
                &headers(&[("x-forwarded-user", "bob")]),
                from("::ffff:10.0.0.5"),
            )
            .await
            .unwrap();
        assert_eq!(
            other.role,
            Role::Look,
            "users who are not in the file have the role look"
        );

        for (headers, peer) in [
            (named.clone(), from("10.0.0.6")),
            (named, None),
            (headers(&[]), from("10.0.0.5")),
        ] {
            assert_eq!(
                access.authenticate(Version::HTTP_11, &headers, peer).await,
                Err(AccessError::LoginRequired { had_credentials: false })
            );
        }
    }

    #[test]
    fn basic_credentials_are_parsed() {
        let parse_encoded =
            |text: &str| basic_credentials(format!("Basic {}", BASE64.encode(text.as_bytes())).as_bytes());

        assert_eq!(parse_encoded("alice:a:b"), Some(("alice".to_owned(), "a:b".to_owned())));
        assert_eq!(parse_encoded("alice"), None);
        assert_eq!(basic_credentials(b"Bearer x"), None);
        assert_eq!(basic_credentials(b"Basic !"), None);
    }
}
