//! The signed POST that webhooks and a shop's hook have in common.

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, StatusCode};
use network::ca;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, RequestBuilder};
use time::OffsetDateTime;
use url::Url;

use crate::address::{AddressRule, CheckedResolver};

/// URL that receives signed requests. Its client follows no redirects and uses no proxy.
pub struct Target {
    client: Client,
    url: Url,
}

/// Response with the start of its body.
pub struct ResponseHead {
    /// Status code.
    pub status: StatusCode,
    /// All headers.
    pub headers: HeaderMap,
    /// Body, or about its first 16 KiB.
    pub body: Vec<u8>,
    /// True if the server was still sending the body at the time limit.
    pub is_unfinished: bool,
}

/// Maximum number of bytes that are read of a response.
const RESPONSE_BYTES_MAX: usize = 16 * 1024;

impl Target {
    /// Creates a target. `rule` applies to the addresses of a host name; the caller checks an address in the URL.
    pub fn new(
        url: Url,
        rule: AddressRule,
        timeout: Duration,
        configure: impl Fn(ClientBuilder) -> ClientBuilder,
    ) -> Result<Self, String> {
        ca::check_url(&url).map_err(|error| error.to_string())?;

        let build = || {
            configure(Client::builder())
                .timeout(timeout)
                .redirect(Policy::none())
                .no_proxy()
                .dns_resolver(Arc::new(CheckedResolver(rule)))
                .user_agent(concat!("overdue/", env!("CARGO_PKG_VERSION")))
        };
        let client = ca::http_client(build).map_err(|error| format!("cannot create an HTTP client: {error}"))?;

        Ok(Self { client, url })
    }

    /// Returns the URL.
    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Returns a request with the headers of Standard Webhooks. `sign` returns the signature for a timestamp.
    pub fn request(&self, id: &str, body: &[u8], sign: impl FnOnce(i64) -> Option<String>) -> RequestBuilder {
        let timestamp = OffsetDateTime::now_utc().unix_timestamp();
        let request = self
            .client
            .post(self.url.clone())
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp)
            .body(body.to_vec());

        match sign(timestamp) {
            Some(signature) => request.header("webhook-signature", signature),
            None => request,
        }
    }
}

/// Sends a request. An error does not contain the URL, whose query may hold a secret.
pub async fn send(request: RequestBuilder) -> reqwest::Result<ResponseHead> {
    let mut response = request.send().await.map_err(reqwest::Error::without_url)?;

    let mut body = Vec::new();
    let read = read_body(&mut response, &mut body).await;

    Ok(ResponseHead {
        status: response.status(),
        headers: std::mem::take(response.headers_mut()),
        body,
        is_unfinished: read.is_err_and(|error| error.is_timeout()),
    })
}

/// Reads the body, so that the connection can be reused. If the body is too long, the connection closes.
async fn read_body(response: &mut reqwest::Response, body: &mut Vec<u8>) -> reqwest::Result<()> {
    while body.len() < RESPONSE_BYTES_MAX
        && let Some(chunk) = response.chunk().await?
    {
        body.extend_from_slice(&chunk);
    }

    Ok(())
}
