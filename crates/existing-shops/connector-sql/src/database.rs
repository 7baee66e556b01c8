//! State that loads, closes, searches and checks share.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use connector::ErrorKind;
use parking_lot::Mutex;
use shop_file::{Catalog, Settlement, ShopFile};
use time::OffsetDateTime;

use crate::driver::{Connection, Driver, Pool, SqlError};
use crate::orders::{Columns, Schema};

/// Time after which the types of the columns are read again, because a migration of the shop may change them.
const COLUMNS_AGE_MAX: Duration = Duration::from_secs(1);

/// A shop's database: the connections to it, and the file that describes its orders.
pub(crate) struct Database {
    pub(crate) file: ShopFile,
    pub(crate) pool: Pool,
    /// Whether the query `trades` reads a large table in full, once a listing has checked its plan.
    pub(crate) has_slow_trades: OnceLock<bool>,
    /// Types of the columns, and the time at which they were read.
    columns: Mutex<Option<(Columns, Instant)>>,
}

impl Database {
    pub(crate) fn new(file: ShopFile, driver: Box<dyn Driver>) -> Self {
        Self {
            file,
            pool: Pool::new(driver),
            has_slow_trades: OnceLock::new(),
            columns: Mutex::default(),
        }
    }

    /// Checks that the server is the primary and has the table of orders. Returns its time.
    pub(crate) async fn ready(&self) -> Result<OffsetDateTime, SqlError> {
        self.pool
            .call_in_transaction(async |connection| {
                self.require_primary(connection).await?;
                self.schema(connection).await?;
                let now = connection.clock().await?;

                connection.commit().await?;
                Ok(now)
            })
            .await
    }

    async fn require_primary(&self, connection: &mut Connection) -> Result<(), SqlError> {
        let Some(reason) = connection.server().await?.unsuitability(&self.file) else {
            return Ok(());
        };

        let address = self.pool.driver().address();
        Err(SqlError::unreachable(format!(
            "{address} {reason}: name the primary server"
        )))
    }

    /// Returns the file with the current types of its columns. A transaction must not have locked or changed rows yet.
    pub(crate) async fn schema(&self, connection: &mut Connection) -> Result<Schema<'_>, SqlError> {
        let cached = *self.columns.lock();
        let columns = match cached {
            Some((columns, read_at)) if read_at.elapsed() < COLUMNS_AGE_MAX => columns,
            _ => {
                // After a failover, SQL changes fail on the former primary, whereas a hook would still be called.
                if self.file.has_hook() {
                    self.require_primary(connection).await?;
                }

                let columns = Columns::read(connection, &self.file).await?;
                *self.columns.lock() = Some((columns, Instant::now()));
                columns
            }
        };

        Ok(Schema {
            file: &self.file,
            columns,
        })
    }

    /// Returns the types of the columns as they were last read, without a query unless they never were.
    pub(crate) async fn known_columns(&self) -> Result<Columns, SqlError> {
        let cached = *self.columns.lock();
        match cached {
            Some((columns, _)) => Ok(columns),
            None => self.read_at_primary(async |_, schema| Ok(schema.columns)).await,
        }
    }

    /// Returns the statements of the close. Fails if a hook closes the orders.
    pub(crate) fn close_statements(&self) -> Result<&Settlement, SqlError> {
        let statements = self.file.close.statements();
        statements.ok_or_else(|| SqlError::misconfigured(format!("{} has no SQL under [close]", self.file.name)))
    }

    /// Reads the current definitions of the file's tables.
    pub(crate) async fn catalog(&self, connection: &mut Connection) -> Result<Catalog, SqlError> {
        let mut catalog = Catalog::new();

        for name in self.file.tables() {
            match connection.table(name).await {
                Ok(table) => catalog.insert(name.clone(), table),
                Err(error) if error.kind == ErrorKind::Unreachable => return Err(error),
                // An unknown table only prevents batching. If it is unusable, its statement reports that.
                Err(_) => continue,
            };
        }

        Ok(catalog)
    }

    /// Runs `read` in a transaction, so that a database proxy sends it to the primary server. Other queries may go to a
    /// replica, which does not have the newest orders yet.
    pub(crate) async fn read_at_primary<T>(
        &self,
        read: impl AsyncFnOnce(&mut Connection, Schema<'_>) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        self.pool
            .call_in_transaction(async |connection| {
                let schema = self.schema(connection).await?;
                let result = read(connection, schema).await?;

                connection.commit().await?;
                Ok(result)
            })
            .await
    }
}
