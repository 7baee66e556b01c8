//! Connection pool, with time limits for each call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool::Runtime;
use deadpool::managed::{self, Manager, Metrics, Object, PoolError, RecycleResult};

use super::connection::{Connection, Driver};
use super::error::SqlError;

/// Pool of connections. It connects when it is first used. Clones share the connections.
#[derive(Clone)]
pub(crate) struct Pool {
    pool: managed::Pool<DriverManager>,
    /// True while a task waits to close idle connections.
    has_idle_reaper: Arc<AtomicBool>,
}

/// Manager that opens connections, and checks them before they are used again.
struct DriverManager(Box<dyn Driver>);

/// Maximum number of connections per process. More would not be faster, because customers change the same stock.
const CONNECTIONS_MAX: usize = 4;

/// Time limit for testing or closing a connection.
const PING_MAX: Duration = Duration::from_secs(5);

/// Time limit of the wait for a connection, and again of the work with it. A server's own limit may apply only
/// to queries.
const CALL_MAX: Duration = Duration::from_mins(1);

/// Time after which an unused connection is closed. It is below the idle limit that drivers set, after which the
/// server would close the connection and log a warning.
const IDLE_MAX: Duration = Duration::from_secs(15);

impl Pool {
    /// Returns an empty pool.
    pub(crate) fn new(driver: Box<dyn Driver>) -> Self {
        let pool = managed::Pool::builder(DriverManager(driver))
            .max_size(CONNECTIONS_MAX)
            .runtime(Runtime::Tokio1)
            .wait_timeout(Some(CALL_MAX))
            .recycle_timeout(Some(PING_MAX))
            .build();

        Self {
            pool: pool.expect("a pool with a runtime is valid"),
            has_idle_reaper: Arc::default(),
        }
    }

    pub(crate) fn driver(&self) -> &dyn Driver {
        &*self.pool.manager().0
    }

    /// Runs `work` with a connection of the pool. The connection returns to the pool only if `work` succeeds. Otherwise
    /// it is closed, which rolls back any open transaction.
    pub(crate) async fn call<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        let connection = self.pool.get().await.map_err(|error| match error {
            PoolError::Backend(error) => error,
            error => SqlError::unreachable(error.to_string()),
        })?;

        let mut borrowed = Borrowed(Some(connection));
        let result = tokio::time::timeout(CALL_MAX, work(borrowed.connection()))
            .await
            .unwrap_or_else(|_| {
                let text = format!("the shop's database did not respond within {} s", CALL_MAX.as_secs());
                Err(SqlError::uncertain(text))
            });
        if result.is_ok() {
            borrowed.return_to_pool();
            self.close_idle_later();
        }

        result
    }

    /// Starts a task that closes idle connections until the pool is empty, unless that task is running already.
    fn close_idle_later(&self) {
        if self.has_idle_reaper.swap(true, Ordering::Relaxed) {
            return;
        }

        let Self { pool, has_idle_reaper } = self.clone();
        tokio::spawn(async move {
            while pool.status().size > 0 {
                tokio::time::sleep(IDLE_MAX / 2).await;
                for connection in pool.retain(|_, metrics| metrics.last_used() < IDLE_MAX).removed {
                    let _ = tokio::time::timeout(PING_MAX, connection.close()).await;
                }
            }

            has_idle_reaper.store(false, Ordering::Relaxed);
        });
    }
}

/// Connection that is closed when dropped, because it may be in the middle of a transaction.
struct Borrowed(Option<Object<DriverManager>>);

impl Borrowed {
    fn connection(&mut self) -> &mut Connection {
        self.0.as_mut().expect("the connection is present until it is returned")
    }

    fn return_to_pool(mut self) {
        // Dropping an `Object` returns it to its pool.
        self.0 = None;
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        if let Some(pooled) = self.0.take() {
            let detached = Object::take(pooled);
            drop(detached);
        }
    }
}

impl Manager for DriverManager {
    type Type = Connection;
    type Error = SqlError;

    async fn create(&self) -> Result<Connection, SqlError> {
        self.0.connect().await
    }

    async fn recycle(&self, connection: &mut Connection, _: &Metrics) -> RecycleResult<SqlError> {
        Ok(connection.ping().await?)
    }
}
