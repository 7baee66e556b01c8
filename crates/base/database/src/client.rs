//! Runs queries and transactions on pooled tokio-postgres connections, and discards connections that may be broken.

use std::time::Duration;

use deadpool_postgres::{ClientWrapper, Transaction};
use postgres_from_row::FromRow;
use support::boxed;
use tokio::time::timeout;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{FromSqlOwned, ToSql};
use tokio_postgres::{Error, Row, Statement};

use crate::DatabaseError;
use crate::hidden_rows::HiddenRows;
use crate::pool::{PoolSettings, PoolState, TokioPool, response_timeout};
use crate::row_security::{self, is_rejected_by_row_security};
use crate::sqlstate::means_busy;
use crate::url::DatabaseUrl;

/// Client of the database for the worker: pooled connections of tokio-postgres with a time limit for each call.
#[derive(Clone)]
pub struct Client {
    pool: TokioPool,
    statement_timeout: Duration,
    response_timeout: Duration,
    /// True if each connection prepares a statement once.
    caches_plans: bool,
}

/// Values for `$1`, `$2` and so on.
pub type Arguments<'a> = &'a [&'a (dyn ToSql + Sync)];

/// Failure of a call.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// No connection to the server.
    #[error(transparent)]
    Unreachable(#[from] DatabaseError),
    /// The server did not respond in time. The call may or may not have taken effect.
    #[error("no answer within {0} ms")]
    Timeout(u128),
    /// The driver or the server returned an error.
    #[error("{}", trace::causes(.0))]
    Driver(#[from] Error),
}

impl Client {
    /// Creates a client for the servers in the URL. It connects when it is first used.
    pub fn new(url: &DatabaseUrl, settings: &PoolSettings) -> Result<Self, DatabaseError> {
        Ok(Self {
            pool: TokioPool::new(url, settings)?,
            statement_timeout: settings.statement_timeout,
            response_timeout: response_timeout(settings.statement_timeout),
            caches_plans: true,
        })
    }

    /// Sets the time after which an unresponsive connection is considered dead.
    #[must_use]
    pub fn with_response_timeout(self, response_timeout: Duration) -> Self {
        Self {
            response_timeout,
            ..self
        }
    }

    /// Returns a client that prepares and plans a statement for each call. A cached plan that was made while a table
    /// was small may scan the whole table, which is slow after the table has grown suddenly.
    #[must_use]
    pub fn replanning(&self) -> Self {
        Self {
            caches_plans: false,
            ..self.clone()
        }
    }

    /// Returns the maximum duration of a statement.
    #[must_use]
    pub fn statement_timeout(&self) -> Duration {
        self.statement_timeout
    }

    /// Returns the maximum duration of a call.
    #[must_use]
    pub fn response_timeout(&self) -> Duration {
        self.response_timeout
    }

    /// Checks that a connection is available and that tables show it all rows. If the query for hidden rows fails, the
    /// check passes.
    ///
    /// # Errors
    /// [`DatabaseError::Unreachable`] and [`DatabaseError::Rejected`] if no connection can be made.
    /// [`DatabaseError::HiddenRows`] if row security hides rows from the user.
    #[boxed]
    pub async fn probe(&self) -> Result<(), DatabaseError> {
        let mut connection = self.pool.get().await?;
        match row_security::hidden_from_user(&mut **connection).await {
            Ok(Some(hidden)) => Err(DatabaseError::HiddenRows(hidden)),
            _ => Ok(()),
        }
    }

    /// Runs a statement and returns its rows.
    #[boxed]
    pub async fn query<'a>(&'a self, statement: &str, arguments: Arguments<'a>) -> Result<Vec<Row>, CallError> {
        self.with_connection(async |client| client.query(&self.prepare(client, statement).await?, arguments).await)
            .await
    }

    /// As [`Client::query`], with each row as a value whose fields have the names of the columns.
    pub async fn query_as<T: FromRow>(&self, statement: &str, arguments: Arguments<'_>) -> Result<Vec<T>, CallError> {
        let rows = self.query(statement, arguments).await?;
        Ok(rows.iter().map(T::try_from_row).collect::<Result<_, _>>()?)
    }

    /// As [`Client::query`], for a statement that returns exactly one row.
    #[boxed]
    pub async fn query_one<'a>(&'a self, statement: &str, arguments: Arguments<'a>) -> Result<Row, CallError> {
        self.with_connection(async |client| {
            let prepared = self.prepare(client, statement).await?;
            client.query_one(&prepared, arguments).await
        })
        .await
    }

    /// As [`Client::query_one`], and returns the row's first column.
    pub async fn query_value<T: FromSqlOwned>(
        &self,
        statement: &str,
        arguments: Arguments<'_>,
    ) -> Result<T, CallError> {
        Ok(self.query_one(statement, arguments).await?.try_get(0)?)
    }

    /// Runs a statement and returns the number of rows that it has changed.
    #[boxed]
    pub async fn execute<'a>(&'a self, statement: &str, arguments: Arguments<'a>) -> Result<u64, CallError> {
        self.with_connection(async |client| client.execute(&self.prepare(client, statement).await?, arguments).await)
            .await
    }

    /// Runs some work in a transaction, which is committed if the work succeeds.
    pub async fn transaction<T>(
        &self,
        work: impl AsyncFnOnce(&Transaction<'_>) -> Result<T, Error>,
    ) -> Result<T, CallError> {
        let run_and_commit = async |client: &mut ClientWrapper| {
            let transaction = client.transaction().await?;
            let result = work(&transaction).await?;
            transaction.commit().await.map(|()| result)
        };

        self.with_connection(run_and_commit).await
    }

    /// As [`Client::transaction`], for rare work that may read all orders. Its time limit is ten minutes.
    pub async fn long_transaction<T>(
        &self,
        work: impl AsyncFnOnce(&Transaction<'_>) -> Result<T, Error>,
    ) -> Result<T, CallError> {
        let unlimited = async |transaction: &Transaction<'_>| {
            transaction.batch_execute("set local statement_timeout = 0").await?;
            work(transaction).await
        };

        self.clone()
            .with_response_timeout(Duration::from_mins(10))
            .transaction(unlimited)
            .await
    }

    /// Runs some work on one connection, within the time limit for a call. All queries above go through this function.
    /// After a timeout or an error that the connection may have caused, the connection is discarded, because a new one
    /// may reach a working server.
    pub async fn with_connection<T>(
        &self,
        work: impl AsyncFnOnce(&mut ClientWrapper) -> Result<T, Error>,
    ) -> Result<T, CallError> {
        let mut client = self.pool.get().await?;
        let error = match timeout(self.response_timeout, work(&mut client)).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) if !is_connection_error(&error) => return Err(error.into()),
            Ok(Err(error)) => CallError::Driver(error),
            Err(_) => CallError::Timeout(self.response_timeout.as_millis()),
        };

        // Taking the connection out of the pool makes the drop close it.
        drop(deadpool::managed::Object::take(client));

        // Row security was turned on after this connection was set up. A test connection either fails with an error
        // that names the tables with hidden rows, or shows that new connections can work with the policies.
        if matches!(&error, CallError::Driver(error) if is_rejected_by_row_security(error)) {
            self.pool.reconnect().await?;
        }

        Err(error)
    }

    /// Returns, for each database user with one of Overdue's roles, the tables whose row security hides rows from that
    /// user.
    pub async fn hidden_rows(&self) -> Result<Vec<HiddenRows>, DatabaseError> {
        let mut connection = self.pool.get().await?;
        let hidden = row_security::hidden_from_all_users(&mut **connection).await;
        hidden.map_err(|failure| DatabaseError::Unreachable {
            address: self.pool.address().to_owned(),
            reason: failure.reason,
        })
    }

    /// Removes a connection from the pool and returns it, for exclusive use.
    pub async fn take(&self) -> Result<ClientWrapper, DatabaseError> {
        self.pool.take().await
    }

    /// Returns the state of the pool.
    #[must_use]
    pub fn state(&self) -> PoolState {
        self.pool.state()
    }

    async fn prepare(&self, client: &ClientWrapper, statement: &str) -> Result<Statement, Error> {
        if self.caches_plans {
            client.prepare_cached(statement).await
        } else {
            client.prepare(statement).await
        }
    }
}

/// Returns true if the connection may be the cause: it is dead, its server has become read-only, or row security has
/// changed since it was set up.
fn is_connection_error(error: &Error) -> bool {
    match error.code() {
        None => !is_conversion_error(error),
        // A statement timeout has a code that `means_busy` includes, but leaves the connection intact.
        Some(&SqlState::QUERY_CANCELED) => false,
        Some(code) => means_busy(code.code()) || is_rejected_by_row_security(error),
    }
}

/// Returns true if the driver could not convert a value into the expected type. Only the error's text shows that.
#[must_use]
pub fn is_conversion_error(error: &Error) -> bool {
    const MESSAGE_PREFIXES: [&str; 4] = [
        "error serializing parameter",
        "error deserializing column",
        "invalid column",
        "expected ",
    ];

    let message = error.to_string();
    MESSAGE_PREFIXES.iter().any(|prefix| message.starts_with(prefix))
}
