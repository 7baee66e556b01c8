//! Connections to the shop's database.

mod error;
mod login;
mod session;
mod tls_bridge;
mod url;

use std::ops::AsyncFnOnce;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use deadpool::Runtime;
use deadpool::managed::{self, Manager, Metrics, Object, PoolError, RecycleResult};
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;
use text::{Reloadable, Verdict};

pub(crate) use self::error::{Blame, HeldRow};
pub use self::error::{ShopError, ShopFault};
pub(crate) use self::login::TLS_ADVICE;
use self::login::{Login, log_in};
pub(crate) use self::session::Server;
use self::session::Session;
pub use self::url::ShopUrl;
use crate::time_zone::TimeZone;

/// Function that reads the URL again after a refused login, because the password in its file may have changed.
pub type ReadUrl = Arc<dyn Fn() -> Option<ShopUrl> + Send + Sync>;

/// Pool of connections with the shop's time zone. It connects when it is first used. Clones share the connections.
#[derive(Clone)]
pub(crate) struct Connections {
    pool: managed::Pool<Connector>,
    /// True while a task waits to close idle connections.
    has_closer: Arc<AtomicBool>,
}

/// Manager that opens connections, and checks them before they are used again.
struct Connector {
    url: Reloadable<ShopUrl>,
    read_again: Option<ReadUrl>,
    session: Session,
    /// True if the newest connection leads to MariaDB, and false for MySQL.
    is_mariadb: AtomicBool,
    /// Warning about the first connection that continued without TLS after a failed handshake.
    tls_warning: OnceLock<String>,
}

/// Maximum number of connections per process. More would not be faster, because customers change the same stock.
const CONNECTIONS_MAX: usize = 4;

/// Time limit for opening a connection.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// Time limit of the wait for a connection, and again of the work with it. `session.rs` also limits single statements,
/// but MySQL applies that only to `select`.
const CALL_MAX: Duration = Duration::from_mins(1);

/// Time after which an unused connection is closed. It is below the `wait_timeout` in `session.rs`, after which the
/// server would close the connection and log a warning.
const IDLE_MAX: Duration = Duration::from_secs(15);

impl Connections {
    pub(crate) fn new(
        url: ShopUrl,
        read_again: Option<ReadUrl>,
        time_zone: Option<TimeZone>,
        lock_wait_s: u32,
    ) -> Self {
        let session = Session { time_zone, lock_wait_s };
        let connector = Connector {
            url: Reloadable::new(url),
            read_again,
            session,
            is_mariadb: AtomicBool::default(),
            tls_warning: OnceLock::new(),
        };
        let pool = managed::Pool::builder(connector)
            .max_size(CONNECTIONS_MAX)
            .runtime(Runtime::Tokio1)
            .wait_timeout(Some(CALL_MAX))
            .recycle_timeout(Some(CONNECT_MAX))
            .build();
        Self { pool: pool.expect("a pool with a runtime is valid"), has_closer: Arc::default() }
    }

    /// Returns true if the server is a MariaDB. Before the first connection, this returns false.
    pub(crate) fn is_mariadb(&self) -> bool {
        self.pool.manager().is_mariadb.load(Ordering::Relaxed)
    }

    /// Returns a warning if a connection is unencrypted although the server offers TLS.
    pub(crate) fn tls_warning(&self) -> Option<&str> {
        self.pool.manager().tls_warning.get().map(String::as_str)
    }

    /// Runs `work` with a connection of the pool. The connection returns to the pool only if `work` succeeds. Otherwise
    /// it is closed, which rolls back any open transaction.
    pub(crate) async fn call<T>(
        &self,
        work: impl AsyncFnOnce(&mut MySqlConnection) -> Result<T, ShopError>,
    ) -> Result<T, ShopError> {
        let connection = self.pool.get().await.map_err(|error| match error {
            PoolError::Backend(error) => error,
            error => ShopError::new(ShopFault::Unreachable, error.to_string()),
        })?;
        let mut borrowed = Borrowed(Some(connection));
        let result = tokio::time::timeout(CALL_MAX, work(borrowed.connection())).await;
        let result = result.unwrap_or_else(|_| {
            let text = format!("the shop's database did not respond within {} s", CALL_MAX.as_secs());
            let blame = Blame { is_uncertain: true, ..Blame::default() };
            Err(ShopError { blame, ..ShopError::new(ShopFault::Unreachable, text) })
        });
        if result.is_ok() {
            // Taking the connection out of `Borrowed` before it is dropped returns it to the pool.
            drop(borrowed.0.take());
            self.close_idle_later();
        }
        result
    }

    /// Starts a task that closes idle connections until the pool is empty, unless that task is running already.
    fn close_idle_later(&self) {
        if self.has_closer.swap(true, Ordering::Relaxed) {
            return;
        }
        let Self { pool, has_closer } = self.clone();
        tokio::spawn(async move {
            while pool.status().size > 0 {
                tokio::time::sleep(IDLE_MAX / 2).await;
                for connection in pool.retain(|_, metrics| metrics.last_used() < IDLE_MAX).removed {
                    let _ = tokio::time::timeout(CONNECT_MAX, connection.close()).await;
                }
            }
            has_closer.store(false, Ordering::Relaxed);
        });
    }
}

/// Connection that is closed when dropped, because it may be in the middle of a transaction.
struct Borrowed(Option<Object<Connector>>);

impl Borrowed {
    fn connection(&mut self) -> &mut MySqlConnection {
        self.0.as_mut().expect("a connection is held until it is dropped")
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        drop(self.0.take().map(Object::take));
    }
}

impl Connector {
    async fn open(&self, url: Arc<ShopUrl>) -> Result<MySqlConnection, ShopError> {
        let connecting = async {
            let Login { mut connection, tls_failure } = log_in(&url).await?;
            if let Some(cause) = tls_failure {
                let warning = format!("the TLS handshake failed ({cause}), so the connection is not encrypted");
                if self.tls_warning.set(warning.clone()).is_ok() {
                    tracing::warn!(database = url.address(), advice = TLS_ADVICE, "{warning}");
                }
            }

            let server = self.session.set_up(&mut connection).await?;
            self.is_mariadb.store(server.is_mariadb(), Ordering::Relaxed);
            Ok(connection)
        };
        let connected = tokio::time::timeout(CONNECT_MAX, connecting).await;
        let failed = |error: ShopError| error.within(&format!("cannot connect to {}", url.address()));
        match connected {
            Ok(connected) => connected.map_err(failed),
            Err(_) => {
                let text = format!("no answer within {} s", CONNECT_MAX.as_secs());
                Err(failed(ShopError::new(ShopFault::Unreachable, text)))
            }
        }
    }
}

impl Manager for Connector {
    type Type = MySqlConnection;
    type Error = ShopError;

    async fn create(&self) -> Result<MySqlConnection, ShopError> {
        let verdict = |connected: &Result<_, ShopError>| match connected {
            Ok(_) => Verdict::Accepted,
            Err(error) if error.is_refused_login() => Verdict::Refused,
            Err(_) => Verdict::Untested,
        };
        self.url.call(|url| self.open(url), verdict, |_| self.read_again.as_ref()?()).await
    }

    async fn recycle(&self, connection: &mut MySqlConnection, _: &Metrics) -> RecycleResult<ShopError> {
        connection.ping().await.map_err(|error| managed::RecycleError::Backend(error.into()))
    }
}
