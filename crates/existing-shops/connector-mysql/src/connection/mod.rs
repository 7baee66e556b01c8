//! Opens connections to the shop's database.

mod login;
mod own_session;
mod tls_bridge;
mod url;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use connector::{Connector, ConnectorError};
use connector_sql::{Cause, Connection, Driver, SqlConnector, SqlError};
use shop_file::{ShopFile, TimeZone};
use support::boxed;
use support::finding::{Code, Finding};
use support::reloadable::{Reloadable, Verdict};

use self::login::{Login, TLS_ADVICE, log_in};
pub use self::url::MySqlUrl;
use crate::session::MySqlSession;
use crate::setup::set_up;

/// Function that reads the URL again after a rejected login, because the password in its file may have changed.
pub type ReadUrl = Arc<dyn Fn() -> Option<MySqlUrl> + Send + Sync>;

/// Time limit for opening a connection.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// Returns the connector for a shop file, without connecting yet.
pub fn connector(mut file: ShopFile, url: MySqlUrl, read_again: Option<ReadUrl>) -> Arc<dyn Connector> {
    file.time_zone = file.time_zone.or_else(|| url.time_zone.clone());
    let driver = MySqlDriver::new(url, read_again, file.time_zone.clone());

    Arc::new(SqlConnector::new(file, driver))
}

/// Returns a first shop file for a database. `url_text` is written into it.
#[boxed]
pub async fn draft_file(url: MySqlUrl, url_text: Option<&str>) -> Result<String, ConnectorError> {
    let time_zone = url.time_zone.clone();
    connector_sql::draft_file(MySqlDriver::new(url, None, None), url_text, time_zone.as_ref()).await
}

struct MySqlDriver {
    address: String,
    database: String,
    url: Reloadable<MySqlUrl>,
    read_again: Option<ReadUrl>,
    /// Time zone of the shop's times. `None` means that of the server.
    time_zone: Option<TimeZone>,
    /// Warning about the first connection that continued without TLS after a failed handshake.
    tls_warning: OnceLock<Finding>,
    /// True once a test has shown that no proxy shares the sessions.
    has_own_sessions: AtomicBool,
}

impl MySqlDriver {
    fn new(url: MySqlUrl, read_again: Option<ReadUrl>, time_zone: Option<TimeZone>) -> Self {
        Self {
            address: url.address(),
            database: url.database.clone(),
            url: Reloadable::new(url),
            read_again,
            time_zone,
            tls_warning: OnceLock::new(),
            has_own_sessions: AtomicBool::new(false),
        }
    }

    async fn open(&self, url: Arc<MySqlUrl>) -> Result<Connection, SqlError> {
        let connecting = async {
            let Login {
                mut connection,
                tls_failure,
            } = log_in(&url).await?;
            if let Some(cause) = tls_failure {
                self.warn_once_about_tls(&url, &cause);
            }

            let mark = own_session::mark(&mut connection).await?;
            if !self.has_own_sessions.load(Ordering::Relaxed) {
                own_session::require(&url, &mut connection, &mark).await?;
                self.has_own_sessions.store(true, Ordering::Relaxed);
            }

            let server = set_up(self.time_zone.as_ref(), &mut connection).await?;
            Ok(Connection::new(MySqlSession { connection, server }))
        };

        let connected = tokio::time::timeout(CONNECT_MAX, connecting).await.unwrap_or_else(|_| {
            Err(SqlError::unreachable(format!(
                "no response within {} s",
                CONNECT_MAX.as_secs()
            )))
        });

        connected.map_err(|error| error.within(&format!("cannot connect to {}", url.address())))
    }

    fn warn_once_about_tls(&self, url: &MySqlUrl, cause: &str) {
        let warning = format!("the TLS handshake failed ({cause}), so the connection is not encrypted");
        let finding = Finding::new(Code::ConnectionUnencrypted, url.address(), &warning, TLS_ADVICE);

        let is_first = self.tls_warning.set(finding).is_ok();
        if is_first {
            tracing::warn!(database = url.address(), advice = TLS_ADVICE, "{warning}");
        }
    }

    fn reload_url(&self) -> Option<MySqlUrl> {
        self.read_again.as_ref().and_then(|read_url| read_url())
    }
}

#[async_trait]
impl Driver for MySqlDriver {
    fn address(&self) -> &str {
        &self.address
    }

    fn qualified_table(&self, file: &ShopFile) -> String {
        let text = file.orders.table.text.replace('`', "");

        // A subquery has no name, so its text identifies it.
        match file.orders_table().filter(|_| !text.trim_start().starts_with('(')) {
            Some(table) => table.within(&self.database).to_string(),
            None if text.contains('.') => text,
            None => format!("{}.{text}", self.database),
        }
    }

    fn warning(&self) -> Option<&Finding> {
        self.tls_warning.get()
    }

    async fn connect(&self) -> Result<Connection, SqlError> {
        let verdict = |connected: &Result<_, SqlError>| match connected {
            Ok(_) => Verdict::Accepted,
            Err(error) if error.cause == Cause::Login => Verdict::Rejected,
            Err(_) => Verdict::Untested,
        };

        self.url
            .call(|url| self.open(url), verdict, |_| self.reload_url())
            .await
    }
}
