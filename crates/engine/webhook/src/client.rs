//! The HTTP request that delivers one signed event to an endpoint, and the interpretation of the response.

use std::time::{Duration, SystemTime};

use broker::WebhookMessage;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, StatusCode};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;
use trace::causes;

use crate::address::AddressRule;
use crate::endpoint::Endpoint;
use crate::post::{self, Target};
use crate::signing::{Signer, message_id};

/// Client for one endpoint.
pub struct EndpointClient {
    target: Target,
    endpoint: Endpoint,
    signer: Signer,
}

/// Result of a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Attempt {
    /// The endpoint accepted the event.
    Delivered,
    /// The endpoint accepts no further events (status 410).
    Gone,
    /// The delivery failed, or its result is unknown.
    Failed(Failure),
}

/// Failure of a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// Description without the URL.
    pub why: String,
    /// Pause that the endpoint requested.
    pub retry_after: Option<Duration>,
    /// True if the endpoint will never accept this event.
    pub is_final: bool,
}

impl EndpointClient {
    /// Creates a client. It sends nothing yet. It follows no redirects, uses no proxy, and connects only to public
    /// addresses, unless the endpoint's settings allow private ones.
    pub fn new(mut endpoint: Endpoint) -> Result<Self, String> {
        let rule = AddressRule::of_endpoint(endpoint.allows_private);
        let target = Target::new(endpoint.url.clone(), rule, endpoint.timeout, |client| {
            client
                .connect_timeout(endpoint.timeout)
                .pool_max_idle_per_host(endpoint.concurrency.into())
        })?;

        let signer = Signer::new(std::mem::take(&mut endpoint.keys));
        Ok(Self {
            target,
            endpoint,
            signer,
        })
    }

    /// Returns the endpoint.
    #[must_use]
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Sends an event once.
    pub async fn deliver(&self, message: &WebhookMessage) -> Attempt {
        let source = self
            .endpoint
            .ids_by_source
            .then(|| message.source().unwrap_or_default());
        let id = message_id(&message.event_id(), source);
        let sign = |timestamp| Some(self.signer.signature(&id, timestamp, message.body()));

        let content_type = self
            .endpoint
            .content_type
            .as_deref()
            .unwrap_or_else(|| message.content_type());
        let mut request = self
            .target
            .request(&id, message.body(), sign)
            .header(CONTENT_TYPE, content_type);
        if let Some(traceparent) = message.traceparent() {
            request = request.header("traceparent", traceparent.as_str());
        }

        match post::send(request).await {
            Ok(head) => classify(head.status, &head.headers),
            Err(error) => Attempt::Failed(Failure::transient(causes(&error), None)),
        }
    }
}

impl Failure {
    fn transient(why: String, retry_after: Option<Duration>) -> Self {
        Self {
            why,
            retry_after,
            is_final: false,
        }
    }
}

/// Interprets a response: only 2xx is a success, a redirect is a failure, and 410 stops all deliveries.
fn classify(status: StatusCode, headers: &HeaderMap) -> Attempt {
    let why = format!("HTTP {}", status.as_u16());
    match status.as_u16() {
        200..=299 => Attempt::Delivered,
        410 => Attempt::Gone,
        // Statuses that reject the event itself (its size, media type, content or headers) are final, because
        // a retry would fail as well. All others may describe a mistake at the receiver that can be corrected: many
        // return 400 if they cannot verify the signature, as the examples of Standard Webhooks do.
        413 | 415 | 422 | 431 => Attempt::Failed(Failure {
            why,
            retry_after: None,
            is_final: true,
        }),
        _ => Attempt::Failed(Failure::transient(why, retry_after(headers, SystemTime::now().into()))),
    }
}

/// Returns the pause in `Retry-After`, given in seconds or as a date
/// (<https://www.rfc-editor.org/rfc/rfc9110#section-10.2.3>).
pub fn retry_after(headers: &HeaderMap, now: OffsetDateTime) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();

    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds)).filter(|pause| !pause.is_zero());
    }

    let date = OffsetDateTime::parse(&text.replace("GMT", "+0000"), &Rfc2822).ok()?;
    Duration::try_from(date - now).ok().filter(|pause| !pause.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(value: &str) -> HeaderMap {
        HeaderMap::from_iter([(RETRY_AFTER, value.parse().unwrap())])
    }

    #[test]
    fn only_2xx_counts_as_delivered() {
        let outcome = |status: u16| classify(StatusCode::from_u16(status).unwrap(), &HeaderMap::new());

        assert!(
            [200, 201, 204, 299]
                .into_iter()
                .all(|status| outcome(status) == Attempt::Delivered)
        );
        assert_eq!(outcome(410), Attempt::Gone);

        let is_final = |status| matches!(outcome(status), Attempt::Failed(Failure { is_final: true, .. }));
        assert!([413, 415, 422].into_iter().all(is_final));
        assert!(
            ![301, 302, 307, 400, 401, 403, 404, 408, 409, 429, 500, 502, 503, 504]
                .into_iter()
                .any(is_final)
        );
    }

    #[test]
    fn retry_after_is_parsed_as_seconds_or_date() {
        let now = OffsetDateTime::parse("Wed, 21 Oct 2015 07:27:00 +0000", &Rfc2822).unwrap();
        assert_eq!(retry_after(&headers("120"), now), Some(Duration::from_secs(120)));
        let date = "Wed, 21 Oct 2015 07:28:00 GMT";
        assert_eq!(retry_after(&headers(date), now), Some(Duration::from_secs(60)));

        for invalid in ["soon", "-1", ""] {
            assert_eq!(retry_after(&headers(invalid), now), None, "{invalid}");
        }
        assert_eq!(
            retry_after(&headers("Wed, 21 Oct 2015 07:26:00 GMT"), now),
            None,
            "the date is in the past"
        );
    }
}
