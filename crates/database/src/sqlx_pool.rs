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
use crate::attempt_failure::AttemptFailure;
use crate::channel_binding::{self, BindingError};
use crate::checked_connection::CheckedConnection;
use crate::connector::{Attempt, Connector, Driver};
use crate::host::HostName;
use crate::sqlstate::is_lasting;
use crate::text_query::{TextQuery, TextRow};
use crate::tokio_pool::{self, TokioManager};
use crate::url::Binding;

/// Manager that opens connections and checks them before they are reused.
pub(crate) struct SqlxManager {
    connector: Connector,
    /// Manager of tokio-postgres, which logs in for sqlx if the URL has `channel_binding=require`
    /// (`channel_binding.rs`).
    binding: Option<TokioManager>,
}

impl SqlxManager {
    pub(crate) fn new(connector: Connector) -> Result<Self, DatabaseError> {
        // sqlx parses the certificates only when it connects. They are parsed here too, so that an invalid file is
        // reported at the start.
        for verify in connector.attempts().iter().filter_map(|attempt| attempt.tls) {
            connector.certificates.client_config(verify)?;
        }
        let binding = (connector.binding == Binding::Require)
            .then(|| TokioManager::new(connector.clone()))
            .transpose()?;
        Ok(Self { connector, binding })
    }

    fn options(&self, attempt: &Attempt) -> PgConnectOptions {
        let Connector {
            database,
            application_name,
            certificates,
            ..
        } = &self.connector;
        // The options begin with values from the environment, so everything relevant is set explicitly.
        let options = PgConnectOptions::new_without_pgpass()
            .port(attempt.port)
            .username(&attempt.user)
            .database(database);
        let options = match &attempt.name {
            HostName::Tcp(name) => options.host(name),
            HostName::Unix(directory) => options.socket(directory),
        };
        let options = match &attempt.password {
            Some(password) => options.password(password.expose_secret()),
            None => options,
        };
        let options = options.application_name(application_name).ssl_mode(match attempt.tls {
            None => PgSslMode::Disable,
            Some(Verify::Nothing) => PgSslMode::Require,
            Some(Verify::Authority) => PgSslMode::VerifyCa,
            Some(Verify::AuthorityAndName) => PgSslMode::VerifyFull,
        });
        let root = certificates
            .root
            .as_ref()
            .map_or_else(Vec::new, |root| root.bytes.clone());
        let options = options.ssl_root_cert_from_pem(root);
        // PgBouncer rejects this parameter, and it has no effect since PostgreSQL 12.
        let options = options.extra_float_digits(None);
        // Statements for an external database contain its data.
        let options = if self.connector.is_external {
            options.disable_statement_logging()
        } else {
            options
        };
        match &certificates.identity {
            Some((certificate, key)) => options
                .ssl_client_cert_from_pem(&certificate.bytes)
                .ssl_client_key_from_pem(&key.bytes),
            None => options,
        }
    }

    async fn connect(&self, attempt: &Attempt) -> Result<PgConnection, AttemptFailure> {
        let options = self.options(attempt);
        let by_binding = self
            .binding
            .as_ref()
            .and_then(|binding| Some((binding, binding.tls_connector(attempt)?)));
        match (by_binding, &attempt.name) {
            (Some((binding, tls)), HostName::Tcp(host)) => {
                let config = binding.config(attempt, tokio_postgres::config::SslMode::Require);
                channel_binding::connect(&config, tls, host, attempt.port, options)
                    .await
                    .map_err(|failure| match failure {
                        BindingError::Login(error) => tokio_pool::attempt_failure(&error),
                        BindingError::Socket(error) => AttemptFailure::new(false, error.to_string()),
                        BindingError::Sqlx(error) => attempt_failure(&error),
                    })
            }
            _ => options.connect().await.map_err(|error| attempt_failure(&error)),
        }
    }
}

impl TextQuery for PgConnection {
    async fn texts(&mut self, statements: &str) -> Result<Vec<TextRow>, AttemptFailure> {
        let rows = sqlx::raw_sql(AssertSqlSafe(statements.to_owned()))
            .fetch_all(self)
            .await;
        let text_row = |row: &PgRow| (0..row.len()).map(|column| row.try_get_unchecked(column)).collect();
        let texts = rows.and_then(|rows| rows.iter().map(text_row).collect::<Result<Vec<TextRow>, sqlx::Error>>());
        texts.map_err(|error| attempt_failure(&error))
    }
}

impl Driver for SqlxManager {
    type Connection = CheckedConnection<PgConnection>;

    async fn open(&self, attempt: &Attempt) -> Result<Self::Connection, AttemptFailure> {
        let limit = self.connector.connect_timeout;
        let connecting = async { self.connector.set_up(self.connect(attempt).await?).await };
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
            self.connector.check_again(connection).await
        }
    }
}

/// Classifies an error of sqlx for `Connector`. `AttemptFailure` explains `refused` and `is_lasting`.
fn attempt_failure(error: &sqlx::Error) -> AttemptFailure {
    let refused = match error {
        sqlx::Error::Tls(_) => true,
        // sqlx reports a failed TLS handshake as an I/O error: `InvalidData` comes from rustls, and the other kinds
        // from a server that closes the connection during the handshake.
        sqlx::Error::Io(io) => matches!(
            io.kind(),
            ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
        ),
        sqlx::Error::Database(refusal) => refusal.code().as_deref() == Some("28000"),
        _ => false,
    };
    // The message of the server is used alone, because sqlx adds a line number of PostgreSQL's source code.
    let reason = error
        .as_database_error()
        .map_or_else(|| causes(error), |refusal| refusal.message().to_owned());
    let is_lasting = match error {
        sqlx::Error::Tls(_) => true,
        sqlx::Error::Io(io) => io.kind() == ErrorKind::InvalidData,
        sqlx::Error::Database(refusal) => refusal.code().is_some_and(|code| is_lasting(&code)),
        _ => false,
    };
    AttemptFailure::new(refused, reason).lasting(is_lasting)
}
