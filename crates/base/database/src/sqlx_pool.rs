//! Opens and checks the connections of `SqlxPool`. `connector.rs` chooses the server, and this file connects to it with
//! sqlx.

use std::io::ErrorKind;

use deadpool::managed::{Manager, Metrics, RecycleResult};
use network::tls::Verify;
use secrecy::ExposeSecret;
use sqlx::postgres::{PgConnectOptions, PgRow, PgSslMode};
use sqlx::{AssertSqlSafe, ConnectOptions as _, PgConnection, Row as _};
use trace::causes;

use crate::DatabaseError;
use crate::attempt::Attempt;
use crate::attempt_failure::AttemptFailure;
use crate::channel_binding::{self, BindingError};
use crate::checked_connection::CheckedConnection;
use crate::connector::{Connector, Driver};
use crate::host::HostName;
use crate::sqlstate::is_permanent;
use crate::text_query::{TextQuery, TextRow};
use crate::tokio_pool::{self, TokioManager};
use crate::url::Binding;

/// SQLSTATE of a connection that the server's access rules (`pg_hba.conf`) reject.
const INVALID_AUTHORIZATION: &str = "28000";

/// Manager that opens connections and checks them before they are reused.
pub(crate) struct SqlxManager {
    connector: Connector,
    /// Manager of tokio-postgres, which logs in if sqlx cannot provide the URL's protection (`channel_binding.rs`).
    login: Option<TokioManager>,
}

impl SqlxManager {
    pub(crate) fn new(connector: Connector) -> Result<Self, DatabaseError> {
        // sqlx parses the certificates only when it connects. They are parsed here too, so that an invalid file is
        // reported at the start.
        for verify in connector.attempts().iter().filter_map(|attempt| attempt.tls) {
            connector.certificates.client_config(verify)?;
        }

        // sqlx would trust the system's CAs in addition to the URL's. The handover needs Linux's abstract sockets.
        let has_own_ca = connector.certificates.root.is_some() && cfg!(target_os = "linux");
        let login = if has_own_ca || connector.binding == Binding::Require {
            Some(TokioManager::new(connector.clone())?)
        } else {
            None
        };
        Ok(Self { connector, login })
    }

    fn options(&self, attempt: &Attempt) -> PgConnectOptions {
        let certificates = &self.connector.certificates;
        let ssl_mode = match attempt.tls {
            None => PgSslMode::Disable,
            Some(Verify::Nothing) => PgSslMode::Require,
            Some(Verify::Authority) => PgSslMode::VerifyCa,
            Some(Verify::AuthorityAndName) => PgSslMode::VerifyFull,
        };
        let root = certificates
            .root
            .as_ref()
            .map_or_else(Vec::new, |root| root.bytes.clone());

        // The options start with values from the environment, so everything relevant is set explicitly.
        let mut options = PgConnectOptions::new_without_pgpass()
            .port(attempt.port)
            .username(&attempt.user)
            .database(&self.connector.database)
            .application_name(&self.connector.application_name)
            .ssl_mode(ssl_mode)
            .ssl_root_cert_from_pem(root)
            // PgBouncer rejects this parameter, and it has no effect since PostgreSQL 12.
            .extra_float_digits(None);

        options = match &attempt.name {
            HostName::Tcp(name) => options.host(name),
            HostName::Unix(directory) => options.socket(directory),
        };
        if let Some(password) = &attempt.password {
            options = options.password(password.expose_secret());
        }
        if let Some((certificate, key)) = &certificates.identity {
            options = options
                .ssl_client_cert_from_pem(&certificate.bytes)
                .ssl_client_key_from_pem(&key.bytes);
        }

        // Statements for an external database contain its data.
        if self.connector.is_external {
            options = options.disable_statement_logging();
        }

        options
    }

    async fn connect(&self, attempt: &Attempt) -> Result<PgConnection, AttemptFailure> {
        let options = self.options(attempt);

        if let Some(login) = &self.login
            && let Some(tls) = login.tls_connector(attempt)
            && let HostName::Tcp(host) = &attempt.name
        {
            let config = login.config(attempt, tokio_postgres::config::SslMode::Require);
            channel_binding::connect(&config, tls, host, attempt.port, options)
                .await
                .map_err(|failure| match failure {
                    BindingError::Login(error) => tokio_pool::attempt_failure(&error),
                    BindingError::Socket(error) => AttemptFailure::temporary(error.to_string()),
                    BindingError::Sqlx(error) => attempt_failure(&error),
                })
        } else {
            options.connect().await.map_err(|error| attempt_failure(&error))
        }
    }
}

impl TextQuery for PgConnection {
    async fn query_text(&mut self, statements: &str) -> Result<Vec<TextRow>, AttemptFailure> {
        let rows = sqlx::raw_sql(AssertSqlSafe(statements.to_owned()))
            .fetch_all(self)
            .await
            .map_err(|error| attempt_failure(&error))?;

        let text_row = |row: &PgRow| (0..row.len()).map(|column| row.try_get_unchecked(column)).collect();
        rows.iter()
            .map(text_row)
            .collect::<Result<Vec<TextRow>, sqlx::Error>>()
            .map_err(|error| attempt_failure(&error))
    }
}

impl Driver for SqlxManager {
    type Connection = CheckedConnection<PgConnection>;

    async fn open(&self, attempt: &Attempt) -> Result<Self::Connection, AttemptFailure> {
        let limit = self.connector.connect_timeout;
        let connecting = self.connector.set_up(attempt, || self.connect(attempt));

        tokio::time::timeout(limit, connecting)
            .await
            .unwrap_or_else(|_| Err(AttemptFailure::timed_out(limit)))
    }
}

impl Manager for SqlxManager {
    type Type = CheckedConnection<PgConnection>;
    type Error = DatabaseError;

    async fn create(&self) -> Result<CheckedConnection<PgConnection>, DatabaseError> {
        self.connector.connect(self).await
    }

    async fn recycle(
        &self,
        connection: &mut CheckedConnection<PgConnection>,
        _: &Metrics,
    ) -> RecycleResult<DatabaseError> {
        if connection.is_fresh() {
            Ok(())
        } else {
            self.connector.recheck(connection).await
        }
    }
}

/// Classifies an error of sqlx for `Connector`. `AttemptFailure` explains `allows_fallback` and `is_permanent`.
fn attempt_failure(error: &sqlx::Error) -> AttemptFailure {
    let allows_fallback = match error {
        sqlx::Error::Tls(_) => true,
        // sqlx reports a failed TLS handshake as an I/O error: `InvalidData` comes from rustls, and the other kinds
        // from a server that closes the connection during the handshake.
        sqlx::Error::Io(io) => matches!(
            io.kind(),
            ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
        ),
        sqlx::Error::Database(error) => error.code().as_deref() == Some(INVALID_AUTHORIZATION),
        _ => false,
    };

    // Only the server's message is used, because sqlx adds a line number of PostgreSQL's source code.
    let reason = error
        .as_database_error()
        .map_or_else(|| causes(error), |error| error.message().to_owned());

    let is_permanent = match error {
        sqlx::Error::Tls(_) => true,
        sqlx::Error::Io(io) => io.kind() == ErrorKind::InvalidData,
        sqlx::Error::Database(error) => error.code().is_some_and(|code| is_permanent(&code)),
        _ => false,
    };

    AttemptFailure {
        allows_fallback,
        is_permanent,
        lacks_tls: matches!(error, sqlx::Error::Tls(_)),
        reason,
        hidden_rows: None,
        shares_sessions: false,
    }
}
