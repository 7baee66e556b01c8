//! HTTP clients without the system's CA certificates, which take longer to load than most requests take.
//!
//! No client is shared, because it is tied to a runtime, and each test has a separate one.

use reqwest::{Client, ClientBuilder, IntoUrl, RequestBuilder, Response, StatusCode};
use serde_json::Value;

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
    let accept = async |response: Response| (response.status() != StatusCode::SERVICE_UNAVAILABLE).then_some(response);

    repeat_until("the notification gets another status than 503", notification, accept).await
}

/// Sends a request to the API, and returns the status and the body. Like a real client, it repeats the request while
/// the database is unavailable or the order is locked, which happens briefly on a busy machine.
///
/// # Panics
/// If the request fails, the response is not JSON, or such a problem lasts for a minute.
pub async fn send_with_retries(request: RequestBuilder) -> (StatusCode, Value) {
    const TEMPORARY: [&str; 2] = ["urn:overdue:problem:database-away", "urn:overdue:problem:order-locked"];

    let accept = async |response: Response| {
        let status = response.status();
        let body: Value = response.json().await.expect("a JSON body");
        TEMPORARY
            .iter()
            .all(|kind| body["type"] != *kind)
            .then_some((status, body))
    };

    repeat_until("the API can use the database and lock the order", request, accept).await
}

/// Repeats a request until `accept` turns its response into a result.
async fn repeat_until<T>(description: &str, request: RequestBuilder, accept: impl AsyncFn(Response) -> Option<T>) -> T {
    let mut accepted = None;

    eventually(description, async || {
        let attempt = request.try_clone().expect("a body in memory");
        accepted = accept(attempt.send().await.expect("a response")).await;
        accepted.is_some()
    })
    .await;

    accepted.expect("the wait has ended")
}
