//! HTTP clients without the system's CA certificates, which take longer to load than most requests take.
//!
//! No client is shared, because it is tied to a runtime, and each test has a separate one.

use reqwest::{Client, ClientBuilder, IntoUrl, Response};

/// Returns a builder for a client with custom settings.
pub fn builder() -> ClientBuilder {
    Client::builder().tls_certs_only([])
}

/// Returns a client with default settings.
#[must_use]
pub fn client() -> Client {
    builder().build().expect("an HTTP client")
}

/// Sends a GET request on a new connection.
pub async fn get(url: impl IntoUrl) -> reqwest::Result<Response> {
    client().get(url).send().await
}
