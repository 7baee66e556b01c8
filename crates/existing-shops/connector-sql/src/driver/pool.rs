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

/// Manager that opens connections.
struct DriverManager(Box<dyn Driver>);

/// First request of a call, which shows whether a pooled connection still works.
#[derive(Clone, Copy)]
enum Opening {
    Ping,
    Begin,
}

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
        self.run(Opening::Ping, work).await
    }

    /// As [`Self::call`], but begins a transaction first, which saves the ping. `work` must end that transaction.
    pub(crate) async fn call_in_transaction<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        self.run(Opening::Begin, work).await
    }

    async fn run<T>(
        &self,
        opening: Opening,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        let mut borrowed = self.borrow(opening).await?;
        let result = tokio::time::timeout(CALL_MAX, work(borrowed.connection()))
            .await
            .unwrap_or_else(|_| Err(SqlError::uncertain(no_response(CALL_MAX))));
        if result.is_ok() {
            borrowed.return_to_pool();
            self.close_idle_later();
        }

        result
    }

    /// Returns a connection that has responded to the opening. Pooled connections that fail are replaced.
    async fn borrow(&self, opening: Opening) -> Result<Borrowed, SqlError> {
        loop {
            let connection = self.pool.get().await.map_err(|error| match error {
                PoolError::Backend(error) => error,
                error => SqlError::unreachable(error.to_string()),
            })?;
            let is_new = Object::metrics(&connection).recycle_count == 0;
            let limit = if is_new { CALL_MAX } else { PING_MAX };

            let mut borrowed = Borrowed(Some(connection));
            let response = match opening {
                Opening::Ping if is_new => return Ok(borrowed),
                Opening::Ping => tokio::time::timeout(limit, borrowed.connection().ping()).await,
                Opening::Begin => tokio::time::timeout(limit, borrowed.connection().begin()).await,
            };

            match response.unwrap_or_else(|_| Err(SqlError::unreachable(no_response(limit)))) {
                Ok(()) => return Ok(borrowed),
                Err(error) if is_new => return Err(error),
                Err(_) => {}
            }
        }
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

fn no_response(limit: Duration) -> String {
    format!("the shop's database did not respond within {} s", limit.as_secs())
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

    /// Accepts every connection, because [`Pool::borrow`] tests it.
    async fn recycle(&self, _: &mut Connection, _: &Metrics) -> RecycleResult<SqlError> {
        Ok(())
    }
}
