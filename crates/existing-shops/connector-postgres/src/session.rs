//! Session with a PostgreSQL server.

use std::time::Instant;

use async_trait::async_trait;
use connector::ErrorKind;
use connector_sql::{
    Account, Cause, Dialect, Executed, FullRead, LockWait, NoWait, ResultColumn, Rollback, ServerInfo, Session,
    SqlError, TableStatus,
};
use shop_file::{Query, Row, Table, TableName};
use support::finding::Finding;
use time::OffsetDateTime;

use crate::catalog;
use crate::dialect::PostgresDialect;
use crate::settings::{LOCK_WAIT, STATEMENT_MAX};
use crate::values::literal;
use crate::wire::{Responses, Scope, Wire};

/// Maximum number of changes per round trip. The server logs all of them if one fails.
const PACKET_STATEMENTS: usize = 32;

pub(crate) struct PostgresSession {
    wire: Wire,
    /// True if transactions take the advisory lock for closes.
    uses_advisory_lock: bool,
}

impl PostgresSession {
    pub(crate) fn new(wire: Wire) -> Self {
        Self {
            wire,
            uses_advisory_lock: false,
        }
    }

    /// Runs changes in one round trip, between statements that set and restore the lock timeout.
    async fn execute_packet(&mut self, queries: &[&Query], wait: LockWait) -> Vec<Result<Executed, SqlError>> {
        let lock_timeout = |limit: &str| format!("set local lock_timeout = '{limit}'");
        let limit = match wait {
            LockWait::Fail => "1ms",
            LockWait::Wait => LOCK_WAIT,
        };

        let mut statements = vec![lock_timeout(limit)];
        statements.extend(queries.iter().map(|query| query.render(literal)));
        statements.push(lock_timeout(LOCK_WAIT));

        let started = Instant::now();
        let statements: Vec<_> = statements.iter().map(String::as_str).collect();
        let rows_kept = queries.iter().map(|query| query.rows_kept()).max().unwrap_or(0);
        let Responses { completed, error } = self.wire.run_keeping(&statements, Scope::Shared, rows_kept).await;

        // The first and the last response belong to the lock timeout.
        let mut results = Vec::new();
        for response in completed.iter().skip(1).take(queries.len()) {
            // An aborted transaction cannot look up the types of returned rows.
            let returned = if error.is_none() {
                self.wire.decode(&response.rows).await
            } else {
                Ok(Vec::new())
            };

            results.push(returned.map(|returned| Executed {
                matched: response.matched,
                first_id: None,
                returned,
            }));
        }

        if let Some(mut error) = error {
            // If a lock is granted just as its timeout expires, the server may report a cancelled statement.
            if error.cause == Cause::Timeout && started.elapsed() < STATEMENT_MAX {
                error.cause = Cause::Server;
            }

            // An error in restoring the timeout counts for the last change.
            results.truncate(queries.len() - 1);
            results.push(Err(error));
        }

        results
    }

    async fn row(&mut self, sql: &str) -> Result<Row, SqlError> {
        Ok(self.wire.fetch(sql).await?.pop().unwrap_or_default())
    }

    /// Evaluates a condition. An error leaves the transaction usable.
    async fn is_true(&mut self, condition: &str) -> Result<bool, SqlError> {
        let sql = format!("select 1 where {condition}");
        let rows = self.wire.run(&[&sql], Scope::Guarded).await.into_last_rows()?;
        Ok(!rows.is_empty())
    }
}

#[async_trait]
impl Session for PostgresSession {
    fn dialect(&self) -> &'static dyn Dialect {
        &PostgresDialect
    }

    fn no_wait(&self) -> NoWait {
        NoWait::AllStatements
    }

    async fn fetch(&mut self, query: &Query) -> Result<Vec<Row>, SqlError> {
        let sql = query.render(literal);
        let responses = self.wire.run_keeping(&[&sql], Scope::Shared, query.rows_kept()).await;
        self.wire.decode(&responses.into_last_rows()?).await
    }

    async fn execute(&mut self, queries: &[&Query], wait: LockWait) -> Vec<Result<Executed, SqlError>> {
        let mut results = Vec::with_capacity(queries.len());

        for packet in queries.chunks(PACKET_STATEMENTS) {
            results.extend(self.execute_packet(packet, wait).await);
            if matches!(results.last(), Some(Err(_))) {
                break;
            }
        }

        results
    }

    /// Returns none, because the server rejects values that it cannot convert.
    async fn warnings(&mut self) -> Result<Vec<String>, SqlError> {
        Ok(Vec::new())
    }

    async fn begin(&mut self) -> Result<(), SqlError> {
        self.wire.begin().await?;

        if self.uses_advisory_lock {
            // A close is correct without the lock, so a timeout is ignored.
            let lock = "select pg_advisory_xact_lock(hashtext('overdue closes'), hashtext(current_schema()))";
            self.wire.run(&[lock], Scope::Guarded).await;
        }

        Ok(())
    }

    fn transaction_clock(&self) -> Option<(OffsetDateTime, Instant)> {
        self.wire.clock
    }

    async fn begin_snapshot(&mut self) -> Result<(), SqlError> {
        // One session of a comparison is idle while the other scans a table.
        self.wire.add_setting("idle_in_transaction_session_timeout", "120s");

        self.wire.begin_snapshot().await?;
        self.wire.command("savepoint overdue_snapshot").await
    }

    async fn release_tables(&mut self) -> Result<(), SqlError> {
        self.wire.command("rollback to overdue_snapshot").await
    }

    async fn run_deferred(&mut self) -> Result<(), SqlError> {
        self.wire
            .command("set constraints all immediate")
            .await
            .map_err(|error| error.within("a deferred constraint or trigger would fail the commit"))
    }

    async fn commit(&mut self) -> Result<(), SqlError> {
        self.wire.commit().await.map_err(|error| match error.kind {
            ErrorKind::Unreachable => SqlError::uncertain(error.text),
            _ => error.within("the commit failed"),
        })
    }

    async fn rollback(&mut self) -> Result<Rollback, SqlError> {
        self.wire.end("rollback").await.map(|()| Rollback::Complete)
    }

    async fn lock_closes(&mut self) -> Result<(), SqlError> {
        self.uses_advisory_lock = true;
        Ok(())
    }

    async fn unlock_closes(&mut self) -> Result<(), SqlError> {
        self.uses_advisory_lock = false;
        Ok(())
    }

    async fn try_lock(&mut self, name: &'static str) -> Result<bool, SqlError> {
        self.is_true(&format!("pg_try_advisory_xact_lock(hashtext('{name}'), 0)"))
            .await
    }

    async fn is_locked(&mut self, name: &'static str) -> Result<bool, SqlError> {
        let condition = format!(
            "exists (select from pg_locks l join pg_database d on d.oid = l.database \
             where d.datname = current_database() and l.locktype = 'advisory' \
             and l.classid = hashtext('{name}')::oid and l.objid = 0)"
        );
        self.is_true(&condition).await
    }

    /// Does nothing, because the lock ends with its transaction, as PgBouncer requires.
    async fn unlock(&mut self, _name: &'static str) -> Result<(), SqlError> {
        Ok(())
    }

    async fn describe(&mut self, query: &Query) -> Result<Vec<ResultColumn>, SqlError> {
        catalog::result_columns(&query.render(literal), &mut self.wire).await
    }

    async fn describe_query(&mut self, query: &Query) -> Result<Vec<ResultColumn>, SqlError> {
        // Errors are rare, so a restart costs less than a savepoint around each call.
        let columns = catalog::query_columns(&query.render(literal), Scope::Shared, &mut self.wire).await;
        if columns
            .as_ref()
            .is_err_and(|error| error.kind != ErrorKind::Unreachable)
        {
            self.wire.restart().await?;
        }

        columns
    }

    async fn full_reads(&mut self, query: &Query) -> Result<Vec<FullRead>, SqlError> {
        catalog::full_reads(&query.render(literal), &mut self.wire).await
    }

    async fn table(&mut self, name: &TableName) -> Result<Table, SqlError> {
        catalog::table(name, &mut self.wire).await
    }

    /// Lists the tables of all schemas, because triggers often write to a separate one.
    async fn list_tables(&mut self, _: &[String]) -> Result<Vec<TableStatus>, SqlError> {
        catalog::list_tables(&mut self.wire).await
    }

    async fn missing_read_grant(&mut self, schema: Option<&str>) -> Result<Option<String>, SqlError> {
        catalog::missing_read_grant(schema, &mut self.wire).await
    }

    async fn grants(&mut self, privileges: &[&str], table: &TableName) -> Result<Vec<String>, SqlError> {
        catalog::grants(privileges, table, &mut self.wire).await
    }

    async fn transaction_problems(&mut self, _: &TableName) -> Result<Vec<Finding>, SqlError> {
        Ok(Vec::new())
    }

    async fn server(&mut self) -> Result<ServerInfo, SqlError> {
        let select = "select current_setting('server_version'), current_setting('transaction_read_only')::boolean,
            pg_is_in_recovery(), array_to_string(current_schemas(false), ',')";
        let row = self.row(select).await?;
        let [version, is_read_only, is_standby, search_path] = row.columns();

        Ok(ServerInfo {
            version: format!("PostgreSQL {version}"),
            is_read_only: is_read_only.is_true(),
            may_be_replica: is_standby.is_true(),
            search_path: Some(search_path.to_string()),
        })
    }

    async fn account(&mut self) -> Result<Account, SqlError> {
        let row = self.row("select current_user, current_schema()").await?;
        let [user, schema] = row.columns();

        Ok(Account {
            user: user.to_string(),
            database: schema.to_string(),
        })
    }

    async fn ping(&mut self) -> Result<(), SqlError> {
        self.wire.command("select").await
    }

    async fn close(self: Box<Self>) -> Result<(), SqlError> {
        self.wire.close().await
    }
}
