//! Sends statements as text, several per round trip, always within a transaction that has Overdue's settings.
//!
//! In PostgreSQL, any error aborts the whole transaction. Statements that may fail harmlessly, or that must leave no
//! trace, are therefore wrapped in a savepoint. Callers choose this with a [`Scope`].

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use connector::ErrorKind;
use connector_sql::{ResultColumn, SqlError};
use futures_util::StreamExt as _;
use shop_file::{Row, Value};
use sqlx::postgres::{PgColumn, PgRow};
use sqlx::{AssertSqlSafe, Column as _, Connection as _, Either, PgConnection, Row as _};
use time::OffsetDateTime;

use crate::error::sql_error;
use crate::settings::set_local;
use crate::values::Type;

const BEGIN: &str = "begin isolation level read committed";
const SAVEPOINT: &str = "savepoint overdue_statement";
const RELEASE: &str = "release overdue_statement";
const UNDO: &str = "rollback to overdue_statement; release overdue_statement";

/// Value of `pg_type.typcategory` for string types.
const STRING_CATEGORY: &str = "S";

/// Connection with the state of its transaction.
pub(crate) struct Wire {
    connection: PgConnection,
    /// Query that applies the settings.
    settings: String,
    /// Scope of the statements in the open transaction, if there is one.
    transaction: Option<Scope>,
    /// True if a request has failed or was abandoned since [`Self::begin`].
    may_be_aborted: bool,
    /// Server's time at [`Self::begin`] and the instant of its receipt, until the transaction ends.
    pub(crate) clock: Option<(OffsetDateTime, Instant)>,
    /// Types by their object ID.
    types: HashMap<u32, Type>,
}

/// Relation of statements to the transaction around them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// An error aborts the transaction.
    Shared,
    /// An error undoes only these statements.
    Guarded,
    /// The statements are always undone.
    Undone,
}

/// SQL that surrounds statements to give them their [`Scope`].
#[derive(Default)]
struct Envelope<'a> {
    opening: Vec<&'a str>,
    closing: &'static str,
    /// Sent separately after an error, because the server then skips `closing`.
    recovery: Option<&'static str>,
}

/// Result of one statement.
pub(crate) struct Response {
    pub(crate) rows: Vec<PgRow>,
    pub(crate) matched: u64,
}

/// Responses to the statements before the first error, and that error.
pub(crate) struct Responses {
    pub(crate) completed: Vec<Response>,
    pub(crate) error: Option<SqlError>,
}

impl Responses {
    /// Returns the rows of the last statement.
    pub(crate) fn into_last_rows(mut self) -> Result<Vec<PgRow>, SqlError> {
        if let Some(error) = self.error {
            return Err(error);
        }

        Ok(self.completed.pop().map(|last| last.rows).unwrap_or_default())
    }
}

impl Wire {
    pub(crate) fn new(connection: PgConnection, settings: String) -> Self {
        Self {
            connection,
            settings,
            transaction: None,
            may_be_aborted: false,
            clock: None,
            types: HashMap::new(),
        }
    }

    /// Adds a setting for all later transactions.
    pub(crate) fn add_setting(&mut self, name: &str, value: &str) {
        self.settings += &format!(", {}", set_local(name, value));
    }

    pub(crate) async fn begin(&mut self) -> Result<(), SqlError> {
        self.transaction = Some(Scope::Shared);
        self.may_be_aborted = false;
        let rows = self
            .send(format!("{BEGIN}; {}", self.settings), 1)
            .await
            .into_last_rows()?;

        self.clock = rows.first().and_then(server_time).map(|time| (time, Instant::now()));
        Ok(())
    }

    /// Starts a transaction that keeps its view of the data, also after an error.
    pub(crate) async fn begin_snapshot(&mut self) -> Result<(), SqlError> {
        self.transaction = Some(Scope::Guarded);
        self.command(&format!("begin isolation level repeatable read; {}", self.settings))
            .await
    }

    /// Replaces a transaction that an error has aborted by a new one. Does nothing in a snapshot.
    pub(crate) async fn restart(&mut self) -> Result<(), SqlError> {
        if self.transaction != Some(Scope::Shared) {
            return Ok(());
        }

        self.end("rollback").await?;
        self.begin().await
    }

    pub(crate) async fn commit(&mut self) -> Result<(), SqlError> {
        // The query fails in an aborted transaction, which `commit` alone would roll back without an error.
        let sql = if self.may_be_aborted {
            "select; commit"
        } else {
            "commit"
        };
        self.end(sql).await
    }

    /// Ends the transaction with these statements.
    pub(crate) async fn end(&mut self, sql: &str) -> Result<(), SqlError> {
        self.transaction = None;
        self.clock = None;
        self.command(sql).await
    }

    /// Sends SQL as it is, and discards the result.
    pub(crate) async fn command(&mut self, sql: &str) -> Result<(), SqlError> {
        self.send(sql.to_owned(), 0).await.into_last_rows().map(drop)
    }

    pub(crate) async fn fetch(&mut self, sql: &str) -> Result<Vec<Row>, SqlError> {
        let rows = self.run(&[sql], Scope::Shared).await.into_last_rows()?;
        self.decode(&rows).await
    }

    /// Returns the rows of several queries, which share a round trip and a transaction.
    pub(crate) async fn fetch_each<const N: usize>(&mut self, queries: [String; N]) -> Result<[Vec<Row>; N], SqlError> {
        let queries = queries.each_ref().map(String::as_str);
        let Responses { completed, error } = self.run(&queries, Scope::Shared).await;
        if let Some(error) = error {
            return Err(error);
        }

        let mut results = [const { Vec::new() }; N];
        for (rows, response) in results.iter_mut().zip(completed) {
            *rows = self.decode(&response.rows).await?;
        }

        Ok(results)
    }

    /// Runs statements in one round trip. Outside of a transaction, they get their own.
    pub(crate) async fn run(&mut self, statements: &[&str], scope: Scope) -> Responses {
        self.run_keeping(statements, scope, usize::MAX).await
    }

    /// As [`Self::run`], but discards the rows of each statement after the first `rows_kept`.
    pub(crate) async fn run_keeping(&mut self, statements: &[&str], scope: Scope, rows_kept: usize) -> Responses {
        let Envelope {
            opening,
            closing,
            recovery,
        } = self.envelope(scope);
        let opening_count = opening.len();
        let sql = [&opening, statements, &[closing]].concat().join("\n;\n");

        let Responses { completed, mut error } = self.send(sql, rows_kept).await;

        // If not even the opening has run, there is nothing to undo.
        let needs_recovery = error.is_some() && !completed.is_empty();
        if needs_recovery
            && let Some(recovery) = recovery
            && let Err(recovery_error) = self.command(recovery).await
        {
            error = Some(recovery_error);
        }

        Responses {
            completed: completed
                .into_iter()
                .skip(opening_count)
                .take(statements.len())
                .collect(),
            error,
        }
    }

    fn envelope(&self, scope: Scope) -> Envelope<'_> {
        let is_undone = scope == Scope::Undone;

        match self.transaction {
            None => Envelope {
                opening: vec![BEGIN, &self.settings],
                closing: if is_undone { "rollback" } else { "commit" },
                recovery: Some("rollback"),
            },
            Some(Scope::Shared) if scope == Scope::Shared => Envelope::default(),
            Some(_) => Envelope {
                opening: vec![SAVEPOINT],
                closing: if is_undone { UNDO } else { RELEASE },
                recovery: Some(UNDO),
            },
        }
    }

    async fn send(&mut self, sql: String, rows_kept: usize) -> Responses {
        let had_failure = std::mem::replace(&mut self.may_be_aborted, true);
        let mut messages = sqlx::raw_sql(AssertSqlSafe(sql)).fetch_many(&mut self.connection);
        let mut completed = Vec::new();
        let mut rows = Vec::new();

        while let Some(message) = messages.next().await {
            match message {
                Ok(Either::Right(row)) if rows.len() < rows_kept => rows.push(row),
                Ok(Either::Right(_)) => {}
                Ok(Either::Left(done)) => {
                    completed.push(Response {
                        rows: std::mem::take(&mut rows),
                        matched: done.rows_affected(),
                    });
                }
                Err(error) => {
                    return Responses {
                        completed,
                        error: Some(sql_error(error)),
                    };
                }
            }
        }

        self.may_be_aborted = had_failure;
        Responses { completed, error: None }
    }

    /// Converts the rows of one statement.
    pub(crate) async fn decode(&mut self, rows: &[PgRow]) -> Result<Vec<Row>, SqlError> {
        let columns = self.columns(rows).await?;
        let mut decoded = Vec::with_capacity(rows.len());

        for row in rows {
            let mut values = Row(Vec::with_capacity(columns.len()));
            for (position, (name, column_type)) in columns.iter().enumerate() {
                let value = text(row, position)?.map_or(Value::Null, |text| column_type.read(text));
                values.push(Arc::clone(name), value);
            }

            decoded.push(values);
        }

        Ok(decoded)
    }

    /// Describes the columns of these rows.
    pub(crate) async fn describe(&mut self, rows: &[PgRow]) -> Result<Vec<ResultColumn>, SqlError> {
        let columns = self
            .columns(rows)
            .await?
            .into_iter()
            .map(|(name, column_type)| ResultColumn {
                name: name.to_string(),
                type_name: column_type.name.to_string(),
                kind: column_type.kind(),
                null: column_type.attach_to(Value::Null),
            });

        Ok(columns.collect())
    }

    /// Returns the names in lower case, and the types. Each type is looked up once.
    async fn columns(&mut self, rows: &[PgRow]) -> Result<Vec<(Arc<str>, &Type)>, SqlError> {
        let columns = rows.first().map(PgRow::columns).unwrap_or_default();
        let type_id = |column: &PgColumn| column.type_info().oid().unwrap_or_default().0;

        for id in columns.iter().map(type_id) {
            if !self.types.contains_key(&id) {
                let column_type = self.read_type(id).await?;
                self.types.insert(id, column_type);
            }
        }

        Ok(columns
            .iter()
            .map(|column| (column.name().to_lowercase().into(), &self.types[&type_id(column)]))
            .collect())
    }

    async fn read_type(&mut self, id: u32) -> Result<Type, SqlError> {
        let select = format!("select format_type(oid, -1), typcategory from pg_type where oid = {id}");
        let Some(row) = self.run(&[&select], Scope::Shared).await.into_last_rows()?.pop() else {
            return Err(SqlError::new(
                ErrorKind::Busy,
                "the type of a column has just been dropped".to_owned(),
            ));
        };

        let name = text(&row, 0)?.unwrap_or_default();
        let category = text(&row, 1)?;

        Ok(Type {
            name: name.into(),
            is_string: category == Some(STRING_CATEGORY),
        })
    }

    pub(crate) async fn close(self) -> Result<(), SqlError> {
        self.connection.close().await.map_err(sql_error)
    }
}

fn server_time(settings: &PgRow) -> Option<OffsetDateTime> {
    let milliseconds = text(settings, 0).ok()??.parse().ok()?;
    Value::Int(milliseconds).instant()
}

fn text(row: &PgRow, position: usize) -> Result<Option<&str>, SqlError> {
    row.try_get_unchecked(position).map_err(sql_error)
}
