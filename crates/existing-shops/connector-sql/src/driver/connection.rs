//! Connections to a shop's database.

use std::ops::{Deref, DerefMut};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use shop_file::{Query, Row, ShopFile, Table, TableName};
use support::finding::Finding;
use time::OffsetDateTime;

use super::dialect::Dialect;
use super::error::SqlError;
use super::types::{Account, Executed, FullRead, LockWait, NoWait, ResultColumn, Rollback, ServerInfo, TableStatus};

/// Time for which a reading of the server's clock is extrapolated.
const CLOCK_AGE_MAX: Duration = Duration::from_secs(5);

/// Longest round trip whose reading is extrapolated. The result lags behind the server by up to that time.
const CLOCK_ROUND_TRIP_MAX: Duration = Duration::from_millis(10);

/// Source of connections to one database.
#[async_trait]
pub trait Driver: Send + Sync + 'static {
    /// Returns host, port and database, for messages.
    fn address(&self) -> &str;

    /// Returns the full name of the file's table of orders, by which a deployment recognizes its shop.
    fn qualified_table(&self, file: &ShopFile) -> String;

    /// Returns a weakness of the connections so far, such as missing encryption.
    fn warning(&self) -> Option<&Finding>;

    /// Opens a session with the shop's time zone, and with limits on lock waits and idle time.
    async fn connect(&self) -> Result<Connection, SqlError>;
}

/// Open session. Dropping it rolls back its transaction. After an error, a transaction may allow only a rollback,
/// unless it is a snapshot.
#[async_trait]
pub trait Session: Send + Sync {
    /// Returns the dialect of the server.
    fn dialect(&self) -> &'static dyn Dialect;

    /// Returns the statements that can fail instead of waiting for a row.
    fn no_wait(&self) -> NoWait;

    /// Runs a query.
    async fn fetch(&mut self, query: &Query) -> Result<Vec<Row>, SqlError>;

    /// Runs statements in order, each at most once. Returns one result per statement, up to the first error.
    async fn execute(&mut self, queries: &[&Query], wait: LockWait) -> Vec<Result<Executed, SqlError>>;

    /// Returns the warnings of the last statement.
    async fn warnings(&mut self) -> Result<Vec<String>, SqlError>;

    /// Starts a transaction.
    async fn begin(&mut self) -> Result<(), SqlError>;

    /// Returns the server's time and the instant of its receipt, if the open transaction has read it at its start.
    fn transaction_clock(&self) -> Option<(OffsetDateTime, Instant)> {
        None
    }

    /// Starts a transaction whose queries see the database as it is now, plus its own changes. The session must not
    /// return to a pool afterwards.
    async fn begin_snapshot(&mut self) -> Result<(), SqlError>;

    /// Releases the table locks of a snapshot that has only read, so that it blocks no migration. The snapshot remains.
    async fn release_tables(&mut self) -> Result<(), SqlError>;

    /// Runs the constraints and triggers that are deferred to the commit, for a transaction that will be rolled back.
    async fn run_deferred(&mut self) -> Result<(), SqlError>;

    /// Commits. The error is [uncertain](SqlError::uncertain) unless the server has rolled back.
    async fn commit(&mut self) -> Result<(), SqlError>;

    /// Rolls back.
    async fn rollback(&mut self) -> Result<Rollback, SqlError>;

    /// Lets the next transaction wait briefly for an advisory lock that the closes of all processes share.
    async fn lock_closes(&mut self) -> Result<(), SqlError>;

    /// Releases that lock.
    async fn unlock_closes(&mut self) -> Result<(), SqlError>;

    /// Takes an advisory lock of this database within a transaction. Returns false if another session holds it.
    async fn try_lock(&mut self, name: &'static str) -> Result<bool, SqlError>;

    /// Returns true if a session holds this lock. A server that rejects the call leaves the transaction usable.
    async fn is_locked(&mut self, name: &'static str) -> Result<bool, SqlError>;

    /// Releases a lock of [`Self::try_lock`], at the latest when the transaction ends.
    async fn unlock(&mut self, name: &'static str) -> Result<(), SqlError>;

    /// Validates a statement without running it, and returns its result columns.
    async fn describe(&mut self, query: &Query) -> Result<Vec<ResultColumn>, SqlError>;

    /// As [`Self::describe`], but cheaper, and only for queries. A failure may roll the transaction back and begin
    /// another one, unless it is a snapshot.
    async fn describe_query(&mut self, query: &Query) -> Result<Vec<ResultColumn>, SqlError> {
        self.describe(query).await
    }

    /// Returns the tables that a statement would read in full, without running it or its triggers.
    async fn full_reads(&mut self, query: &Query) -> Result<Vec<FullRead>, SqlError>;

    /// Reads the definition of a table.
    async fn table(&mut self, name: &TableName) -> Result<Table, SqlError>;

    /// Lists the shop's tables, without views: those of the session's database, and those with these qualifiers.
    async fn list_tables(&mut self, qualifiers: &[String]) -> Result<Vec<TableStatus>, SqlError>;

    /// Returns the statement that lets the user read all tables of a database, unless the user already may.
    async fn missing_read_grant(&mut self, database: Option<&str>) -> Result<Option<String>, SqlError>;

    /// Returns the statements that let the user use a table with these privileges.
    async fn grants(&mut self, privileges: &[&str], table: &TableName) -> Result<Vec<String>, SqlError>;

    /// Reports visible reasons why a change of this table could not be rolled back.
    async fn transaction_problems(&mut self, name: &TableName) -> Result<Vec<Finding>, SqlError>;

    /// Reads the state of the server.
    async fn server(&mut self) -> Result<ServerInfo, SqlError>;

    /// Reads the session's user and database.
    async fn account(&mut self) -> Result<Account, SqlError>;

    /// Checks that the server responds.
    async fn ping(&mut self) -> Result<(), SqlError>;

    /// Logs out.
    async fn close(self: Box<Self>) -> Result<(), SqlError>;
}

/// Session of any driver.
pub struct Connection {
    session: Box<dyn Session>,
    /// Time of the server, and the instant at which it was received.
    clock: Option<(OffsetDateTime, Instant)>,
}

impl Connection {
    /// Wraps a driver's session.
    pub fn new(session: impl Session + 'static) -> Self {
        Self {
            session: Box::new(session),
            clock: None,
        }
    }

    /// Returns the server's time, from a recent reading if there is one.
    pub(crate) async fn clock(&mut self) -> Result<OffsetDateTime, SqlError> {
        match self.session.transaction_clock().or(self.clock) {
            Some((time, read_at)) if read_at.elapsed() < CLOCK_AGE_MAX => {
                // Finer fractions would be lost when Overdue stores the time.
                Ok((time + read_at.elapsed()).truncate_to_microsecond())
            }
            _ => self.read_clock().await,
        }
    }

    /// Makes [`Self::clock`] ignore the readings of earlier transactions.
    pub(crate) fn forget_clock(&mut self) {
        self.clock = None;
    }

    /// Queries the server's time.
    pub(crate) async fn read_clock(&mut self) -> Result<OffsetDateTime, SqlError> {
        let started = Instant::now();
        let row = Query::new(self.dialect().select_now()).row(self).await?;
        let time = row
            .at(0)
            .instant()
            .ok_or_else(|| SqlError::unreachable("the database did not return its time"))?;

        self.clock = (started.elapsed() < CLOCK_ROUND_TRIP_MAX).then(|| (time, Instant::now()));
        Ok(time)
    }

    pub(crate) async fn close(self) -> Result<(), SqlError> {
        self.session.close().await
    }
}

impl Deref for Connection {
    type Target = dyn Session;

    fn deref(&self) -> &Self::Target {
        &*self.session
    }
}

impl DerefMut for Connection {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.session
    }
}

/// Shorthands for running a query.
#[async_trait]
pub trait Fetch {
    /// Returns all rows.
    async fn rows(&self, connection: &mut Connection) -> Result<Vec<Row>, SqlError>;

    /// Returns the first row. If there is none, all columns of the result are null.
    async fn row(&self, connection: &mut Connection) -> Result<Row, SqlError> {
        let rows = self.rows(connection).await?;
        Ok(rows.into_iter().next().unwrap_or_default())
    }
}

#[async_trait]
impl Fetch for Query {
    async fn rows(&self, connection: &mut Connection) -> Result<Vec<Row>, SqlError> {
        connection.fetch(self).await
    }
}
