//! Client of RabbitMQ's HTTP management API. `management_state.rs` defines the responses.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use network::ca;
use network::http::HttpClient;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use secrecy::{ExposeSecret, SecretString};
use serde::de::DeserializeOwned;
use support::reloadable::{Reloadable, Verdict};
use support::text;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;
use trace::causes;
use url::Url;

use super::management_state::{BindingState, ConsumerState, ExchangeState, FeatureFlag, Node, Overview, QueueState};

/// A client of RabbitMQ's management API, which returns what AMQP cannot: arguments, bindings, policies, versions and
/// feature flags (<https://www.rabbitmq.com/docs/http-api-reference>).
#[derive(Debug)]
pub struct Management {
    client: HttpClient,
    base: Url,
    login: Box<Reloadable<Login>>,
    /// File that contains the URL, if it comes from one.
    file: Option<PathBuf>,
}

#[derive(Debug)]
struct Login {
    user: String,
    password: SecretString,
}

/// The reason why the management API could not be queried.
#[derive(Debug, thiserror::Error)]
pub enum ManagementError {
    /// The URL is invalid, or its scheme is not http or https.
    #[error("the management URL is not valid: {0}")]
    BadUrl(String),
    /// The API did not reply, or its reply cannot be used.
    #[error("cannot query the management API at {address}: {reason}")]
    Unreachable {
        /// Host and port.
        address: String,
        /// Description of the error.
        reason: String,
    },
    /// The user or password is wrong, or the user lacks the tag `monitoring`.
    #[error(
        "the management API refused access: the user and password must be correct, and the user needs the tag \
         `monitoring` and access to the virtual host"
    )]
    AccessRefused,
}

/// Maximum time until the API has replied.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

impl Management {
    /// Creates a client for a URL of the form `http://user:password@host:port`, without connecting.
    pub fn new(url: &SecretString) -> Result<Self, ManagementError> {
        let (base, login) = parse(url.expose_secret())?;
        ca::check_url(&base).map_err(|error| ManagementError::BadUrl(error.to_string()))?;
        let client = HttpClient::new(|| reqwest::Client::builder().timeout(RESPONSE_TIMEOUT))
            .map_err(|error| ManagementError::BadUrl(causes(&error)))?;

        Ok(Self {
            client,
            base,
            login: Box::new(Reloadable::new(login)),
            file: None,
        })
    }

    /// Names the file that contains the URL. The file is read again when the login is rejected, because the password
    /// may have changed.
    #[must_use]
    pub fn with_url_file(self, file: Option<PathBuf>) -> Self {
        Self { file, ..self }
    }

    /// Reads the URL's file again, and returns its login if that differs from the one that the API has rejected.
    fn changed_login(&self, rejected: &Login) -> Option<Login> {
        let text = text::read_again(self.file.as_ref()?)?;
        let (_, login) = parse(text::bare(&text)).ok()?;

        let is_same =
            login.user == rejected.user && login.password.expose_secret() == rejected.password.expose_secret();
        (!is_same).then_some(login)
    }

    /// Returns the queues of a virtual host.
    pub async fn queues(&self, vhost: &str) -> Result<Vec<QueueState>, ManagementError> {
        self.get(&["queues", vhost]).await
    }

    pub(crate) async fn overview(&self) -> Result<Overview, ManagementError> {
        self.get(&["overview"]).await
    }

    pub(crate) async fn nodes(&self) -> Result<Vec<Node>, ManagementError> {
        self.get(&["nodes"]).await
    }

    pub(crate) async fn bindings(&self, vhost: &str) -> Result<Vec<BindingState>, ManagementError> {
        self.get(&["bindings", vhost]).await
    }

    pub(crate) async fn exchanges(&self, vhost: &str) -> Result<Vec<ExchangeState>, ManagementError> {
        self.get(&["exchanges", vhost]).await
    }

    pub(crate) async fn consumers(&self, vhost: &str) -> Result<Vec<ConsumerState>, ManagementError> {
        self.get(&["consumers", vhost]).await
    }

    /// Returns the feature flags, or `None` if the user lacks the permission to list them.
    pub(crate) async fn feature_flags(&self) -> Result<Option<Vec<FeatureFlag>>, ManagementError> {
        match self.get(&["feature-flags"]).await {
            Ok(flags) => Ok(Some(flags)),
            Err(ManagementError::AccessRefused) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the broker's time, to the second, or `None` if the response has none.
    pub(crate) async fn clock(&self) -> Result<Option<OffsetDateTime>, ManagementError> {
        let response = self.request(&["overview"]).await?;
        let date = response.headers().get("date").and_then(|date| date.to_str().ok());
        Ok(date.and_then(|date| OffsetDateTime::parse(&date.replace("GMT", "+0000"), &Rfc2822).ok()))
    }

    /// Queries `/api/<path>`. Each segment of the path is percent-encoded.
    async fn get<T: DeserializeOwned>(&self, path: &[&str]) -> Result<T, ManagementError> {
        let response = self.request(path).await?;

        match response.status().as_u16() {
            200 => response.json().await.map_err(|error| self.unreachable(causes(&error))),
            // An HTTP proxy can also respond with 401 or 403. The status counts as the API's rejection only if no proxy
            // is used (`proxy_note` is empty), or if the response has RabbitMQ's headers.
            401 | 403 if self.client.proxy_note(&self.base).is_empty() || is_from_rabbitmq(&response) => {
                Err(ManagementError::AccessRefused)
            }
            status => {
                let proxy = self.client.proxy_note(&self.base);
                Err(self.unreachable(format!("/api/{} returned status {status}{proxy}", path.join("/"))))
            }
        }
    }

    /// Sends a request. After status 401, it is sent once more if the URL's file contains another login.
    async fn request(&self, path: &[&str]) -> Result<reqwest::Response, ManagementError> {
        let verdict = |result: &Result<reqwest::Response, _>| match result {
            Ok(response) if response.status() == 401 => Verdict::Rejected,
            Ok(_) => Verdict::Accepted,
            Err(_) => Verdict::Untested,
        };

        self.login
            .call(
                |login| self.request_as(login, path),
                verdict,
                |rejected| self.changed_login(rejected),
            )
            .await
    }

    async fn request_as(&self, login: Arc<Login>, path: &[&str]) -> Result<reqwest::Response, ManagementError> {
        let segments: Vec<String> = path
            .iter()
            .map(|s| utf8_percent_encode(s, NON_ALPHANUMERIC).to_string())
            .collect();
        let url = format!(
            "{}/api/{}",
            self.base.as_str().trim_end_matches('/'),
            segments.join("/")
        );

        let request = self
            .client
            .to(&self.base)
            .get(url)
            .basic_auth(&login.user, Some(login.password.expose_secret()));
        let unreachable = |error: reqwest::Error| {
            self.unreachable(causes(&error.without_url()) + &self.client.proxy_note(&self.base))
        };
        request.send().await.map_err(unreachable)
    }

    fn unreachable(&self, reason: String) -> ManagementError {
        let host = self.base.host_str().unwrap_or("?");
        let address = format!("{host}:{}", self.base.port_or_known_default().unwrap_or(0));
        ManagementError::Unreachable { address, reason }
    }
}

/// Returns true if the response comes from RabbitMQ: its server is Cowboy, or its request for a login names RabbitMQ.
fn is_from_rabbitmq(response: &reqwest::Response) -> bool {
    let header = |name: &str| {
        response
            .headers()
            .get(name)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
    };

    header("server").eq_ignore_ascii_case("cowboy") || header("www-authenticate").contains("RabbitMQ")
}

/// Returns the URL without its login, and the login.
fn parse(url: &str) -> Result<(Url, Login), ManagementError> {
    let bad = |reason: String| ManagementError::BadUrl(reason);
    if url.trim().contains(['\n', '\r']) {
        return Err(bad("it has several lines; it must have one".to_owned()));
    }

    let advice = "write `/`, `?`, `#` and `@` in a password as %2F, %3F, %23 and %40";
    let mut base: Url = url
        .parse()
        .map_err(|error: url::ParseError| bad(format!("{error}; {advice}")))?;
    if base.path().contains('@') {
        return Err(bad(advice.to_owned()));
    }
    if !matches!(base.scheme(), "http" | "https") {
        return Err(bad(format!("the scheme is {}, not http or https", base.scheme())));
    }

    let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let login = Login {
        user: decode(base.username()),
        password: decode(base.password().unwrap_or_default()).into(),
    };
    let _ = base.set_username("");
    let _ = base.set_password(None);

    Ok((base, login))
}
