//! Interfaces of a client to the outside world, which tests replace: transport, clock and nonces.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use data_encoding::HEXLOWER;
use futures_util::stream::{self, BoxStream, StreamExt, TryStreamExt};
use http::{Request, Response};
use network::http::HttpClient;
use reqwest::redirect::Policy;
use reqwest::{Client, Identity};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::AlertDescription::{BadCertificate, CertificateExpired, CertificateRevoked, CertificateUnknown, UnknownCA};
use secrecy::{ExposeSecret, SecretString};
use time::OffsetDateTime;

/// Transport, clock and nonces of a client.
#[derive(Clone)]
pub struct Environment {
    /// Transport that sends the requests.
    pub transport: Arc<dyn Transport>,
    /// Clock for timestamps.
    pub clock: Arc<dyn Clock>,
    /// Generator of nonces.
    pub nonce: Arc<dyn Nonce>,
}

impl Environment {
    /// Returns the real environment: HTTP, the system's clock and random nonces.
    pub fn system(call_timeout: Duration) -> Result<Self, String> {
        let transport = Arc::new(HttpTransport::new(call_timeout)?);
        Ok(Self {
            transport,
            clock: Arc::new(SystemClock),
            nonce: Arc::new(RandomNonce::default()),
        })
    }
}

/// Transport for requests.
#[async_trait]
pub trait Transport: Send + Sync {
    /// Sends a request and returns the whole response. Time and size are limited.
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportError>;

    /// Sends a request whose response may be large and slow. The caller must limit its size and idle time. By default,
    /// the body is that of [`Self::send`] in one chunk.
    async fn open(&self, request: Request<Vec<u8>>) -> Result<Response<BodyStream>, TransportError> {
        let response = self.send(request).await?;
        Ok(response.map(|body| stream::iter([Ok(body)]).boxed()))
    }
}

/// Body of a response, in chunks as they arrive.
pub type BodyStream = BoxStream<'static, Result<Vec<u8>, TransportError>>;

/// Failure of a request without a response. The request may or may not have arrived.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct TransportError {
    /// Description of the failure. It omits the URL, because the text is logged and URLs contain order numbers.
    pub message: String,
    /// Kind of the failure.
    pub kind: TransportErrorKind,
}

/// Kind of a failure without a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransportErrorKind {
    /// The response did not arrive in time.
    TimedOut,
    /// The response is larger than allowed.
    TooLarge,
    /// The connection could not be made or was lost.
    Lost,
    /// The server has rejected the client certificate in the TLS handshake.
    CertificateRejected,
}

/// Source of the current time.
pub trait Clock: Send + Sync {
    /// Returns the current time.
    fn now(&self) -> OffsetDateTime;
}

/// Generator of nonces: numbers that are used only once.
pub trait Nonce: Send + Sync {
    /// Returns the next nonce: 32 hexadecimal digits.
    fn next(&self) -> String;
}

/// Clock of this machine.
#[derive(Debug, Clone, Copy)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> OffsetDateTime {
        OffsetDateTime::now_utc()
    }
}

/// Generator of random nonces.
#[derive(Debug, Clone)]
pub struct RandomNonce(SystemRandom);

impl Default for RandomNonce {
    fn default() -> Self {
        Self(SystemRandom::new())
    }
}

impl Nonce for RandomNonce {
    fn next(&self) -> String {
        let mut bytes = [0; 16];
        // The operating system's generator does not fail after its first success. A wrong nonce would only cause the
        // request to be rejected.
        let _ = self.0.fill(&mut bytes);
        HEXLOWER.encode(&bytes)
    }
}

/// Transport over HTTP, with or without TLS.
pub struct HttpTransport {
    client: HttpClient,
}

/// Maximum size of a response in bytes. The largest response of an order service describes 512 orders; a gateway's list
/// of certificates has some 20 KiB.
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;

/// Maximum duration of a streamed response, which ends even a download that never stalls.
const STREAM_TIMEOUT: Duration = Duration::from_hours(1);

const IDLE_CONNECTIONS_PER_HOST_MAX: usize = 256;

impl HttpTransport {
    /// Creates a transport that reuses connections, follows no redirects and limits each call to this time.
    pub fn new(call_timeout: Duration) -> Result<Self, String> {
        Self::build(call_timeout, None)
    }

    /// Creates such a transport that also presents a TLS client certificate. `pem` has the certificate and its key.
    pub fn with_identity(call_timeout: Duration, pem: &SecretString) -> Result<Self, String> {
        let identity = Identity::from_pem(pem.expose_secret().as_bytes()).map_err(|error| trace::causes(&error))?;
        Self::build(call_timeout, Some(&identity))
    }

    fn build(call_timeout: Duration, identity: Option<&Identity>) -> Result<Self, String> {
        let build = || {
            let builder = Client::builder()
                .timeout(call_timeout)
                .connect_timeout(call_timeout)
                .redirect(Policy::none())
                .user_agent(concat!("overdue/", env!("CARGO_PKG_VERSION")))
                .pool_max_idle_per_host(IDLE_CONNECTIONS_PER_HOST_MAX);
            match identity {
                Some(identity) => builder.identity(identity.clone()),
                None => builder,
            }
        };

        let client = HttpClient::new(build)
            .map_err(|error| format!("cannot create an HTTP client: {}", trace::causes(&error)))?;
        Ok(Self { client })
    }

    /// Sends a request. `timeout` replaces the call timeout.
    async fn execute(
        &self,
        request: Request<Vec<u8>>,
        timeout: Option<Duration>,
    ) -> Result<Response<BodyStream>, TransportError> {
        let mut request = reqwest::Request::try_from(request).map_err(transport_error)?;
        *request.timeout_mut() = timeout;
        let url = request.url().clone();

        let mut response = self.client.to(&url).execute(request).await.map_err(|error| {
            let mut error = transport_error(error);
            error.message += &self.client.proxy_note(&url);
            error
        })?;

        let mut head = Response::new(());
        *head.status_mut() = response.status();
        *head.headers_mut() = std::mem::take(response.headers_mut());

        let body = stream::try_unfold(response, |mut response| async move {
            let chunk = response.chunk().await.map_err(transport_error)?;
            Ok(chunk.map(|chunk| (chunk.into(), response)))
        });
        Ok(head.map(|()| body.boxed()))
    }
}

#[async_trait]
impl Transport for HttpTransport {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportError> {
        let (head, mut chunks) = self.execute(request, None).await?.into_parts();

        let mut body = Vec::new();
        while let Some(chunk) = chunks.try_next().await? {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(TransportError {
                    message: format!("the response has more than {RESPONSE_BYTES_MAX} bytes"),
                    kind: TransportErrorKind::TooLarge,
                });
            }
            body.extend_from_slice(&chunk);
        }

        Ok(Response::from_parts(head, body))
    }

    async fn open(&self, request: Request<Vec<u8>>) -> Result<Response<BodyStream>, TransportError> {
        self.execute(request, Some(STREAM_TIMEOUT)).await
    }
}

fn transport_error(error: reqwest::Error) -> TransportError {
    let kind = if error.is_timeout() {
        TransportErrorKind::TimedOut
    } else if is_certificate_alert(&error) {
        TransportErrorKind::CertificateRejected
    } else {
        TransportErrorKind::Lost
    };
    TransportError {
        kind,
        message: trace::causes(&error.without_url()),
    }
}

/// Returns true if an error or one of its causes is a TLS alert that rejects the client certificate.
fn is_certificate_alert(error: &(dyn Error + 'static)) -> bool {
    if let Some(rustls::Error::AlertReceived(alert)) = error.downcast_ref() {
        return matches!(
            alert,
            BadCertificate | CertificateExpired | CertificateRevoked | CertificateUnknown | UnknownCA
        );
    }

    // The `source` of an I/O error skips the error that it wraps.
    match error.downcast_ref().and_then(std::io::Error::get_ref) {
        Some(wrapped) => is_certificate_alert(wrapped),
        None => error.source().is_some_and(is_certificate_alert),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_alert_about_the_certificate_counts_as_its_rejection() {
        for (alert, expected) in [(UnknownCA, true), (rustls::AlertDescription::InternalError, false)] {
            let error = std::io::Error::other(std::io::Error::other(rustls::Error::AlertReceived(alert)));
            assert_eq!(is_certificate_alert(&error), expected, "{alert:?}");
        }
    }
}
