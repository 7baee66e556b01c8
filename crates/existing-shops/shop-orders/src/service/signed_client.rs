//! Single HTTP calls to the shop's service: signs the request, converts error statuses to `ServiceError`, and verifies
//! the signature of the response. Secrets that are in files can be replaced while the process runs.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use secrecy::{ExposeSecret, SecretString};
use serde::de::DeserializeOwned;
use serde_json::Value;
use signed_http::{Environment, ReplayGuard, Secrets, TransportErrorKind, json_request};
use support::reloadable::{ReloadOptions, Reloadable, Verdict};
use time::OffsetDateTime;
use url::Url;

use crate::service::contract::CONTRACT;
use crate::service::error::ServiceError;
use crate::service::pause::{Pause, retry_after};

/// Client that signs its calls to the shop's service and verifies the responses.
pub(crate) struct SignedClient {
    base_url: Url,
    credentials: Reloadable<Credentials>,
    /// Function that reads the secrets again. `None` means that they are not in files.
    reread: Option<Reread>,
    key_id: String,
    call_timeout: Duration,
    environment: Environment,
    replays: ReplayGuard,
}

/// Function that returns the current secret and, if there is one, the previous secret from their files.
type Reread = Box<dyn Fn() -> Option<(SecretString, Option<SecretString>)> + Send + Sync>;

/// Signing keys, together with the strings from which they were made.
struct Credentials {
    secrets: Secrets,
    /// The strings are kept so that `changed_credentials` can detect that a file has changed.
    current: SecretString,
    previous: Option<SecretString>,
}

impl SignedClient {
    /// Creates a client. `secrets` has the current secret and, if there is one, the previous secret, whose signatures
    /// are still accepted. Returns `None` if a secret is too short.
    pub(crate) fn new(
        base_url: Url,
        key_id: &str,
        secrets: (SecretString, Option<SecretString>),
        call_timeout: Duration,
        environment: Environment,
    ) -> Option<Self> {
        // If a call also fails with the reloaded secrets, the first error is returned. The second is less useful: the
        // service may not have the new secrets yet, or only one of the two files may have been changed.
        let options = ReloadOptions {
            returns_first_rejection: true,
            ..ReloadOptions::default()
        };
        let credentials = Reloadable::with_options(Credentials::new(key_id, secrets)?, options);

        Some(Self {
            base_url,
            credentials,
            reread: None,
            key_id: key_id.to_owned(),
            call_timeout,
            environment,
            replays: ReplayGuard::default(),
        })
    }

    /// Sets the function that reads the secrets from their files again.
    pub(crate) fn rereading(
        self,
        reread: impl Fn() -> Option<(SecretString, Option<SecretString>)> + Send + Sync + 'static,
    ) -> Self {
        Self {
            reread: Some(Box::new(reread)),
            ..self
        }
    }

    pub(crate) fn now(&self) -> OffsetDateTime {
        self.environment.clock.now()
    }

    /// Returns host and port, for messages.
    pub(crate) fn host(&self) -> String {
        let host = self.base_url.host_str().unwrap_or_default();
        self.base_url
            .port()
            .map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
    }

    /// Makes a signed call. If the service rejects the signature, or its response cannot be verified, the secrets are
    /// read from their files again. If they have changed, the call is repeated once with the new ones.
    pub(crate) async fn exchange<A: DeserializeOwned>(
        &self,
        path: &str,
        body: &Value,
        pause: &Pause,
    ) -> Result<A, ServiceError> {
        let verdict = |outcome: &Result<A, ServiceError>| match outcome {
            Err(ServiceError::Misconfigured(_)) => Verdict::Rejected,
            _ => Verdict::Accepted,
        };
        let exchange = |credentials| self.exchange_with(credentials, path, body, pause);

        self.credentials
            .call(exchange, verdict, |rejected| self.changed_credentials(rejected))
            .await
    }

    /// Makes one call with these credentials. Only status 207, with a signature that covers the request's nonce,
    /// is a valid response. Error statuses need no signature, because Overdue closes or pays no order because of them.
    /// `pause` is extended if the service requests a pause by `Retry-After`.
    async fn exchange_with<A: DeserializeOwned>(
        &self,
        credentials: Arc<Credentials>,
        path: &str,
        body: &Value,
        pause: &Pause,
    ) -> Result<A, ServiceError> {
        let body = body.to_string().into_bytes();
        let misconfigured = ServiceError::Misconfigured;
        let (request, method_and_path) =
            json_request(&self.base_url, &Method::POST, path).map_err(|error| misconfigured(error.to_string()))?;
        let request = request
            .header("Overdue-Contract", CONTRACT)
            .header("Request-Timeout", format!("{}ms", self.call_timeout.as_millis()));
        let (request, nonce) = credentials
            .secrets
            .sign(request, &method_and_path, &body, &self.environment);
        let request = request.body(body).map_err(|error| misconfigured(error.to_string()))?;

        let response = self
            .environment
            .transport
            .send(request)
            .await
            .map_err(|error| match error.kind {
                TransportErrorKind::TimedOut => {
                    ServiceError::Slow(format!("no response within {} ms", self.call_timeout.as_millis()))
                }
                TransportErrorKind::TooLarge => ServiceError::TooLarge,
                TransportErrorKind::Lost | TransportErrorKind::CertificateRejected => {
                    ServiceError::Unavailable(error.message)
                }
            })?;
        check_status(&response, path, pause)?;

        let now = self.environment.clock.now();
        let response_nonce = credentials
            .secrets
            .verify(response.headers(), &format!("207 {nonce}"), response.body(), now)
            .map_err(|error| misconfigured(format!("the signature of its response is not valid: {error}")))?;
        if !self.replays.is_new(response_nonce, now) {
            return Err(misconfigured("its response was sent before".to_owned()));
        }

        serde_json::from_slice(response.body()).map_err(|error| {
            let line = error.line();
            let column = error.column();
            ServiceError::InvalidResponse(format!(
                "its response to {path} is not valid: line {line}, column {column}"
            ))
        })
    }

    /// Reads the secrets again. Returns `None` if they are the same, or invalid.
    fn changed_credentials(&self, rejected: &Credentials) -> Option<Credentials> {
        let reread = self.reread.as_ref()?;
        let credentials = Credentials::new(&self.key_id, reread()?)?;

        if credentials.exposed() == rejected.exposed() {
            None
        } else {
            Some(credentials)
        }
    }
}

/// Converts any status other than 207 into an error, and extends `pause` if the service requests that.
fn check_status<B>(response: &http::Response<B>, path: &str, pause: &Pause) -> Result<(), ServiceError> {
    let status = response.status().as_u16();

    match status {
        207 => Ok(()),
        413 => Err(ServiceError::TooLarge),
        408 | 429 | 501..=599 => {
            pause.extend(retry_after(response.headers()).unwrap_or_default());

            let detail = format!("it returned HTTP {status}");
            match status {
                408 | 504 => Err(ServiceError::Slow(detail)),
                _ => Err(ServiceError::Unavailable(detail)),
            }
        }
        401 => Err(ServiceError::Misconfigured(format!(
            "it returned HTTP {status} for {path}"
        ))),
        // 404 and 409 do not prove a wrong URL, because some frameworks return them if the row of one order is
        // missing or has changed.
        400..=500 => Err(ServiceError::Failed(status, path.to_owned())),
        _ => Err(ServiceError::Misconfigured(format!(
            "HTTP {status} for {path} instead of 207: another server may have responded"
        ))),
    }
}

impl Credentials {
    /// Returns `None` if a secret is too short.
    fn new(key_id: &str, (current, previous): (SecretString, Option<SecretString>)) -> Option<Self> {
        Some(Self {
            secrets: Secrets::new(key_id, &current, previous.as_ref())?,
            current,
            previous,
        })
    }

    fn exposed(&self) -> (&str, Option<&str>) {
        (
            self.current.expose_secret(),
            self.previous.as_ref().map(ExposeSecret::expose_secret),
        )
    }
}
