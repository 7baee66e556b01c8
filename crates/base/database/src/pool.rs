//! Connection pools of both drivers, with the same limits.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::{Duration, Instant};

use deadpool::Runtime;
use deadpool::managed::{self, Manager, Object, PoolError, QueueMode};
use deadpool_postgres::ClientWrapper;
use parking_lot::Mutex;
use sqlx::{Connection as _, PgConnection};
use support::boxed;
use tokio::runtime::Handle;
use trace::causes;

use crate::DatabaseError;
use crate::checked_connection::CheckedConnection;
use crate::connector::Connector;
use crate::session::Purpose;
use crate::sqlx_pool::SqlxManager;
use crate::tokio_pool::TokioManager;
use crate::url::DatabaseUrl;

/// Settings of a connection pool.
#[derive(Debug, Clone)]
pub struct PoolSettings {
    /// Maximum number of connections.
    pub connections_max: usize,
    /// Maximum duration of a statement, including its waits for locks.
    pub statement_timeout: Duration,
    /// Purpose of the connections.
    pub purpose: Purpose,
}

/// State of a connection pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PoolState {
    /// Number of open connections.
    pub open: usize,
    /// Number of connections that are not in use.
    pub idle: usize,
    /// Maximum number of connections.
    pub max: usize,
    /// Number of tasks that wait for a connection.
    pub waiting: usize,
}

impl PoolState {
    /// Returns true if all connections are in use and a task waits for one.
    #[must_use]
    pub fn is_exhausted(self) -> bool {
        self.idle == 0 && self.open >= self.max && self.waiting > 0
    }
}

/// Pool of sqlx connections. It connects when it is first used. Clones share the connections. It replaces sqlx's own
/// pool, which cannot try several hosts.
#[derive(Clone)]
pub struct SqlxPool(BoundedPool<SqlxManager>);

/// Pooled sqlx connection, which returns to its pool when dropped. The option is `None` only during the drop.
pub struct SqlxConnection(Option<Object<SqlxManager>>);

/// Pool of tokio-postgres connections. It connects when it is first used. Clones share the connections.
#[derive(Clone)]
pub(crate) struct TokioPool(BoundedPool<TokioManager>);

/// Pool with limits for everything: the number of connections, the wait for one, the time to open it, and the time that
/// it stays open unused.
struct BoundedPool<M: Manager> {
    pool: managed::Pool<M>,
    address: String,
    last_idle_check: Arc<Mutex<Instant>>,
}

/// Default for the maximum duration of a statement, including its waits for locks.
pub const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// Time beyond the statement timeout after which an unresponsive connection is considered dead.
const RESPONSE_GRACE: Duration = Duration::from_secs(5);

/// Returns the time after which an unresponsive connection is considered dead, given its statement timeout.
#[must_use]
pub fn response_timeout(statement_timeout: Duration) -> Duration {
    statement_timeout + RESPONSE_GRACE
}

/// Panic message for an empty `SqlxConnection`, which cannot be observed before its drop.
const PRESENT_UNTIL_DROP: &str = "the connection is present until it is dropped";

impl SqlxPool {
    /// Creates a pool for the servers in the URL.
    pub fn new(url: &DatabaseUrl, settings: &PoolSettings) -> Result<Self, DatabaseError> {
        let connector = Connector::new(url, settings.purpose, settings.statement_timeout)?;
        let manager = SqlxManager::new(connector.clone())?;
        BoundedPool::new(manager, &connector, url, settings).map(Self)
    }

    /// Returns a connection as soon as one is free.
    #[boxed]
    pub async fn get(&self) -> Result<SqlxConnection, DatabaseError> {
        self.0.get().await.map(|connection| SqlxConnection(Some(connection)))
    }

    /// Returns the state of the pool.
    #[must_use]
    pub fn state(&self) -> PoolState {
        self.0.state()
    }
}

impl SqlxConnection {
    /// Returns true if the caller must return the connection to its pool after each use. Its session runs with
    /// `row_security = on`, so a changed policy could hide rows without an error, and only the pool checks for such
    /// changes.
    #[must_use]
    pub fn relies_on_policies(&self) -> bool {
        self.0.as_deref().is_some_and(CheckedConnection::relies_on_policies)
    }

    /// Removes the connection from its pool and closes it, because it may be dead or lead to a server that has become
    /// read-only.
    pub fn discard(mut self) {
        if let Some(connection) = self.0.take() {
            close_pooled(connection);
        }
    }
}

impl Drop for SqlxConnection {
    /// Sends a pending `ROLLBACK`. sqlx only queues it when a transaction is dropped, and the transaction would keep
    /// its locks until the next statement.
    fn drop(&mut self) {
        let Some(mut connection) = self.0.take() else { return };
        if !connection.should_flush() {
            return;
        }

        let Ok(runtime) = Handle::try_current() else {
            close_pooled(connection);
            return;
        };

        runtime.spawn(async move {
            let ping = tokio::time::timeout(RESPONSE_GRACE, connection.ping()).await;
            if !matches!(ping, Ok(Ok(()))) {
                close_pooled(connection);
            }
        });
    }
}

/// Closes a connection. Merely dropping it would return it to its pool.
fn close_pooled(connection: Object<SqlxManager>) {
    drop(Object::take(connection));
}

impl Deref for SqlxConnection {
    type Target = PgConnection;

    fn deref(&self) -> &PgConnection {
        self.0.as_deref().expect(PRESENT_UNTIL_DROP)
    }
}

impl DerefMut for SqlxConnection {
    fn deref_mut(&mut self) -> &mut PgConnection {
        self.0.as_deref_mut().expect(PRESENT_UNTIL_DROP)
    }
}

impl TokioPool {
    pub(crate) fn new(url: &DatabaseUrl, settings: &PoolSettings) -> Result<Self, DatabaseError> {
        let connector = Connector::new(url, settings.purpose, settings.statement_timeout)?;
        let manager = TokioManager::new(connector.clone())?;
        BoundedPool::new(manager, &connector, url, settings).map(Self)
    }

    #[boxed]
    pub(crate) async fn get(&self) -> Result<Object<TokioManager>, DatabaseError> {
        self.0.get().await
    }

    /// Returns a connection that is removed from the pool, for exclusive use.
    pub(crate) async fn take(&self) -> Result<ClientWrapper, DatabaseError> {
        self.get().await.map(|client| Object::take(client).into_inner())
    }

    /// Closes unused connections, and opens a new one as a test.
    #[boxed]
    pub(crate) async fn reconnect(&self) -> Result<(), DatabaseError> {
        self.0.pool.retain(|_, _| false);
        self.0.pool.manager().create().await.map(drop)
    }

    pub(crate) fn state(&self) -> PoolState {
        self.0.state()
    }

    /// Returns hosts and ports, for messages.
    pub(crate) fn address(&self) -> &str {
        &self.0.address
    }
}

/// Time after which an unused connection may be closed. `get` searches for such connections, at most once in this time.
const IDLE_MAX: Duration = Duration::from_secs(15);

impl<M: Manager<Error = DatabaseError>> BoundedPool<M> {
    fn new(
        manager: M,
        connector: &Connector,
        url: &DatabaseUrl,
        settings: &PoolSettings,
    ) -> Result<Self, DatabaseError> {
        // `connect_timeout` applies to each attempt. The factor is 2 because `Connector::connect` repeats all attempts
        // if the URL's file has a new login, and one more timeout is a margin.
        let create_timeout =
            connector.connect_timeout * u32::try_from(2 * connector.attempts().len() + 1).unwrap_or(u32::MAX);

        let pool = managed::Pool::builder(manager)
            .max_size(settings.connections_max)
            // The connection that was used last is taken first, because its data is still in the processor's caches,
            // and so that surplus connections stay idle until `close_idle` closes them.
            .queue_mode(QueueMode::Lifo)
            .runtime(Runtime::Tokio1)
            .wait_timeout(Some(connector.connect_timeout))
            .create_timeout(Some(create_timeout))
            .recycle_timeout(Some(connector.connect_timeout))
            .build()
            .map_err(|error| DatabaseError::BadUrl(error.to_string()))?;

        Ok(Self {
            pool,
            address: url.address(),
            last_idle_check: Arc::new(Mutex::new(Instant::now())),
        })
    }

    async fn get(&self) -> Result<Object<M>, DatabaseError> {
        self.close_idle();

        self.pool
            .get()
            .await
            .map_err(|error| to_database_error(&self.address, &error))
    }

    fn close_idle(&self) {
        let mut checked_at = self.last_idle_check.lock();
        if checked_at.elapsed() > IDLE_MAX {
            *checked_at = Instant::now();
            self.pool.retain(|_, metrics| metrics.last_used() < IDLE_MAX);
        }
    }

    fn state(&self) -> PoolState {
        let status = self.pool.status();
        PoolState {
            open: status.size,
            idle: status.available,
            max: status.max_size,
            waiting: status.waiting,
        }
    }
}

impl<M: Manager> Clone for BoundedPool<M> {
    fn clone(&self) -> Self {
        Self {
            pool: self.pool.clone(),
            address: self.address.clone(),
            last_idle_check: Arc::clone(&self.last_idle_check),
        }
    }
}

fn to_database_error(address: &str, error: &PoolError<DatabaseError>) -> DatabaseError {
    match error {
        PoolError::Backend(error) => error.clone(),
        PoolError::Timeout(managed::TimeoutType::Wait) => DatabaseError::Unreachable {
            address: address.to_owned(),
            reason: "all connections of this pool are in use".to_owned(),
        },
        other => DatabaseError::Unreachable {
            address: address.to_owned(),
            reason: causes(other),
        },
    }
}
