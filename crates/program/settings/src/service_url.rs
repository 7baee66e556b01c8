use std::fmt::Display;

use network::ca;
use url::{Host, Url};

use crate::failure::Failure;

/// Checks the URL of a gateway or of the shop's service. Calls must use TLS or stay on this machine. `name` is the
/// variable of the URL.
pub fn service_url(url: &Url, name: impl Display) -> Result<Url, Failure> {
    if url.query().is_some() || url.fragment().is_some() {
        return Err(Failure::settings(format!(
            "{name} must have neither a query nor a fragment"
        )));
    }
    ca::check_url(url).map_err(|error| Failure::settings(format!("{name}: {error}")))?;

    match url.scheme() {
        "https" => Ok(url.clone()),
        "http" if is_local(url) => Ok(url.clone()),
        _ => Err(Failure::settings(format!(
            "{name} must begin with https:// (http:// is only allowed for this machine)"
        ))),
    }
}

fn is_local(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(host)) => host == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_to_other_machines_use_tls() {
        for (url, is_valid) in [
            ("https://shop.example/orders/", true),
            ("http://localhost:8080/", true),
            ("http://127.0.0.1:8080/", true),
            ("http://[::1]:8080/", true),
            ("http://shop.example/", false),
            ("http://localhost.shop.example/", false),
            ("http://192.0.2.7/", false),
            ("ftp://localhost/", false),
            ("https://shop.example/?a=b", false),
            ("https://shop.example/#a", false),
        ] {
            assert_eq!(
                service_url(&url.parse().unwrap(), "OVERDUE_SHOP_URL").is_ok(),
                is_valid,
                "{url}"
            );
        }
    }
}
