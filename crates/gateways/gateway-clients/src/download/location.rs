//! The hosts from which a bill may be downloaded.

use url::Url;

use crate::gateway::GatewayError;
use crate::gateway::parse::{invalid, truncate};

/// Parses the URL of a bill. It must have the origin of the base URL, or be in a subdomain of the gateway's `domains`,
/// which are always called with HTTPS. Errors quote only the origin, because the rest grants access to the bill.
pub(crate) fn trusted_url(text: &str, base_url: &Url, domains: &[&str]) -> Result<Url, GatewayError> {
    let mut url = Url::parse(text)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .filter(|url| url.username().is_empty() && url.password().is_none())
        .ok_or_else(|| invalid("the address of the statement is not an HTTP URL without a login"))?;

    if url.origin() == base_url.origin() {
        return Ok(url);
    }

    let host = url.domain().unwrap_or_default();
    let is_own_host = domains.iter().any(|domain| host.ends_with(&format!(".{domain}")));
    if is_own_host && url.port().is_none() && url.set_scheme("https").is_ok() {
        return Ok(url);
    }

    Err(invalid(&format!(
        "the statement is at {}, which is neither a host of the gateway nor its base URL; use a file from the \
         merchant portal instead",
        truncate(&url.origin().ascii_serialization())
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(origin: &str) -> Result<Url, GatewayError> {
        let base_url = "http://localhost:8000/gateway".parse().unwrap();
        trusted_url(&format!("{origin}/bill?token=secret"), &base_url, &["pay.example"])
    }

    #[test]
    fn only_the_base_url_is_called_without_tls() {
        for (origin, expected) in [
            ("http://localhost:8000", "http://localhost:8000"),
            ("http://bills.pay.example", "https://bills.pay.example"),
            ("https://Bills.PAY.example:443", "https://bills.pay.example"),
        ] {
            assert_eq!(check(origin).unwrap().as_str(), format!("{expected}/bill?token=secret"));
        }
    }

    #[test]
    fn other_origins_are_rejected_without_quoting_the_token() {
        for origin in [
            "",
            "file://",
            "blob:http://localhost:8000",
            "ftp://bills.pay.example",
            "http://localhost:8001",
            "https://localhost:8000",
            "http://127.0.0.1:8000",
            "http://:secret@localhost:8000",
            "https://secret@bills.pay.example",
            "https://bills.pay.example@other.example",
            "https://other.example\\.pay.example",
            "https://other.example#.pay.example",
            "https://bills.pay.example.other.example",
            "https://bills.otherpay.example",
            "https://bills.pay.example:8443",
        ] {
            let message = check(origin).expect_err(origin).to_string();
            assert!(!message.contains("secret"), "{message}");
        }
    }
}
