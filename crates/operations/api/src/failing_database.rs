//! A database for tests that closes every connection.

use database::{DatabaseUrl, PoolSettings, Purpose, STATEMENT_TIMEOUT};
use tokio::net::TcpListener;

pub(crate) const POOL: PoolSettings = PoolSettings {
    connections_max: 1,
    statement_timeout: STATEMENT_TIMEOUT,
    purpose: Purpose::Settle,
};

/// Starts the server, which ends with the test's runtime, and returns its URL.
pub(crate) async fn start() -> DatabaseUrl {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!(
        "postgres://shop:secret@{}/shop?sslmode=disable",
        listener.local_addr().unwrap()
    );

    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    DatabaseUrl::parse(&url.into()).unwrap()
}
