//! Opens sessions with the shop's database.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use connector::{Connector, ConnectorError, ErrorKind};
use connector_sql::{Cause, Connection, Driver, SqlConnector, SqlError};
use shop_file::{CloseMethod, ShopFile, TableName, TimeZone};
use support::boxed;
use support::finding::Finding;
use support::reloadable::{Reloadable, Verdict};
use tokio::sync::OnceCell;

use crate::error::login_error;
use crate::session::PostgresSession;
use crate::url::PostgresUrl;
use crate::wire::Wire;
use crate::{catalog, settings};

/// Function that reads the URL again after a rejected login, because the password in its file may have changed.
pub type ReadUrl = Arc<dyn Fn() -> Option<PostgresUrl> + Send + Sync>;

/// Time limit for opening a session, including the attempts at all hosts.
const CONNECT_MAX: Duration = Duration::from_secs(30);

/// Returns the connector for a shop file, without connecting yet.
pub fn connector(file: ShopFile, url: PostgresUrl, read_again: Option<ReadUrl>) -> Arc<dyn Connector> {
    let driver = PostgresDriver::new(url, read_again, Some(&file));
    Arc::new(SqlConnector::new(file, driver))
}

/// Returns a first shop file for a database. `url_text` is written into it.
#[boxed]
pub async fn draft_file(url: PostgresUrl, url_text: Option<&str>) -> Result<String, ConnectorError> {
    connector_sql::draft_file(PostgresDriver::new(url, None, None), url_text, None).await
}

struct PostgresDriver {
    address: String,
    url: Reloadable<PostgresUrl>,
    read_again: Option<ReadUrl>,
    orders_table: Option<TableName>,
    /// False if a read-only session suffices.
    changes_rows: bool,
    /// True if no order is closed, so that rows may be slightly outdated.
    accepts_standby: bool,
    /// Zone of the file, or else that of the URL or the server at the first login, in the server's notation.
    time_zone: OnceCell<String>,
}

impl PostgresDriver {
    fn new(url: PostgresUrl, read_again: Option<ReadUrl>, file: Option<&ShopFile>) -> Self {
        let time_zone = file.and_then(|file| file.time_zone.as_ref());

        Self {
            address: url.0.address(),
            url: Reloadable::new(url),
            read_again,
            orders_table: file.and_then(ShopFile::orders_table).cloned(),
            changes_rows: file.is_some_and(ShopFile::changes_rows),
            accepts_standby: file.is_some_and(|file| matches!(file.close, CloseMethod::Disabled)),
            time_zone: OnceCell::new_with(time_zone.map(zone_setting)),
        }
    }

    fn reload_url(&self) -> Option<PostgresUrl> {
        self.read_again.as_ref().and_then(|read_url| read_url())
    }

    async fn open(&self, url: Arc<PostgresUrl>) -> Result<Connection, SqlError> {
        let database = if self.changes_rows {
            Arc::clone(&url.0)
        } else if self.accepts_standby {
            Arc::new(url.0.for_reports().map_err(login_error)?)
        } else {
            Arc::new(url.0.for_reads().map_err(login_error)?)
        };

        let connection = database.connect().await.map_err(login_error)?;
        let time_zone = self
            .time_zone
            .get_or_try_init(|| database.default_time_zone())
            .await
            .map_err(login_error)?;

        let mut wire = Wire::new(connection, settings::select(database.settings(), time_zone));
        let search_path = catalog::search_path(self.orders_table.as_ref(), &mut wire)
            .await
            .map_err(|mut error| {
                // The settings are first applied here, so a rejected value is a configuration error.
                if error.kind == ErrorKind::Rejected {
                    error.kind = ErrorKind::Misconfigured;
                    error.text.push_str("; check `time_zone` and the URL's options");
                }

                error
            })?;

        wire.add_setting("search_path", &search_path);
        Ok(Connection::new(PostgresSession::new(wire)))
    }
}

#[async_trait]
impl Driver for PostgresDriver {
    fn address(&self) -> &str {
        &self.address
    }

    fn qualified_table(&self, file: &ShopFile) -> String {
        let url = self.url.current();
        let schema = url.first_schema().unwrap_or("public");
        let table = match file.orders_table() {
            Some(table) => table.within(schema).to_string(),
            None => file.orders.table.text.clone(),
        };

        format!("{}.{table}", url.0.name())
    }

    fn warning(&self) -> Option<&Finding> {
        None
    }

    async fn connect(&self) -> Result<Connection, SqlError> {
        let verdict = |connected: &Result<_, SqlError>| match connected {
            Ok(_) => Verdict::Accepted,
            Err(error) if error.cause == Cause::Login => Verdict::Rejected,
            Err(_) => Verdict::Untested,
        };
        let connecting = self.url.call(|url| self.open(url), verdict, |_| self.reload_url());

        let connected = tokio::time::timeout(CONNECT_MAX, connecting).await.unwrap_or_else(|_| {
            Err(SqlError::unreachable(format!(
                "no response within {} s",
                CONNECT_MAX.as_secs()
            )))
        });

        connected.map_err(|error| error.within(&format!("cannot connect to {}", self.address)))
    }
}

/// Returns a zone as a value of `TimeZone`. The server reads offsets as POSIX does, with the opposite sign.
fn zone_setting(zone: &TimeZone) -> String {
    match zone.as_str().split_at(1) {
        ("+", offset) => format!("<+{offset}>-{offset}"),
        ("-", offset) => format!("<-{offset}>+{offset}"),
        _ => zone.as_str().to_owned(),
    }
}
