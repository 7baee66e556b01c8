//! Connections of tokio-postgres, with the statement cache of deadpool-postgres.

use std::error::Error as _;
use std::io::ErrorKind;
use std::time::Duration;

use deadpool::managed::{Manager, Metrics, RecycleResult};
use deadpool_postgres::ClientWrapper;
use network::tls::Verify;
use secrecy::ExposeSecret;
use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{Config, Error, NoTls, SimpleQueryMessage, Socket};
use tokio_postgres_rustls::MakeRustlsConnect;
use trace::causes;

use crate::DatabaseError;
use crate::attempt::Attempt;
use crate::attempt_failure::AttemptFailure;
use crate::checked_connection::CheckedConnection;
use crate::connector::{Connector, Driver};
use crate::host::HostName;
use crate::sqlstate::is_permanent;
use crate::text_query::{TextQuery, TextRow};
use crate::url::Binding;

/// Manager that opens connections and checks them before they are reused.
pub(crate) struct TokioManager {
    connector: Connector,
    /// One TLS connector per verification level.
    tls: Vec<(Verify, MakeRustlsConnect)>,
}

impl TokioManager {
    pub(crate) fn new(connector: Connector) -> Result<Self, DatabaseError> {
        let mut tls: Vec<(Verify, MakeRustlsConnect)> = Vec::new();
        for verify in connector.attempts().iter().filter_map(|attempt| attempt.tls) {
            if tls.iter().all(|(known, _)| *known != verify) {
                let config = connector.certificates.client_config(verify)?;
                tls.push((verify, MakeRustlsConnect::new(config)));
            }
        }

        Ok(Self { connector, tls })
    }

    /// Returns the TLS connector for an attempt, or `None` for a connection without TLS.
    pub(crate) fn tls_connector(&self, attempt: &Attempt) -> Option<&MakeRustlsConnect> {
        let wanted = attempt.tls?;
        self.tls
            .iter()
            .find(|(verify, _)| *verify == wanted)
            .map(|(_, tls)| tls)
    }

    pub(crate) fn config(&self, attempt: &Attempt, ssl_mode: SslMode) -> Config {
        let mut config = Config::new();
        match &attempt.name {
            HostName::Tcp(name) => config.host(name),
            HostName::Unix(directory) => config.host_path(directory),
        };
        config
            .port(attempt.port)
            .user(&attempt.user)
            .dbname(&self.connector.database)
            .ssl_mode(ssl_mode);

        config.channel_binding(match self.connector.binding {
            Binding::Disable => ChannelBinding::Disable,
            Binding::Prefer => ChannelBinding::Prefer,
            Binding::Require => ChannelBinding::Require,
        });
        if let Some(password) = &attempt.password {
            config.password(password.expose_secret());
        }

        config
            .application_name(&self.connector.application_name)
            // With the driver's own keep-alive of two hours, a worker would wait that long for a dead host.
            .keepalives_idle(Duration::from_secs(15))
            .keepalives_interval(Duration::from_secs(5))
            .keepalives_retries(3)
            .tcp_user_timeout(Duration::from_secs(30));
        config
    }
}

impl TextQuery for ClientWrapper {
    async fn query_text(&mut self, statements: &str) -> Result<Vec<TextRow>, AttemptFailure> {
        let messages = self
            .simple_query(statements)
            .await
            .map_err(|error| attempt_failure(&error))?;

        let mut rows = Vec::new();
        for message in &messages {
            if let SimpleQueryMessage::Row(row) = message {
                let values = (0..row.len()).map(|column| row.get(column).map(str::to_owned));
                rows.push(values.collect());
            }
        }

        Ok(rows)
    }
}

impl Driver for TokioManager {
    type Connection = CheckedConnection<ClientWrapper>;

    async fn open(&self, attempt: &Attempt) -> Result<Self::Connection, AttemptFailure> {
        let tls = self.tls_connector(attempt);
        // A Unix-domain socket gets no TLS connector at the start, and the URL's file may name a TCP host by now.
        if attempt.tls.is_some() && tls.is_none() {
            let reason = "the URL requires TLS now, but did not at the start: restart the process".to_owned();
            return Err(AttemptFailure::temporary(reason));
        }

        let log_in = || async {
            let result = match tls {
                Some(tls) => open(&self.config(attempt, SslMode::Require), tls.clone()).await,
                None => open(&self.config(attempt, SslMode::Disable), NoTls).await,
            };
            result.map_err(|error| attempt_failure(&error))
        };

        let limit = self.connector.connect_timeout;
        tokio::time::timeout(limit, self.connector.set_up(attempt, log_in))
            .await
            .unwrap_or_else(|_| Err(AttemptFailure::timed_out(limit)))
    }
}

impl Manager for TokioManager {
    type Type = CheckedConnection<ClientWrapper>;
    type Error = DatabaseError;

    async fn create(&self) -> Result<CheckedConnection<ClientWrapper>, DatabaseError> {
        self.connector.connect(self).await
    }

    async fn recycle(
        &self,
        client: &mut CheckedConnection<ClientWrapper>,
        _: &Metrics,
    ) -> RecycleResult<DatabaseError> {
        if client.is_fresh() && !client.is_closed() {
            Ok(())
        } else {
            self.connector.recheck(client).await
        }
    }
}

async fn open<T>(config: &Config, tls: T) -> Result<ClientWrapper, Error>
where
    T: MakeTlsConnect<Socket> + Send,
    T::Stream: Send + 'static,
    T::TlsConnect: Send,
    <T::TlsConnect as tokio_postgres::tls::TlsConnect<Socket>>::Future: Send,
{
    let (client, connection) = config.connect(tls).await?;

    // Errors of the connection appear in the calls that use it.
    let task = tokio::spawn(async move { drop(connection.await) });
    Ok(ClientWrapper::new(client, task))
}

/// Classifies an error of tokio-postgres for `Connector`. The driver does not expose the kinds of its own errors, so
/// they are recognised by their messages.
pub(crate) fn attempt_failure(error: &Error) -> AttemptFailure {
    let is_access_denied = error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION);

    // With TLS 1.3, a server may reject the client's certificate after the handshake. rustls reports that alert as an
    // I/O error of the kind `InvalidData`.
    let is_tls_alert = error
        .source()
        .and_then(|source| source.downcast_ref::<std::io::Error>())
        .is_some_and(|io| io.kind() == ErrorKind::InvalidData);
    let message = error.to_string();
    let is_tls_error = is_tls_alert || message.starts_with("error performing TLS handshake");

    let reason = error
        .as_db_error()
        .map_or_else(|| causes(error), |error| error.message().to_owned());
    let is_permanent = match error.code() {
        Some(code) => is_permanent(code.code()),
        // The driver itself gives up if the password is missing, or if channel binding is required and unavailable.
        None if message.starts_with("invalid configuration") || message.starts_with("authentication error") => true,
        None => is_tls_error && !is_broken_connection(error),
    };

    AttemptFailure {
        allows_fallback: is_access_denied || is_tls_error,
        is_permanent,
        // A handshake that has begun fails with an I/O error.
        lacks_tls: is_tls_error && error.source().is_some_and(|source| !source.is::<std::io::Error>()),
        reason,
        hidden_rows: None,
        shares_sessions: false,
    }
}

/// Returns true if the connection ended, as it does when a server or a proxy stops.
fn is_broken_connection(error: &Error) -> bool {
    std::iter::successors(error.source(), |cause| (*cause).source())
        .find_map(|cause| cause.downcast_ref::<std::io::Error>())
        .is_some_and(|io| io.kind() != ErrorKind::InvalidData)
}
