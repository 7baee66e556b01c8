//! Opens one connection with the TLS mode of its URL, and explains failed handshakes and logins.

use std::io;

use connector_sql::{Cause, SqlError};
use network::tls::Verify;
use rustls::CertificateError;
use sqlx::ConnectOptions as _;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection, MySqlSslMode};

use super::tls_bridge;
use super::url::{MySqlUrl, TlsMode};
use crate::error::sql_error;

/// Size of the cache of prepared statements per connection. It is large because replacing a statement in a full cache
/// costs 40 ms, while rows are locked: the driver sends two packets, and TCP holds the second one back.
const STATEMENTS_MAX: usize = 500;

/// Advice for a server whose TLS is missing or outdated, such as Oracle's builds of MySQL 5.7.
pub(crate) const TLS_ADVICE: &str = "the server needs TLS 1.2 or later, ECDHE ciphers and an X.509 v3 certificate; \
    upgrade it, or set sslmode=disable in the URL if the network is trusted";

/// Connection after a successful login.
pub(super) struct Login {
    pub(super) connection: MySqlConnection,
    /// Error of the handshake, if the connection is unencrypted because of it.
    pub(super) tls_failure: Option<String>,
}

/// Logs in. With `sslmode=prefer`, a failed handshake is followed by an attempt without TLS.
pub(super) async fn log_in(url: &MySqlUrl) -> Result<Login, SqlError> {
    match connect(url).await {
        Ok(connection) => Ok(Login {
            connection,
            tls_failure: None,
        }),
        Err(error) if url.tls.mode == TlsMode::Prefer && is_failed_handshake(&error) => {
            let plain = driver_options(&url.options)
                .ssl_mode(MySqlSslMode::Disabled)
                .connect()
                .await;
            let cause = trace::causes(&error);
            let context = format!("the TLS handshake failed ({cause}), and so did the login without TLS");
            let connection = plain.map_err(|error| {
                let mut error = explain(error, url);
                if error.cause != Cause::Login {
                    return error.within(&context);
                }

                // The server reports a wrong password and an account that requires TLS with the same code.
                error.text += &format!("; if the account requires TLS, note that the handshake failed ({cause})");
                error
            })?;

            Ok(Login {
                connection,
                tls_failure: Some(cause),
            })
        }
        Err(error) => Err(explain(error, url)),
    }
}

/// Connects directly, or through `tls_bridge` if the server's certificate must come from the CA in the URL.
async fn connect(url: &MySqlUrl) -> Result<MySqlConnection, sqlx::Error> {
    let verify = match (url.tls.mode, &url.tls.root) {
        (TlsMode::VerifyCa, Some(_)) => Verify::Authority,
        (TlsMode::VerifyFull, Some(_)) => Verify::AuthorityAndName,
        _ => return driver_options(&url.options).connect().await,
    };

    let config = url
        .tls
        .certificates()
        .and_then(|files| files.client_config(verify))
        .map_err(sqlx::Error::config)?;

    Box::pin(tls_bridge::connect(&url.options, driver_options(&url.login), config)).await
}

/// Turns off the driver's own session settings, and its log of slow statements, because a wait for a locked row is
/// reported with its orders.
fn driver_options(options: &MySqlConnectOptions) -> MySqlConnectOptions {
    options
        .clone()
        .timezone(None)
        .pipes_as_concat(false)
        .no_engine_substitution(false)
        .statement_cache_capacity(STATEMENTS_MAX)
        .disable_statement_logging()
}

/// Adds advice to the error of a login.
fn explain(error: sqlx::Error, url: &MySqlUrl) -> SqlError {
    if is_failed_handshake(&error) || matches!(error, sqlx::Error::Tls(_)) {
        let advice = match tls_error(&error) {
            Some(rustls::Error::InvalidCertificate(problem)) if !matches!(problem, CertificateError::Other(_)) => {
                "sslrootcert must name the CA of the server's certificate, and sslmode=verify-full needs a host name \
                 that is in that certificate"
            }
            _ => TLS_ADVICE,
        };
        let text = format!(
            "the URL requires TLS, but the handshake failed ({}): {advice}",
            trace::causes(&error)
        );

        return SqlError::unreachable(text);
    }

    let mut error = sql_error(error);
    if error.cause == Cause::Login && url.has_escaped_password {
        error.text += "; if the password contains a percent sign, write it as %25 in the URL";
    }

    error
}

fn is_failed_handshake(error: &sqlx::Error) -> bool {
    // If the server hangs up during the handshake, rustls returns an EOF without a message. The driver's own has one.
    let is_bare_eof = |error: &io::Error| error.kind() == io::ErrorKind::UnexpectedEof && error.get_ref().is_none();

    tls_error(error).is_some() || matches!(error, sqlx::Error::Io(error) if is_bare_eof(error))
}

fn tls_error(error: &sqlx::Error) -> Option<&rustls::Error> {
    let sqlx::Error::Io(error) = error else { return None };
    error.get_ref()?.downcast_ref()
}
