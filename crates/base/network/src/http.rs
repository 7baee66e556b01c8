//! HTTP clients that use the proxy from the environment (`HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY`, `NO_PROXY`), except
//! for addresses of this machine, and trust the certificates in [`ca`]. They make the calls to gateways, to the
//! shop's services and to RabbitMQ's management API. Start with [`HttpClient`].

use std::net::{IpAddr, Ipv4Addr, UdpSocket};

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::{Client, ClientBuilder, Error};
use url::{Host, Url};

use crate::ca;

/// Address that no machine has, because it is reserved for documentation.
const UNASSIGNED_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// Pair of HTTP clients: one without a proxy for addresses of this machine, and one for all others.
#[derive(Debug)]
pub struct HttpClient {
    local: Client,
    remote: Client,
    proxies: Box<Matcher>,
}

impl HttpClient {
    /// Creates both clients from the settings in `build`.
    pub fn new(build: impl Fn() -> ClientBuilder) -> Result<Self, Error> {
        Ok(Self {
            local: ca::http_client(|| build().no_proxy())?,
            remote: ca::http_client(&build)?,
            proxies: Box::new(Matcher::from_env()),
        })
    }

    /// Returns the client for this URL.
    #[must_use]
    pub fn to(&self, url: &Url) -> &Client {
        if is_local(url) { &self.local } else { &self.remote }
    }

    /// Returns a suffix for error messages about calls to this URL: it names the proxy, or is empty if none is used.
    #[must_use]
    pub fn proxy_note(&self, url: &Url) -> String {
        if is_local(url) {
            return String::new();
        }

        let uri = url.as_str().parse().ok();
        let Some(proxy) = uri.and_then(|uri| self.proxies.intercept(&uri)) else {
            return String::new();
        };

        let host = match proxy.uri().authority() {
            Some(authority) => authority.to_string(),
            None => proxy.uri().to_string(),
        };
        format!(" (through the proxy {host}, from the environment; NO_PROXY makes exceptions)")
    }
}

/// Returns a blocking client for this URL. It must not be used in a task of tokio.
#[cfg(feature = "blocking")]
pub fn blocking_client_to(url: &Url, timeout: std::time::Duration) -> Result<reqwest::blocking::Client, Error> {
    let client = reqwest::blocking::Client::builder().timeout(timeout);
    let client = match url.scheme() {
        // Plain HTTP needs no certificates, and the machine may have none.
        "http" => client.tls_certs_only([]),
        _ => client.tls_certs_merge(ca::for_http()),
    };

    if is_local(url) {
        client.no_proxy().build()
    } else {
        client.build()
    }
}

/// Returns true if a URL leads to this machine: by a name or address that always does, or by one of its own addresses.
#[must_use]
pub fn is_local(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => {
            let name = name.trim_end_matches('.').to_ascii_lowercase();
            name == "localhost" || name.ends_with(".localhost")
        }
        Some(Host::Ipv4(address)) => is_local_address(address.into()),
        Some(Host::Ipv6(address)) => is_local_address(address.into()),
        None => false,
    }
}

fn is_local_address(address: IpAddr) -> bool {
    // A socket can only be bound to an address of this machine, so a successful bind identifies such an address.
    let can_be_bound = |address: IpAddr| UdpSocket::bind((address, 0)).is_ok();

    // If even an unassigned address can be bound, every address can (`ip_nonlocal_bind`), and a bind proves nothing.
    address.is_loopback() || (can_be_bound(address) && !can_be_bound(UNASSIGNED_ADDRESS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_addresses_are_recognized() {
        for (url, expected) in [
            ("http://localhost:1/", true),
            ("http://pay.localhost/", true),
            ("http://127.9.9.9/", true),
            ("http://[::1]:15672/", true),
            ("https://shop.example/", false),
            ("http://192.0.2.7/", false),
            ("https://localhost.shop.example/", false),
        ] {
            assert_eq!(is_local(&url.parse().unwrap()), expected, "{url}");
        }
    }
}
