//! Opens connections for both drivers. The URL is turned into a list of attempts: one per host, or two if `sslmode`
//! allows both TLS and plain text. `Connector::connect` tries them in turn, each through a `Driver`, which calls
//! `set_up` on its new connection. The pools later call `check_again` before they reuse a connection.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use deadpool::managed::{RecycleError, RecycleResult};
use network::tls::{Certificates, Verify};
use secrecy::{ExposeSecret, SecretString};
use support::reloadable::{Reloadable, Verdict};

use crate::DatabaseError;
use crate::attempt_failure::AttemptFailure;
use crate::checked_connection::CheckedConnection;
use crate::host::{Host, HostName};
use crate::row_security::{self, POLICY_VERSION, PolicyVersion};
use crate::session::{self, Purpose, Target};
use crate::text_query::{TextQuery, TextRow};
use crate::url::{Binding, DatabaseUrl, SslMode};

/// Expression that is `on` on a standby, and if transactions are read-only by default. libpq examines this setting for
/// `target_session_attrs`.
const READ_ONLY: &str = "current_setting('transaction_read_only')";

/// Expression that is `on` only on a standby. Sessions of `Purpose::Replica` use it, because they make themselves
/// read-only, so that `READ_ONLY` would be `on` on any server.
const IN_RECOVERY: &str = "case when pg_is_in_recovery() then 'on' else 'off' end";

/// Opens connections: holds their parameters, and the attempts for every host.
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
    greeting: String,
    /// Query that returns `on` if the server rejects writes, otherwise `off`, and the version of the policies.
    state_query: String,
    /// Attempts in the order in which they are made. They are replaced when the URL's file contains another login.
    attempts: Arc<Reloadable<Attempts>>,
    url: DatabaseUrl,
    address: String,
}

type Attempts = Vec<Attempt>;

/// Index of the last successful attempt, per list of hosts and target. New connections begin with it, so that they do
/// not wait for a server that has been down for an hour.
static LAST: LazyLock<Mutex<HashMap<(String, Target), usize>>> = LazyLock::new(Mutex::default);

/// One way to connect to one server.
#[derive(Debug, Clone)]
pub(crate) struct Attempt {
    pub(crate) user: String,
    pub(crate) name: HostName,
    pub(crate) port: u16,
    pub(crate) password: Option<SecretString>,
    /// Verification of the server's certificate. `None` means a connection without TLS.
    pub(crate) tls: Option<Verify>,
    /// True if the attempt is only made after the previous one was refused: it is a second way to the same server, and
    /// pointless if that did not respond.
    pub(crate) only_if_refused: bool,
    address: String,
}

/// Driver that opens a connection in the given way.
pub(crate) trait Driver: Sync {
    type Connection;

    fn open(&self, attempt: &Attempt) -> impl Future<Output = Result<Self::Connection, AttemptFailure>> + Send;
}

impl Connector {
    pub(crate) fn new(url: &DatabaseUrl, purpose: Purpose, statement_timeout: Duration) -> Result<Self, DatabaseError> {
        let target = match (purpose.target(), url.target) {
            (Target::Primary, None | Some(Target::Any | Target::Primary)) => Target::Primary,
            (Target::Primary, Some(Target::Standby)) => {
                let reason = "target_session_attrs requires a read-only server";
                return Err(DatabaseError::BadUrl(reason.to_owned()));
            }
            (of_purpose, of_url) => of_url.unwrap_or(of_purpose),
        };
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
            greeting: greeting(
                &session::settings(&url.settings, purpose, statement_timeout),
                &state_query,
            ),
            state_query,
            attempts: Arc::new(Reloadable::new(attempts(url))),
            url: url.clone(),
            address: url.address(),
        })
    }

    /// Returns a connector to the primary server of another application. It leaves the session's settings unchanged,
    /// and does not examine row security.
    pub(crate) fn external(url: &DatabaseUrl) -> Result<Self, DatabaseError> {
        let state_query = format!("select {READ_ONLY}");
        let own = Self::new(url, Purpose::Shop, Duration::ZERO)?;

        Ok(Self {
            is_external: true,
            greeting: state_query.clone(),
            state_query,
            ..own
        })
    }

    /// Returns the attempts in their order.
    pub(crate) fn attempts(&self) -> Arc<Attempts> {
        self.attempts.current()
    }

    /// Opens a connection. If all attempts fail and the URL's file contains another login now, that is tried as well.
    pub(crate) async fn connect<D: Driver>(&self, driver: &D) -> Result<D::Connection, DatabaseError> {
        let connect = |attempts| self.try_all(driver, attempts);
        self.attempts
            .call(connect, Verdict::of_result, |tried| self.read_again(tried))
            .await
    }

    /// Returns the attempts for the current content of the URL's file and the password file. Returns `None` if they
    /// equal `tried`, or if the TLS settings or the database have changed, because those are read only at the start.
    fn read_again(&self, tried: &Attempts) -> Option<Attempts> {
        let url = self
            .url
            .read_again()
            .filter(|url| url.ssl == self.url.ssl && url.database == self.url.database)?;
        let read = attempts(&url);
        let is_same = read.iter().map(Attempt::key).eq(tried.iter().map(Attempt::key));
        (!is_same).then_some(read)
    }

    /// Prepares a new session. Fails if its server is not of the required kind, or if tables hide rows from it.
    pub(crate) async fn set_up<C: TextQuery>(&self, mut connection: C) -> Result<CheckedConnection<C>, AttemptFailure> {
        let (read_only, policies) = read_state(connection.texts(&self.greeting).await?);
        if !self.target.is(read_only) {
            return Err(AttemptFailure::wrong_target(self.target));
        }
        let relies_on_policies = policies.is_any() && row_security::admit(&mut connection).await?;
        Ok(CheckedConnection::now(connection, policies, relies_on_policies))
    }

    /// Checks a connection that was used before.
    pub(crate) async fn check_again<C: TextQuery>(
        &self,
        connection: &mut CheckedConnection<C>,
    ) -> RecycleResult<DatabaseError> {
        let rows = connection
            .texts(&self.state_query)
            .await
            .map_err(|failed| RecycleError::message(failed.reason))?;
        let (read_only, policies) = read_state(rows);
        if !self.target.is(read_only) {
            return Err(RecycleError::message(
                "the server has switched between read-write and read-only",
            ));
        }
        if &policies != connection.policies() {
            return Err(RecycleError::message("row security was changed"));
        }
        connection.mark_checked()
    }

    /// Returns the first successful connection, beginning with the server that accepted the last one.
    async fn try_all<D: Driver>(&self, driver: &D, attempts: Arc<Attempts>) -> Result<D::Connection, DatabaseError> {
        let mut reasons: Vec<String> = Vec::new();
        let (mut refused, mut is_lasting) = (false, true);
        let server = (self.address.clone(), self.target);
        let last = || LAST.lock().unwrap_or_else(PoisonError::into_inner);
        let first = last()
            .get(&server)
            .copied()
            .filter(|first| *first < attempts.len())
            .unwrap_or(0);
        for index in (first..attempts.len()).chain(0..first) {
            let attempt = &attempts[index];
            if attempt.only_if_refused && !refused {
                continue;
            }
            match driver.open(attempt).await {
                Ok(connection) => {
                    // A fallback attempt is skipped unless the one before it was refused, so the next connection must
                    // begin with that earlier attempt.
                    last().insert(server, index - usize::from(attempt.only_if_refused));
                    return Ok(connection);
                }
                Err(AttemptFailure {
                    hidden_rows: Some(hidden),
                    ..
                }) => return Err(DatabaseError::HiddenRows(hidden)),
                Err(failure) => {
                    refused = failure.refused;
                    is_lasting &= failure.is_lasting;
                    reasons.push(match attempts.len() {
                        1 => failure.reason,
                        _ => format!("{}: {}", attempt.address, failure.reason),
                    });
                }
            }
        }
        reasons.dedup();
        let (address, reason) = (self.address.clone(), reasons.join("; "));
        Err(match is_lasting {
            true => DatabaseError::Refused { address, reason },
            false => DatabaseError::Unreachable { address, reason },
        })
    }
}

/// Reads the last row of an answer: whether the server rejects writes, and the version of the policies.
fn read_state(mut answer: Vec<TextRow>) -> (bool, PolicyVersion) {
    let mut row = answer.pop().unwrap_or_default().into_iter().flatten();
    (
        row.next().is_some_and(|read_only| read_only == "on"),
        PolicyVersion(row.next().unwrap_or_default()),
    )
}

fn greeting(settings: &[(String, String)], state: &str) -> String {
    // If a setting occurs twice, the last value wins. The transaction names its isolation level, because the database's
    // default may be `serializable`, which a standby rejects.
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let set = |(name, value): &(String, String)| format!("set_config({}, {}, false)", quoted(name), quoted(value));
    let settings = settings.iter().map(set).collect::<Vec<_>>().join(", ");
    format!("begin isolation level read committed; select {settings}; commit; {state}")
}

impl Attempt {
    /// Returns the properties that distinguish an attempt from others.
    fn key(&self) -> (&str, &str, Option<&str>) {
        (
            &self.user,
            &self.address,
            self.password.as_ref().map(ExposeSecret::expose_secret),
        )
    }
}

fn attempts(url: &DatabaseUrl) -> Attempts {
    url.hosts
        .iter()
        .flat_map(|host| attempts_at(host, &url.user, url.ssl.mode))
        .collect()
}

/// Returns the attempts for a host in libpq's order: `prefer` tries TLS first, `allow` last.
fn attempts_at(host: &Host, user: &str, mode: SslMode) -> Vec<Attempt> {
    let attempt = |tls: Option<Verify>, only_if_refused: bool| Attempt {
        user: user.to_owned(),
        name: host.name.clone(),
        port: host.port,
        password: host.password.clone(),
        tls,
        only_if_refused,
        address: host.address(),
    };
    // Unix-domain sockets have no TLS; libpq ignores `sslmode` for them.
    if matches!(host.name, HostName::Unix(_)) {
        return vec![attempt(None, false)];
    }
    match mode {
        SslMode::Disable => vec![attempt(None, false)],
        SslMode::Allow => vec![attempt(None, false), attempt(Some(Verify::Nothing), true)],
        SslMode::Prefer => vec![attempt(Some(Verify::Nothing), false), attempt(None, true)],
        SslMode::Require => vec![attempt(Some(Verify::Nothing), false)],
        SslMode::VerifyCa => vec![attempt(Some(Verify::Authority), false)],
        SslMode::VerifyFull => vec![attempt(Some(Verify::AuthorityAndName), false)],
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    fn connector(url: &str) -> Connector {
        let url = DatabaseUrl::parse(&url.into()).unwrap();
        Connector::new(&url, Purpose::Shop, Duration::from_secs(30)).unwrap()
    }

    /// Driver that never connects, and records the address of each attempt and whether it used TLS.
    struct Never {
        refused: bool,
        /// Server that refuses all later attempts as well.
        refuses_for_good: &'static str,
        seen: Mutex<Vec<(String, bool)>>,
    }

    impl Driver for Never {
        type Connection = ();

        async fn open(&self, attempt: &Attempt) -> Result<(), AttemptFailure> {
            self.seen
                .lock()
                .unwrap()
                .push((attempt.address.clone(), attempt.tls.is_some()));
            let is_lasting = attempt.address == self.refuses_for_good;
            Err(AttemptFailure::new(self.refused, "no".to_owned()).lasting(is_lasting))
        }
    }

    fn tried(url: &str, refused: bool) -> (Vec<(String, bool)>, String) {
        let never = Never {
            refused,
            refuses_for_good: "",
            seen: Mutex::default(),
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let error = runtime.block_on(connector(url).connect(&never)).unwrap_err();
        (never.seen.into_inner().unwrap(), error.to_string())
    }

    #[test]
    fn hosts_are_tried_in_their_order_and_all_are_named_in_the_end() {
        let (seen, error) = tried("postgres://u:p@a:1,b:2/d?sslmode=disable", false);
        assert_eq!(seen, [("a:1".to_owned(), false), ("b:2".to_owned(), false)]);
        assert_eq!(error, "cannot use the database at a:1, b:2: a:1: no; b:2: no");
    }

    #[test]
    fn a_refusal_lasts_only_if_no_other_server_may_accept() {
        let error = |url: &str| {
            let never = Never {
                refused: false,
                refuses_for_good: "a:1",
                seen: Mutex::default(),
            };
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            runtime.block_on(connector(url).connect(&never)).unwrap_err()
        };
        assert!(matches!(
            error("postgres://u:p@a:1/d?sslmode=disable"),
            DatabaseError::Refused { .. }
        ));
        assert!(matches!(
            error("postgres://u:p@a:1,b:2/d?sslmode=disable"),
            DatabaseError::Unreachable { .. }
        ));
    }

    /// Driver that connects to a single server, without TLS.
    struct Only(&'static str, Mutex<Vec<(String, bool)>>);

    impl Driver for Only {
        type Connection = ();

        async fn open(&self, attempt: &Attempt) -> Result<(), AttemptFailure> {
            self.1
                .lock()
                .unwrap()
                .push((attempt.address.clone(), attempt.tls.is_some()));
            let refused = AttemptFailure::new(true, "no".to_owned());
            if attempt.address == self.0 && attempt.tls.is_none() {
                Ok(())
            } else {
                Err(refused)
            }
        }
    }

    #[test]
    fn the_server_that_took_somebody_last_is_tried_first() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let tried = |server: &'static str| {
            let only = Only(server, Mutex::default());
            runtime
                .block_on(connector("postgres://u:p@old:1,new:2/d").connect(&only))
                .unwrap();
            only.1.into_inner().unwrap()
        };
        let ways = |server: &str| [true, false].map(|tls| (server.to_owned(), tls));
        assert_eq!(tried("new:2"), [ways("old:1"), ways("new:2")].concat());
        assert_eq!(tried("new:2"), ways("new:2"));
        assert_eq!(tried("old:1"), [ways("new:2"), ways("old:1")].concat());
    }

    #[test]
    fn a_second_way_is_tried_only_where_the_first_was_refused() {
        let ways = |mode: &str, refused: bool| {
            let (seen, _) = tried(&format!("postgres://u:p@a/d?sslmode={mode}"), refused);
            seen.into_iter().map(|(_, tls)| tls).collect::<Vec<_>>()
        };
        assert_eq!(ways("prefer", true), [true, false]);
        assert_eq!(ways("prefer", false), [true]);
        assert_eq!(ways("allow", true), [false, true]);
        assert_eq!(ways("allow", false), [false]);
        assert_eq!(ways("require", true), [true]);
    }

    #[test]
    fn settings_are_told_to_the_session_in_their_order() {
        let settings =
            [("search_path", "it's, public"), ("work_mem", "1MB")].map(|(a, b)| (a.to_owned(), b.to_owned()));
        let expected = "begin isolation level read committed; \
             select set_config('search_path', 'it''s, public', false), set_config('work_mem', '1MB', false); commit; select x";
        assert_eq!(greeting(&settings, "select x"), expected);
    }

    #[test]
    fn a_url_for_a_standby_cannot_serve_those_who_write() {
        let url = DatabaseUrl::parse(&"postgres://u:p@a/d?target_session_attrs=standby".into()).unwrap();
        assert!(Connector::new(&url, Purpose::Settle, Duration::from_secs(30)).is_err());
        assert!(Connector::new(&url, Purpose::Replica, Duration::from_secs(30)).is_ok());
    }
}
