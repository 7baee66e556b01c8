//! HTTP clients without the system's CA certificates, which take longer to load than most requests take.
//!
//! No client is shared, because it is tied to a runtime, and each test has a separate one.

use reqwest::{Client, ClientBuilder, IntoUrl, RequestBuilder, Response, StatusCode};

use crate::eventually;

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

/// Sends a notification like a gateway, which repeats it after the status 503. On a busy machine, the first attempt can
/// exceed the time limit of the statement that records a payment.
///
/// # Panics
/// If the request fails, or still gets that status after a minute.
pub async fn deliver(notification: RequestBuilder) -> Response {
    let mut accepted = None;

    eventually("the notification gets another status than 503", async || {
        let attempt = notification.try_clone().expect("a body in memory");
        let response = attempt.send().await.expect("a response");

        accepted = Some(response).filter(|response| response.status() != StatusCode::SERVICE_UNAVAILABLE);
        accepted.is_some()
    })
    .await;

    accepted.expect("the wait has ended")
}
