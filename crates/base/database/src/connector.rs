//! Opens connections for both drivers, with failover between the hosts of the URL.
//!
//! 1. The URL is turned into a list of [`Attempt`]s.
//! 2. [`Connector::connect`] passes them to a [`Driver`] one by one, until one succeeds.
//! 3. The driver calls [`Connector::set_up`] to configure and validate its new connection.
//! 4. The pools call [`Connector::recheck`] before they reuse a connection.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use deadpool::managed::{RecycleError, RecycleResult};
use network::tls::Certificates;
use parking_lot::Mutex;
use support::reloadable::{Reloadable, Verdict};

use crate::DatabaseError;
use crate::attempt::Attempt;
use crate::attempt_failure::AttemptFailure;
use crate::checked_connection::CheckedConnection;
use crate::row_security::{self, POLICY_VERSION, PolicyVersion};
use crate::session::{self, Purpose, Target};
use crate::shared_sessions::require_own_session;
use crate::text_query::{TextQuery, TextRow};
use crate::url::{Binding, DatabaseUrl};

/// Expression that is `on` on a standby, and if transactions are read-only by default. libpq examines this setting for
/// `target_session_attrs`.
const READ_ONLY: &str = "current_setting('transaction_read_only')";

/// Expression that is `on` only on a standby. Sessions of `Purpose::Replica` use it, because they make themselves
/// read-only, so that `READ_ONLY` would be `on` on any server.
const IN_RECOVERY: &str = "case when pg_is_in_recovery() then 'on' else 'off' end";

/// The host that most recently accepted a connection, as the index of its first attempt. New connections start there,
/// so that they do not wait for a server that is down. The map is global so that all pools learn of a failover at the
/// same time.
static LAST_SUCCESSFUL_HOST: LazyLock<Mutex<HashMap<Destination, usize>>> = LazyLock::new(Mutex::default);

/// The hosts of a URL, and the kind of server that is needed among them.
#[derive(PartialEq, Eq, Hash)]
struct Destination {
    address: String,
    target: Target,
}

/// Opens connections to the servers of one database URL.
#[derive(Clone)]
pub(crate) struct Connector {
    pub(crate) database: String,
    pub(crate) application_name: String,
    pub(crate) connect_timeout: Duration,
    pub(crate) certificates: Certificates,
    pub(crate) binding: Binding,
    pub(crate) target: Target,
    /// True for the database of another application.
    pub(crate) is_external: bool,
    /// First statements on a connection: they set the session's settings and end with `state_query`. The settings are
    /// not sent as start-up parameters, because PgBouncer would reject or drop them.
    setup_sql: String,
    /// Query for the [`ServerState`].
    state_query: String,
    /// Attempts in URL order. They are replaced when the credentials change on disk.
    attempts: Arc<Reloadable<Vec<Attempt>>>,
    url: DatabaseUrl,
    /// All hosts and ports, for messages.
    address: String,
}

/// Database driver that can make a connection attempt.
pub(crate) trait Driver: Sync {
    type Connection;

    fn open(&self, attempt: &Attempt) -> impl Future<Output = Result<Self::Connection, AttemptFailure>> + Send;
}

impl Connector {
    pub(crate) fn new(url: &DatabaseUrl, purpose: Purpose, statement_timeout: Duration) -> Result<Self, DatabaseError> {
        session::check_url_settings(&url.settings, false).map_err(DatabaseError::BadUrl)?;
        Self::build(url, purpose, statement_timeout)
    }

    fn build(url: &DatabaseUrl, purpose: Purpose, statement_timeout: Duration) -> Result<Self, DatabaseError> {
        let target = required_target(url, purpose)?;
        let settings = session::settings(&url.settings, purpose, statement_timeout);

        let read_only = if purpose == Purpose::Replica {
            IN_RECOVERY
        } else {
            READ_ONLY
        };
        let state_query = format!("select {read_only}, {POLICY_VERSION}");

        Ok(Self {
            database: url.database.clone(),
            application_name: url.application_name.clone(),
            connect_timeout: url.connect_timeout,
            certificates: Certificates::read(url.ssl.root.as_deref(), url.ssl.identity.as_ref())?,
            binding: url.binding,
            target,
            is_external: false,
            setup_sql: setup_sql(&settings, &state_query),
            state_query,
            attempts: Arc::new(Reloadable::new(Attempt::list(url))),
            url: url.clone(),
            address: url.address(),
        })
    }

    /// Returns a connector to the primary server of another application. It leaves the session's settings unchanged,
    /// and does not examine row security.
    pub(crate) fn external(url: &DatabaseUrl) -> Result<Self, DatabaseError> {
        session::check_url_settings(&url.settings, true).map_err(DatabaseError::BadUrl)?;

        let state_query = format!("select {READ_ONLY}");
        let defaults = Self::build(url, Purpose::Shop, Duration::ZERO)?;

        Ok(Self {
            is_external: true,
            setup_sql: state_query.clone(),
            state_query,
            ..defaults
        })
    }

    /// Returns a variant of an [external](Self::external) connector that also accepts a read-only user.
    pub(crate) fn for_reads(&self, target: Target) -> Self {
        let state_query = format!("select {IN_RECOVERY}");

        Self {
            target,
            setup_sql: state_query.clone(),
            state_query,
            ..self.clone()
        }
    }

    /// Returns the attempts in URL order.
    pub(crate) fn attempts(&self) -> Arc<Vec<Attempt>> {
        self.attempts.current()
    }

    /// Opens a connection. If all attempts fail and the credentials have changed on disk, retries with the new ones.
    pub(crate) async fn connect<D: Driver>(&self, driver: &D) -> Result<D::Connection, DatabaseError> {
        self.attempts
            .call(
                |attempts| self.try_all(driver, attempts),
                Verdict::of_result,
                |failed| self.reload_attempts(failed),
            )
            .await
    }

    /// Opens and configures a session. Fails if a pooler shares it, if its server is not of the required kind, or if
    /// tables hide rows from it.
    pub(crate) async fn set_up<C: TextQuery, F: Future<Output = Result<C, AttemptFailure>>>(
        &self,
        attempt: &Attempt,
        log_in: impl Fn() -> F,
    ) -> Result<CheckedConnection<C>, AttemptFailure> {
        let mut connection = log_in().await?;
        if !self.is_external {
            let login = format!("{}@{}/{}", attempt.user, attempt.address, self.database);
            require_own_session(login, &mut connection, log_in()).await?;
        }

        let rows = connection.query_text(&self.setup_sql).await?;
        let state = ServerState::from_last_row(rows);
        if !self.target.accepts(state.is_read_only) {
            return Err(AttemptFailure::wrong_target(self.target));
        }

        let relies_on_policies =
            state.policies.has_row_security() && row_security::configure_session(&mut connection).await?;
        Ok(CheckedConnection::new(connection, state.policies, relies_on_policies))
    }

    /// Checks that a pooled connection still works, and that the state of its server has not changed.
    pub(crate) async fn recheck<C: TextQuery>(
        &self,
        connection: &mut CheckedConnection<C>,
    ) -> RecycleResult<DatabaseError> {
        let rows = connection
            .query_text(&self.state_query)
            .await
            .map_err(|failure| RecycleError::message(failure.reason))?;
        let state = ServerState::from_last_row(rows);

        if !self.target.accepts(state.is_read_only) {
            return Err(RecycleError::message(
                "the server has switched between read-write and read-only",
            ));
        }
        if &state.policies != connection.policies() {
            return Err(RecycleError::message("row security was changed"));
        }

        connection.mark_checked()
    }

    /// Returns the first connection that succeeds. Starts at the last successful host, and wraps around.
    async fn try_all<D: Driver>(
        &self,
        driver: &D,
        attempts: Arc<Vec<Attempt>>,
    ) -> Result<D::Connection, DatabaseError> {
        let start = self.start_index(attempts.len());
        let has_several_hosts = attempts.iter().filter(|attempt| !attempt.is_fallback).count() > 1;
        let mut failures: Vec<AttemptFailure> = Vec::new();

        for index in (start..attempts.len()).chain(0..start) {
            let attempt = &attempts[index];
            let may_fall_back = failures.last().is_some_and(|previous| previous.allows_fallback);
            if attempt.is_fallback && !may_fall_back {
                continue;
            }

            let mut failure = match driver.open(attempt).await {
                Ok(connection) => {
                    self.remember_host(attempt, index);
                    return Ok(connection);
                }
                Err(failure) => failure,
            };

            // Row security belongs to the database, so another host would not help.
            if let Some(hidden) = failure.hidden_rows {
                return Err(DatabaseError::HiddenRows(hidden));
            }

            if failure.shares_sessions {
                let address = attempt.address.clone();
                return Err(DatabaseError::SharedSessions { address });
            }

            if has_several_hosts {
                failure.reason = format!("{}: {}", attempt.address, failure.reason);
            }

            if attempt.is_fallback
                && let Some(first_choice) = failures.last_mut()
            {
                first_choice.share_cause(&mut failure);
            }
            failures.push(failure);
        }

        Err(self.combine_failures(&failures))
    }

    /// Returns the index of the attempt to make first.
    fn start_index(&self, attempt_count: usize) -> usize {
        match LAST_SUCCESSFUL_HOST.lock().get(&self.destination()) {
            // The list may have become shorter since the index was stored.
            Some(&index) if index < attempt_count => index,
            _ => 0,
        }
    }

    /// Makes later connections start at the host of `attempt`, which is at `index` in the list.
    fn remember_host(&self, attempt: &Attempt, index: usize) {
        // A fallback directly follows the first attempt for its host.
        let first_of_host = if attempt.is_fallback { index - 1 } else { index };
        LAST_SUCCESSFUL_HOST.lock().insert(self.destination(), first_of_host);
    }

    fn destination(&self) -> Destination {
        Destination {
            address: self.address.clone(),
            target: self.target,
        }
    }

    /// Builds the error for a connection whose attempts have all failed. It is permanent only if every failure is.
    fn combine_failures(&self, failures: &[AttemptFailure]) -> DatabaseError {
        let mut reasons: Vec<&str> = failures.iter().map(|failure| failure.reason.as_str()).collect();
        reasons.dedup();

        let address = self.address.clone();
        let reason = reasons.join("; ");
        if failures.iter().all(|failure| failure.is_permanent) {
            DatabaseError::Rejected { address, reason }
        } else {
            DatabaseError::Unreachable { address, reason }
        }
    }

    /// Reads the URL's file and the password file again. Returns the new attempts if they differ from `failed`.
    fn reload_attempts(&self, failed: &[Attempt]) -> Option<Vec<Attempt>> {
        let url = self.url.reload()?;

        // Changing the TLS settings or the database requires a restart.
        if url.ssl != self.url.ssl || url.database != self.url.database {
            return None;
        }

        let attempts = Attempt::list(&url);
        let is_unchanged =
            attempts.len() == failed.len() && attempts.iter().zip(failed).all(|(new, old)| new.has_same_login(old));
        if is_unchanged { None } else { Some(attempts) }
    }
}

/// Properties of a server that can change while a connection is open.
struct ServerState {
    is_read_only: bool,
    policies: PolicyVersion,
}

impl ServerState {
    /// Parses the result of statements that end with `Connector::state_query`.
    fn from_last_row(mut rows: Vec<TextRow>) -> Self {
        let mut columns = rows.pop().unwrap_or_default().into_iter().flatten();
        let read_only = columns.next().unwrap_or_default();
        let policy_version = columns.next().unwrap_or_default();

        Self {
            is_read_only: read_only == "on",
            policies: PolicyVersion(policy_version),
        }
    }
}

/// Returns the kind of server to connect to. A purpose that writes needs the primary; otherwise the URL decides.
fn required_target(url: &DatabaseUrl, purpose: Purpose) -> Result<Target, DatabaseError> {
    match purpose.target() {
        Target::Primary if url.target == Some(Target::Standby) => {
            let reason = "target_session_attrs or targetServerType requires a read-only server; write primary";
            Err(DatabaseError::BadUrl(reason.to_owned()))
        }
        Target::Primary => Ok(Target::Primary),
        default => Ok(url.target.unwrap_or(default)),
    }
}

/// Returns SQL that applies `settings` and then runs `state_query`. If a setting occurs twice, the last value wins.
fn setup_sql(settings: &[(String, String)], state_query: &str) -> String {
    let set_configs = settings
        .iter()
        .map(|(name, value)| format!("set_config({}, {}, false)", quote_literal(name), quote_literal(value)))
        .collect::<Vec<_>>()
        .join(", ");

    // The isolation level is explicit, because the database's default may be `serializable`, which a standby rejects.
    format!("begin isolation level read committed; select {set_configs}; commit; {state_query}")
}

fn quote_literal(value: &str) -> String {
    format!("'{}'", value.replace('\'', "''"))
}

#[cfg(test)]
mod tests;
