use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Client, Method, StatusCode};
use serde_json::Value;
use sqlx::{Connection as _, PgConnection};
use url::Url;

use crate::run_script;

/// A setting that tells where a server is.
///
/// # Panics
/// Without it, with a sentence that says how to get it.
#[must_use]
pub fn env(name: &str) -> String {
    if let Some(value) = OTHERS.lock().unwrap_or_else(PoisonError::into_inner).get(name) {
        return value.clone();
    }
    std::env::var(name).unwrap_or_else(|_| {
        panic!("{name} is not set: run the tests with `make test`, or set it as CONTRIBUTING.md says")
    })
}

/// Settings that lead elsewhere than the environment says.
static OTHERS: LazyLock<Mutex<HashMap<String, String>>> = LazyLock::new(Mutex::default);

/// From now on all worlds of this process are made on other servers (`None`: those of the environment again).
pub fn use_servers(others: Option<HashMap<String, String>>) {
    *OTHERS.lock().unwrap_or_else(PoisonError::into_inner) = others.unwrap_or_default();
}

/// Does what breaks servers. Should it fail in the middle, the private servers are put back first, for the tests that come after.
///
/// # Panics
/// As `breaking` does.
pub async fn restore_servers_on_panic<T>(breaking: impl Future<Output = T>) -> T {
    match AssertUnwindSafe(breaking).catch_unwind().await {
        Ok(done) => done,
        Err(panic) => {
            restore_servers().await;
            resume_unwind(panic)
        }
    }
}

/// Leaves the private servers as `make up` starts them, without a standby and without a cluster.
///
/// # Panics
/// If they do not start.
pub async fn restore_servers() {
    use_servers(None);
    run_script("cluster", &["down"]).await;
    run_script("local", &["standby-down"]).await;
    run_script("local", &["up"]).await;
    set_consumer_timeout(1_800_000, 60_000).await;
    let mut connection = PgConnection::connect(&env("OVERDUE_DATABASE_URL"))
        .await
        .expect("PostgreSQL answers");
    for statement in [
        "alter system reset synchronous_standby_names",
        "select pg_reload_conf()",
    ] {
        sqlx::raw_sql(statement)
            .execute(&mut connection)
            .await
            .expect(statement);
    }
}

/// After how long the private broker takes a message in hand for lost, and how often it looks, both in milliseconds. From 4.3 on it does as
/// consumers ask.
pub async fn set_consumer_timeout(timeout_ms: u32, look_every_ms: u32) {
    let settings = format!(
        "application:set_env(rabbit, consumer_timeout, {timeout_ms}), application:set_env(rabbit, channel_tick_interval, {look_every_ms})."
    );
    run_script("local", &["rabbitmqctl", "--quiet", "eval", &settings]).await;
}

/// Calls RabbitMQ's management API as the administrator. Returns the answer, or null where there is none.
///
/// # Panics
/// If the API does not answer with success.
pub async fn management(method: Method, path: &[&str], body: Option<Value>) -> Value {
    install();
    // A client belongs to the runtime that uses it, and each test has one of its own.
    // Reading the system's authorities takes longer than most requests.
    let client = Client::builder()
        .tls_certs_only([])
        .timeout(Duration::from_secs(60))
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
        let response = request.send().await.expect("the management API answers");
        // A cluster on a busy machine may need longer for a virtual host than the API waits; it is there the next time.
        let busy = method == Method::PUT && response.status().is_server_error() && attempt < 5;
        if !busy {
            let is_gone = method == Method::DELETE && response.status() == StatusCode::NOT_FOUND;
            assert!(
                response.status().is_success() || is_gone,
                "{method} {} answered {}",
                path.join("/"),
                response.status()
            );
            return response.json().await.unwrap_or(Value::Null);
        }
    }
    unreachable!("the last attempt returns or panics")
}

/// A server's URL with the path that names a database or a virtual host.
pub(crate) fn with_path(url: &str, path: &str) -> String {
    let mut url: Url = url.parse().expect("a URL");
    url.set_path(path);
    url.to_string()
}

/// What a program's `main` does first: the TLS provider, and logs (shown for tests that fail).
pub(crate) fn install() {
    let _ = rustls::crypto::ring::default_provider().install_default();
    let filter =
        tracing_subscriber::EnvFilter::new("info,overdue_worker=debug,overdue_relay=debug,lapin=off,sqlx=warn");
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_test_writer()
        .try_init();
}
