//! Session with a MySQL or MariaDB server.

use async_trait::async_trait;
use connector_sql::{
    Account, Dialect, Executed, FullRead, LockWait, NoWait, ResultColumn, Rollback, ServerInfo, Session, SqlError,
    TableStatus,
};
use shop_file::{Query, Row, Syntax, Table, TableName, Value};
use sqlx::mysql::MySqlConnection;
use sqlx::{
    AssertSqlSafe, Column as _, Connection as _, Executor as _, SqlSafeStr as _, Statement as _, TypeInfo as _,
};
use support::finding::Finding;

use crate::catalog;
use crate::dialect::{MySqlDialect, grantee};
use crate::error::{commit_error, sql_error};
use crate::setup::Server;
use crate::values::{column_kind, literal};
use crate::wire::{execute, fetch, raw_text, run_text};

/// Name of the server's lock for closes, in SQL. The lock ends with its connection.
const LOCK_NAME: &str = "left(concat('overdue ', database()), 64)";

/// Code of the warning that changes of non-transactional tables were not rolled back.
const INCOMPLETE_ROLLBACK: i64 = 1196;

pub(crate) struct MySqlSession {
    pub(crate) connection: MySqlConnection,
    /// Properties of the server at the login.
    pub(crate) server: Server,
}

impl MySqlSession {
    /// Returns the SQL before a change that makes it fail at a locked row. Only MariaDB has such a prefix.
    fn prefix(&self, wait: LockWait) -> &'static str {
        match (wait, self.no_wait()) {
            (LockWait::Fail, NoWait::AllStatements) => "/*M!100300 set statement innodb_lock_wait_timeout = 0 for */ ",
            _ => "",
        }
    }

    async fn run(&mut self, sql: &str) -> Result<Vec<Row>, SqlError> {
        run_text(sql, &mut self.connection).await
    }
}

#[async_trait]
impl Session for MySqlSession {
    fn dialect(&self) -> &'static dyn Dialect {
        &MySqlDialect
    }

    fn no_wait(&self) -> NoWait {
        self.server.no_wait()
    }

    async fn fetch(&mut self, query: &Query) -> Result<Vec<Row>, SqlError> {
        fetch(query, &mut self.connection).await
    }

    async fn execute(&mut self, queries: &[&Query], wait: LockWait) -> Vec<Result<Executed, SqlError>> {
        execute(queries, self.prefix(wait), &mut self.connection).await
    }

    async fn warnings(&mut self) -> Result<Vec<String>, SqlError> {
        let warnings = self.run("show warnings").await?;
        let messages = warnings
            .iter()
            .map(Row::columns)
            .map(|[_level, _code, message]| message.to_string());

        Ok(messages.collect())
    }

    async fn begin(&mut self) -> Result<(), SqlError> {
        self.run("BEGIN").await.map(drop)
    }

    async fn begin_snapshot(&mut self) -> Result<(), SqlError> {
        // One session of a comparison is idle while the other scans a table.
        self.run("set wait_timeout = 120").await?;
        self.run("set session transaction isolation level repeatable read")
            .await?;

        self.run("start transaction with consistent snapshot").await?;
        self.run("savepoint overdue_snapshot").await.map(drop)
    }

    async fn release_tables(&mut self) -> Result<(), SqlError> {
        self.run("rollback to savepoint overdue_snapshot").await.map(drop)
    }

    async fn run_deferred(&mut self) -> Result<(), SqlError> {
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), SqlError> {
        raw_text("COMMIT", &mut self.connection)
            .await
            .map(drop)
            .map_err(commit_error)
    }

    async fn rollback(&mut self) -> Result<Rollback, SqlError> {
        self.run("ROLLBACK").await?;

        let warnings = self.run("show warnings").await?;
        let is_incomplete = warnings
            .iter()
            .map(Row::columns)
            .any(|[_level, code, _message]| code.integer() == Some(INCOMPLETE_ROLLBACK));

        Ok(if is_incomplete {
            Rollback::Incomplete
        } else {
            Rollback::Complete
        })
    }

    async fn lock_closes(&mut self) -> Result<(), SqlError> {
        self.run(&format!("do get_lock({LOCK_NAME}, 1)")).await.map(drop)
    }

    async fn unlock_closes(&mut self) -> Result<(), SqlError> {
        self.run(&format!("do release_lock({LOCK_NAME})")).await.map(drop)
    }

    async fn try_lock(&mut self, name: &'static str) -> Result<bool, SqlError> {
        let rows = self.run(&format!("select get_lock({}, 0)", lock_name(name))).await?;
        Ok(rows.iter().any(|row| row.at(0).is_true()))
    }

    async fn is_locked(&mut self, name: &'static str) -> Result<bool, SqlError> {
        let sql = format!("select is_used_lock({}) is not null", lock_name(name));
        Ok(self.run(&sql).await?.iter().any(|row| row.at(0).is_true()))
    }

    async fn unlock(&mut self, name: &'static str) -> Result<(), SqlError> {
        self.run(&format!("do release_lock({})", lock_name(name)))
            .await
            .map(drop)
    }

    async fn describe(&mut self, query: &Query) -> Result<Vec<ResultColumn>, SqlError> {
        let sql = AssertSqlSafe(query.render(|_| "?".to_owned())).into_sql_str();
        let prepared = self.connection.prepare(sql).await.map_err(sql_error)?;

        let columns = prepared.columns().iter().map(|column| ResultColumn {
            name: column.name().to_lowercase(),
            type_name: column.type_info().name().to_owned(),
            kind: column_kind(column.type_info()),
            null: Value::Null,
        });

        Ok(columns.collect())
    }

    async fn full_reads(&mut self, query: &Query) -> Result<Vec<FullRead>, SqlError> {
        let plan = self
            .run(&format!("explain format = traditional {}", query.render(literal)))
            .await?;
        Ok(plan.iter().filter_map(catalog::full_read).collect())
    }

    async fn table(&mut self, name: &TableName) -> Result<Table, SqlError> {
        catalog::table(name, &self.server, &mut self.connection).await
    }

    async fn list_tables(&mut self, qualifiers: &[String]) -> Result<Vec<TableStatus>, SqlError> {
        let mut tables = catalog::list_tables(None, &mut self.connection).await?;
        for database in qualifiers {
            tables.extend(catalog::list_tables(Some(database), &mut self.connection).await?);
        }

        Ok(tables)
    }

    async fn missing_read_grant(&mut self, database: Option<&str>) -> Result<Option<String>, SqlError> {
        catalog::missing_read_grant(database, &mut self.connection).await
    }

    async fn grants(&mut self, privileges: &[&str], table: &TableName) -> Result<Vec<String>, SqlError> {
        let account = self.account().await?;
        let table = table.within(&account.database).quoted(Syntax::MySql);

        Ok(vec![format!(
            "grant {} on {table} to {};",
            privileges.join(", "),
            grantee(&account)
        )])
    }

    async fn transaction_problems(&mut self, name: &TableName) -> Result<Vec<Finding>, SqlError> {
        catalog::engine_problems(name, &mut self.connection).await
    }

    async fn server(&mut self) -> Result<ServerInfo, SqlError> {
        let Server {
            version, is_read_only, ..
        } = Server::read(&mut self.connection).await?;

        Ok(ServerInfo {
            version,
            is_read_only,
            // The status of the replication needs a further privilege.
            may_be_replica: is_read_only,
            search_path: None,
        })
    }

    async fn account(&mut self) -> Result<Account, SqlError> {
        catalog::account(&mut self.connection).await
    }

    async fn ping(&mut self) -> Result<(), SqlError> {
        self.connection.ping().await.map_err(sql_error)
    }

    async fn close(self: Box<Self>) -> Result<(), SqlError> {
        self.connection.close().await.map_err(sql_error)
    }
}

/// Returns the SQL for the name of an advisory lock. It includes the database, because names apply to the whole server.
fn lock_name(name: &str) -> String {
    format!("left(concat('{name} ', database()), 64)")
}
