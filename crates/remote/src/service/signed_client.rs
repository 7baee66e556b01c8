use std::sync::Arc;
use std::time::Duration;

use http::Method;
use secrecy::{ExposeSecret, SecretString};
use serde::de::DeserializeOwned;
use serde_json::Value;
use signed::{Environment, NoAnswer, ReplayGuard, Secrets, json_request};
use text::{ReloadOptions, Reloadable, Verdict};
use time::OffsetDateTime;
use url::Url;

use crate::service::call_fault::CallFault;
use crate::service::contract::CONTRACT;
use crate::service::pause::{Pause, retry_after};

/// Client that signs its calls to the shop's service and verifies the responses.
pub(crate) struct SignedClient {
    base_url: Url,
    login: Reloadable<Login>,
    /// Function that reads the secrets again. `None` means that they are not in files.
    reread: Option<Reread>,
    key_id: String,
    call_timeout: Duration,
    environment: Environment,
    replays: ReplayGuard,
}

type Reread = Box<dyn Fn() -> Option<(SecretString, Option<SecretString>)> + Send + Sync>;

/// Secrets, together with the texts from which they were made.
struct Login {
    secrets: Secrets,
    texts: (SecretString, Option<SecretString>),
}

impl SignedClient {
    /// Returns `None` if a secret is too short.
    pub(crate) fn new(
        base_url: Url,
        key_id: &str,
        secrets: (SecretString, Option<SecretString>),
        call_timeout: Duration,
        environment: Environment,
    ) -> Option<Self> {
        // The service may not have the new secrets yet, or only one of the files may have been changed.
        let options = ReloadOptions { returns_first_refusal: true, ..ReloadOptions::default() };
        let login = Reloadable::with_options(Login::new(key_id, secrets)?, options);
        let (key_id, replays) = (key_id.to_owned(), ReplayGuard::default());
        Some(Self { base_url, login, reread: None, key_id, call_timeout, environment, replays })
    }

    pub(crate) fn rereading(
        self,
        reread: impl Fn() -> Option<(SecretString, Option<SecretString>)> + Send + Sync + 'static,
    ) -> Self {
        Self { reread: Some(Box::new(reread)), ..self }
    }

    pub(crate) fn now(&self) -> OffsetDateTime {
        self.environment.clock.now()
    }

    /// Returns host and port, for messages.
    pub(crate) fn host(&self) -> String {
        let host = self.base_url.host_str().unwrap_or_default();
        self.base_url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
    }

    /// Makes a signed call. If the service rejects the signature, or its response cannot be verified, the call is
    /// repeated with secrets that have changed since.
    pub(crate) async fn exchange<A: DeserializeOwned>(
        &self,
        path: &str,
        body: &Value,
        pause: &Pause,
    ) -> Result<A, CallFault> {
        let verdict = |outcome: &Result<A, CallFault>| match outcome {
            Err(CallFault::Misconfigured(_)) => Verdict::Refused,
            _ => Verdict::Accepted,
        };
        let exchange = |login| self.exchange_as(login, path, body, pause);
        self.login.call(exchange, verdict, |refused| self.changed_login(refused)).await
    }

    /// Makes a signed call. Only status 207, with a signature that covers the request's nonce, is a valid response.
    /// Error statuses need no signature, because nothing irreversible follows from them. `pause` records a pause that
    /// the service requests.
    async fn exchange_as<A: DeserializeOwned>(
        &self,
        login: Arc<Login>,
        path: &str,
        body: &Value,
        pause: &Pause,
    ) -> Result<A, CallFault> {
        let body = body.to_string().into_bytes();
        let wrong = CallFault::Misconfigured;
        let (request, first) =
            json_request(&self.base_url, &Method::POST, path).map_err(|error| wrong(error.to_string()))?;
        let request = request
            .header("Overdue-Contract", CONTRACT)
            .header("Request-Timeout", format!("{}ms", self.call_timeout.as_millis()));
        let (request, nonce) = login.secrets.sign(request, &first, &body, &self.environment);
        let request = request.body(body).map_err(|error| wrong(error.to_string()))?;
        let response = self.environment.transport.send(request).await.map_err(|fault| match fault.kind {
            NoAnswer::TimedOut => CallFault::Slow(format!("no response within {} ms", self.call_timeout.as_millis())),
            NoAnswer::TooLarge => CallFault::TooLarge,
            NoAnswer::Lost => CallFault::Away(fault.what),
        })?;
        let status = response.status().as_u16();
        match status {
            207 => {}
            413 => return Err(CallFault::TooLarge),
            408 | 429 | 501..=599 => {
                pause.extend(retry_after(response.headers()).unwrap_or_default());
                let text = format!("it returned HTTP {status}");
                return Err(if matches!(status, 408 | 504) { CallFault::Slow(text) } else { CallFault::Away(text) });
            }
            401 => return Err(wrong(format!("it returned HTTP {status} for {path}"))),
            // Some frameworks return 404 or 409 if a row is missing or has changed.
            400..=500 => return Err(CallFault::Failed(status, path.to_owned())),
            _ => {
                return Err(wrong(format!(
                    "HTTP {status} for {path} instead of 207: another server may have responded"
                )));
            }
        }
        let now = self.environment.clock.now();
        let answer_nonce = login
            .secrets
            .verify(response.headers(), &format!("207 {nonce}"), response.body(), now)
            .map_err(|bad| wrong(format!("the signature of its response is not valid: {bad}")))?;
        if !self.replays.is_new(answer_nonce, now) {
            return Err(wrong("its response was sent before".to_owned()));
        }
        serde_json::from_slice(response.body()).map_err(|error| {
            let (line, column) = (error.line(), error.column());
            CallFault::Garbled(format!("its response to {path} is not valid: line {line}, column {column}"))
        })
    }

    /// Reads the secrets again. Returns `None` if they are the same, or invalid.
    fn changed_login(&self, refused: &Login) -> Option<Login> {
        Login::new(&self.key_id, self.reread.as_ref()?()?).filter(|login| login.exposed() != refused.exposed())
    }
}

impl Login {
    /// Returns `None` if a secret is too short.
    fn new(key_id: &str, texts: (SecretString, Option<SecretString>)) -> Option<Self> {
        Some(Self { secrets: Secrets::new(key_id, &texts.0, texts.1.as_ref())?, texts })
    }

    fn exposed(&self) -> (&str, Option<&str>) {
        (self.texts.0.expose_secret(), self.texts.1.as_ref().map(ExposeSecret::expose_secret))
    }
}
