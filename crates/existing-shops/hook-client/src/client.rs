//! Sends requests to a shop's hook.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use connector::{Hook, HookAction, HookResponse};
use http::header::{CONNECTION, CONTENT_TYPE};
use order::OrderId;
use support::finding::Evidence;
use time::OffsetDateTime;
use url::Url;
use webhook::address::{AddressRule, check_target};
use webhook::post::{self, Target};

use crate::keys::HookKeys;
use crate::ping;
use crate::request::{Request, Signature};
use crate::response::{CallOutcome, printable};

/// Client for one hook. It sends each request once, and leaves retries and concurrency to its caller.
pub struct HookClient {
    target: Target,
    address: String,
    table: String,
    keys: Arc<HookKeys>,
    timeout: Duration,
}

impl HookClient {
    /// Creates a client without connecting. `table` names the table of orders, so that the requests for two shops
    /// have different IDs.
    pub fn new(url: &str, table: &str, keys: Arc<HookKeys>, timeout: Duration) -> Result<Self, String> {
        let (url, rule) = parse_url(url)?;
        let address = printable(&url);

        // An unknown result holds its order for a minute, so two avoidable causes are excluded. Connecting times out
        // before the call does, which shows that nothing was sent. Connections are not reused, because a server that
        // closes an idle one looks like a server that fails during the request.
        let target = Target::new(url, rule, timeout, |client| {
            client
                .connect_timeout(timeout * 4 / 5)
                .pool_max_idle_per_host(0)
                .retry(reqwest::retry::never())
        })?;

        Ok(Self {
            target,
            address,
            table: table.to_owned(),
            keys,
            timeout,
        })
    }

    async fn send(&self, Request { id, body }: Request, signature: Signature, limit: Duration) -> CallOutcome {
        let sign = |timestamp| match signature {
            Signature::Valid => Some(self.keys.signature(&id, timestamp, body.as_bytes())),
            Signature::Wrong => Some(self.keys.signature(&id, timestamp, b"{}")),
            Signature::Missing => None,
        };
        let request = self
            .target
            .request(&id, body.as_bytes(), sign)
            .header(CONTENT_TYPE, "application/json")
            .header(CONNECTION, "close")
            .timeout(limit);

        match post::send(request).await {
            Ok(head) => CallOutcome::of_response(&head, self.target.url()),
            Err(error) => CallOutcome::of_error(&error, limit),
        }
    }
}

#[async_trait]
impl Hook for HookClient {
    fn address(&self) -> &str {
        &self.address
    }

    fn timeout(&self) -> Duration {
        self.timeout
    }

    async fn call(&self, order: &OrderId, action: &HookAction, limit: Duration) -> HookResponse {
        let request = Request::for_order(&self.table, order, action);
        self.send(request, Signature::Valid, limit).await.response
    }

    async fn ping(&self) -> Evidence {
        let send = |signature| {
            let ping = Request::ping(signature, OffsetDateTime::now_utc());
            self.send(ping, signature, self.timeout)
        };
        ping::examine(&self.address, send).await
    }
}

/// Returns the URL with the rule for its addresses.
fn parse_url(text: &str) -> Result<(Url, AddressRule), String> {
    let url = Url::parse(text).map_err(|error| error.to_string())?;
    let rule = match url.scheme() {
        "https" => AddressRule::PublicOrPrivate,
        "http" => AddressRule::Private,
        _ => return Err("the URL begins with neither https:// nor http://".to_owned()),
    };

    check_target(&url, rule)?;
    Ok((url, rule))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_limited_to_private_addresses() {
        for host in ["127.0.0.1:8000", "[::1]", "10.1.2.3", "100.64.0.1", "[fd12::1]", "shop"] {
            assert_eq!(parse_url(&format!("http://{host}/")).unwrap().1, AddressRule::Private);
            assert!(parse_url(&format!("https://{host}/")).is_ok(), "{host}");
        }

        for host in ["8.8.8.8", "0x08080808", "[::ffff:8.8.8.8]", "[2001::1]", "198.18.0.1"] {
            assert!(parse_url(&format!("http://{host}/")).unwrap_err().contains("use https"));
            assert!(parse_url(&format!("https://{host}/")).is_ok(), "{host}");
        }
    }

    #[test]
    fn unusable_url_is_rejected_without_its_secrets() {
        for (url, expected) in [
            ("http://169.254.0.1/?secret", "link-local"),
            ("https://[fe80::1]/", "link-local"),
            ("https://user:secret@shop.example/", "password"),
            ("https://shop.example/#secret", "fragment"),
            ("ftp://shop.example/", "https://"),
        ] {
            let error = parse_url(url).unwrap_err();
            assert!(error.contains(expected) && !error.contains("secret"), "{error}");
        }
    }
}
