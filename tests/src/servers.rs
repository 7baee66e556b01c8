//! Locates and administers the PostgreSQL and RabbitMQ servers that the tests share.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use sqlx::postgres::PgPoolOptions;
use sqlx::{AssertSqlSafe, PgPool};
use tokio::runtime::Runtime;
use url::Url;

use crate::{http, run_script};

/// A busy RabbitMQ 4.3 needs over a minute to delete the queues of a virtual host.
const MANAGEMENT_TIMEOUT: Duration = Duration::from_mins(5);

const PUT_ATTEMPTS_MAX: u32 = 5;

/// Returns an environment variable, such as a server's URL, or its override from [`use_servers`].
///
/// # Panics
/// If the variable is not set.
#[must_use]
pub fn env(name: &str) -> String {
    if let Some(value) = OVERRIDES.lock().get(name) {
        return value.clone();
    }

    std::env::var(name)
        .unwrap_or_else(|_| panic!("{name} is not set: run the tests with `make test`, or see CONTRIBUTING.md"))
}

/// Values that take precedence over the environment.
static OVERRIDES: LazyLock<Mutex<HashMap<String, String>>> = LazyLock::new(Mutex::default);

/// Overrides the server URLs for all new worlds of this process. `None` removes the overrides.
pub fn use_servers(overrides: Option<HashMap<String, String>>) {
    *OVERRIDES.lock() = overrides.unwrap_or_default();
}

/// Sets how long the local broker waits for an acknowledgement, and how often it checks. From RabbitMQ 4.3 on, the
/// timeout that a consumer requests takes precedence.
pub async fn set_consumer_timeout(timeout_ms: u32, check_interval_ms: u32) {
    let settings = format!(
        "application:set_env(rabbit, consumer_timeout, {timeout_ms}), \
         application:set_env(rabbit, channel_tick_interval, {check_interval_ms})."
    );
    run_script("local", &["rabbitmqctl", "--quiet", "eval", &settings]).await;
}

/// Calls RabbitMQ's management API as the administrator. Returns the response body, or null if it is empty.
///
/// # Panics
/// If the request fails. Deleting a missing object is not a failure.
pub async fn management(method: Method, path: &[&str], body: Option<Value>) -> Value {
    install();

    let client = http::builder()
        .timeout(MANAGEMENT_TIMEOUT)
        .build()
        .expect("an HTTP client");

    let base: Url = env("OVERDUE_MANAGEMENT_URL")
        .parse()
        .expect("OVERDUE_MANAGEMENT_URL is a URL");
    let host = format!(
        "{}://{}:{}",
        base.scheme(),
        base.host_str().unwrap_or_default(),
        base.port_or_known_default().unwrap_or(80)
    );
    let path: Vec<String> = path
        .iter()
        .map(|segment| utf8_percent_encode(segment, NON_ALPHANUMERIC).to_string())
        .collect();
    let url = format!("{host}/api/{}", path.join("/"));

    for attempt in 1.. {
        let mut request = client
            .request(method.clone(), &url)
            .basic_auth(base.username(), base.password());
        if let Some(body) = &body {
            request = request.json(body);
        }
        let response = request.send().await.expect("the management API responds");
        let status = response.status();

        // On a busy machine, a cluster can take longer to create a virtual host than the API waits.
        if method == Method::PUT && status.is_server_error() && attempt < PUT_ATTEMPTS_MAX {
            continue;
        }

        let is_gone = method == Method::DELETE && status == StatusCode::NOT_FOUND;
        assert!(
            status.is_success() || is_gone,
            "{method} {} returned {status}",
            path.join("/")
        );
        return response.json().await.unwrap_or(Value::Null);
    }

    unreachable!("the last attempt returns or panics")
}

/// Runs statements in the database of `OVERDUE_DATABASE_URL`, on connections that all tests of the process share.
pub(crate) async fn administer(statements: String) -> Result<(), sqlx::Error> {
    // A connection ends with the runtime that opened it, and each test has its own.
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime"));
    static POOLS: LazyLock<Mutex<HashMap<String, PgPool>>> = LazyLock::new(Mutex::default);

    let url = env("OVERDUE_DATABASE_URL");
    let execute = async move {
        let connect = |url: &String| {
            let options = PgPoolOptions::new().acquire_timeout(MANAGEMENT_TIMEOUT);
            options.connect_lazy(url).expect("a URL")
        };
        let pool = POOLS.lock().entry(url).or_insert_with_key(connect).clone();

        sqlx::raw_sql(AssertSqlSafe(statements)).execute(&pool).await.map(drop)
    };

    RUNTIME.spawn(execute).await.expect("the task does not panic")
}

/// Replaces the path of a server's URL, which names the database or virtual host.
pub(crate) fn with_path(url: &str, path: &str) -> String {
    let mut url: Url = url.parse().expect("a URL");
    url.set_path(path);
    url.to_string()
}

/// Installs the TLS provider and a logger, whose output is shown for failed tests. Repeated calls have no effect.
pub(crate) fn install() {
    let _ = network::tls::provider().install_default();

    let filter = tracing_subscriber::EnvFilter::new(
        "info,overdue_worker=debug,overdue_relay=debug,lapin=off,sqlx=warn,sqlx::query=error",
    );
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_test_writer()
        .try_init();
}
