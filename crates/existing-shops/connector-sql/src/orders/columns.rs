//! Types of the shop's columns for ID and times, which differ from shop to shop, and the SQL and values that
//! depend on them.

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Due, Query, ShopFile, Statement, Value};
use time::OffsetDateTime;
use uuid::Uuid;

use crate::driver::{ColumnKind, Connection, Dialect, SqlError};

/// A shop's tables: the file that describes them, and the types that the server has reported.
#[derive(Clone, Copy)]
pub(crate) struct Schema<'a> {
    pub(crate) file: &'a ShopFile,
    pub(crate) columns: Columns,
}

/// Types of the columns by which orders are found and deadlines are computed.
#[derive(Clone, Copy)]
pub(crate) struct Columns {
    id: ColumnKind,
    created: ColumnKind,
    /// Type of `deadline`, or of null if the file has `minutes`.
    deadline: ColumnKind,
    /// True if the server can evaluate the file's condition for closed rows.
    can_test_closed: bool,
    /// The same for [`ShopFile::closed_by_hook`].
    can_test_closed_by_hook: bool,
    dialect: &'static dyn Dialect,
}

impl Columns {
    pub(crate) async fn read(connection: &mut Connection, file: &ShopFile) -> Result<Self, SqlError> {
        let orders = &file.orders;
        let deadline = match &orders.due {
            Due::Deadline(deadline) => &deadline.text,
            Due::Minutes(_) => "null",
        };
        let select = |closed: &str| {
            Query::new(&format!(
                "select {}\n, {}\n, {deadline}\n, {closed} from {}",
                orders.id.text, orders.created.text, orders.table.text
            ))
        };

        let is_rejection = |error: &SqlError| matches!(error.kind, ErrorKind::Misconfigured | ErrorKind::Rejected);

        // Some values can be assigned but not compared, such as PostgreSQL's `json`.
        let mut described = connection
            .describe_query(&select(file.closed.as_deref().unwrap_or("null")))
            .await;
        let can_test_closed = !described.as_ref().is_err_and(is_rejection);
        if !can_test_closed {
            described = connection.describe_query(&select("null")).await;
        }
        let columns = described.map_err(|error| error.at(file, orders.table.line))?;

        let can_test_closed_by_hook = match &file.closed_by_hook {
            Some(condition) => match connection.describe_query(&select(condition)).await {
                Err(error) if !is_rejection(&error) => return Err(error),
                described => described.is_ok(),
            },
            None => false,
        };

        let id = &columns[0];
        let created = &columns[1];
        let deadline = &columns[2];

        if !matches!(id.kind, ColumnKind::Integer | ColumnKind::Text | ColumnKind::Uuid) {
            let text = format!(
                "the ID has the type {}, but must be an integer, a string or a UUID",
                id.type_name
            );

            return Err(SqlError::misconfigured(text).at(file, orders.id.line));
        }

        // A date would mean its first second, although the shop may allow the whole day.
        if deadline.type_name.eq_ignore_ascii_case("date") {
            let text = "`deadline` is a date: convert it to a timestamp with the time of day at which orders close";
            return Err(SqlError::misconfigured(text).at(file, orders.due.expression().line));
        }

        Ok(Self {
            id: id.kind,
            created: created.kind,
            deadline: deadline.kind,
            can_test_closed,
            can_test_closed_by_hook,
            dialect: connection.dialect(),
        })
    }

    /// Returns the condition of rows with the status that a close sets, if there is a usable one.
    pub(super) fn closed(self, file: &ShopFile) -> Option<&str> {
        file.closed.as_deref().filter(|_| self.can_test_closed)
    }

    /// Returns [`ShopFile::closed_by_hook`], if the server can evaluate it.
    pub(super) fn closed_by_hook(self, file: &ShopFile) -> Option<&str> {
        file.closed_by_hook.as_deref().filter(|_| self.can_test_closed_by_hook)
    }

    pub(crate) fn has_numeric_ids(self) -> bool {
        self.id == ColumnKind::Integer
    }

    /// Returns the SQL for the time of creation, as [`Value::instant`] reads it.
    pub(crate) fn created(self, created: &Statement) -> String {
        self.dialect.instant(&format!("({}\n)", created.text), self.created)
    }

    /// Returns the SQL for the second occurrence of the local time of creation, which repeats when clocks are put back.
    pub(crate) fn repeated(self, created: &Statement) -> String {
        if !self.has_local_times() {
            return "null".to_owned();
        }

        self.dialect.last_occurrence(&format!("({}\n)", created.text))
    }

    /// Returns the SQL for `minutes`, or for `deadline` as [`Value::instant`] reads it. A local time that occurs twice
    /// means its second occurrence.
    pub(super) fn due(self, due: &Due) -> String {
        let expression = format!("({}\n)", due.expression().text);
        let instant = self.dialect.instant(&expression, self.deadline);

        match due {
            Due::Minutes(_) => expression,
            Due::Deadline(_) if self.deadline == ColumnKind::LocalTime => {
                format!("coalesce({}, {instant})", self.dialect.last_occurrence(&expression))
            }
            Due::Deadline(_) => instant,
        }
    }

    /// Returns true if `time_zone` affects `deadline` but not `created`, so that new orders cannot confirm it.
    pub(crate) fn has_only_local_deadlines(self) -> bool {
        self.deadline == ColumnKind::LocalTime && !self.has_local_times()
    }

    /// Returns true if the meaning of the time of creation depends on `time_zone`.
    pub(crate) fn has_local_times(self) -> bool {
        self.created == ColumnKind::LocalTime
    }

    /// Adds the condition that an order was created at this time or later. An index on the column serves it.
    pub(crate) fn add_created_since(self, created: &Statement, since: OffsetDateTime, query: &mut Query) {
        let created = &created.text;
        if matches!(self.created, ColumnKind::LocalTime | ColumnKind::Instant) {
            query.text(&format!("({created}\n) >= "));
            self.dialect.add_local_time(since, query);
            return;
        }

        // The column may count seconds or milliseconds. Numbers of up to eleven digits are seconds.
        let seconds = since.unix_timestamp();
        query
            .text(&format!("(({created}\n) between "))
            .values(&[Value::Int(seconds)])
            .text(&format!(" and 99999999999 or ({created}\n) >= "))
            .values(&[Value::Int(seconds * 1000)])
            .text(")");
    }

    /// Returns the values of these IDs as a list for `in (…)`.
    pub(crate) fn padded_ids<'a>(self, ids: impl IntoIterator<Item = &'a OrderId>) -> Vec<Value> {
        padded(ids.into_iter().filter_map(|id| self.id(id)).collect())
    }

    /// Returns an ID as a value of the column's type, or `None` if no row can have it. For a numeric column, the ID
    /// must be a plain number, because the server would convert the text `842317abc` and find the row 842317.
    pub(crate) fn id(self, id: &OrderId) -> Option<Value> {
        self.parse_id(id.as_str())
    }

    /// Like [`Self::id`], for a value of the column that need not be a valid order ID.
    pub(crate) fn parse_id(self, id: &str) -> Option<Value> {
        key_value(self.id, id)
    }
}

/// Returns a text as a value for a column of this kind, or `None` if no row can have it.
pub(crate) fn key_value(kind: ColumnKind, text: &str) -> Option<Value> {
    if kind == ColumnKind::Uuid && !Uuid::try_parse(text).is_ok_and(|uuid| uuid.to_string() == text) {
        return None;
    }
    if kind != ColumnKind::Integer {
        return Some(Value::Text(text.to_owned()));
    }

    let number = match text.parse() {
        Ok(number) => Value::Int(number),
        Err(_) => Value::Unsigned(text.parse().ok()?),
    };

    (number.to_string() == text).then_some(number)
}

/// Repeats the last value until the length of the list is a power of two. Each length of `in (…)` needs its own
/// prepared statement, so this keeps their number small.
pub(crate) fn padded(mut values: Vec<Value>) -> Vec<Value> {
    if let Some(last) = values.last().cloned() {
        values.resize(values.len().next_power_of_two(), last);
    }

    values
}
