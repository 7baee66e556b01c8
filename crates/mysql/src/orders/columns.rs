//! Types of the shop's columns for ID and time of creation, which differ from shop to shop, and the SQL and values that
//! depend on them.

use order::OrderId;
use sqlx::mysql::MySqlConnection;
use sqlx::{AssertSqlSafe, Column as _, Executor as _, SqlSafeStr as _, Statement as _, TypeInfo as _};
use time::{OffsetDateTime, PrimitiveDateTime};

use crate::connection::{ShopError, ShopFault};
use crate::file::ShopFile;
use crate::statement::{Query, Statement};
use crate::value::Value;

/// A shop's tables: the file that describes them, and the types that the server has reported.
#[derive(Clone, Copy)]
pub(crate) struct Schema<'a> {
    pub(crate) file: &'a ShopFile,
    pub(crate) columns: Columns,
}

/// Types of the columns by which orders are found and deadlines are computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Columns {
    pub(crate) has_numeric_ids: bool,
    created: Created,
}

/// Type of the time of creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Created {
    /// Number of seconds or milliseconds since 1970.
    Number,
    /// Time in the session's time zone.
    Datetime,
    /// Moment, which the server converts to the session's time zone.
    Timestamp,
}

impl Columns {
    pub(crate) async fn read(connection: &mut MySqlConnection, file: &ShopFile) -> Result<Self, ShopError> {
        let orders = &file.orders;
        let sql = format!("select {}\n, {}\n from {}", orders.id.text, orders.created.text, orders.table.text);
        let prepared = connection.prepare(AssertSqlSafe(sql).into_sql_str()).await;
        let prepared = prepared.map_err(|error| file.server_error(orders.table.line, error))?;
        let kind = |position: usize| prepared.columns()[position].type_info().name().to_owned();
        let (id, created) = (kind(0), kind(1));
        let has_numeric_ids = id.contains("INT") || id == "BOOLEAN";
        // The driver reports a text column with a binary collation as binary, so its character set has to decide.
        let is_text = match id.contains("BINARY") {
            true => {
                let charset = format!("select charset({}\n) from {} limit 1", orders.id.text, orders.table.text);
                Query::new(&charset).row(connection).await?.at(0).to_string() != "binary"
            }
            false => id.contains("CHAR") || id.contains("TEXT"),
        };
        if !has_numeric_ids && !is_text {
            let text = format!("the ID has the type {id}, but must be an integer or a text");
            return Err(file.error(orders.id.line, ShopFault::Misconfigured, text));
        }
        Ok(Self {
            has_numeric_ids,
            created: match created.as_str() {
                "DATETIME" | "DATE" => Created::Datetime,
                "TIMESTAMP" => Created::Timestamp,
                _ => Created::Number,
            },
        })
    }

    /// Returns the SQL for the time of creation, as [`Value::instant`] reads it.
    pub(crate) fn created(self, created: &Statement) -> String {
        let created = &created.text;
        match self.created {
            Created::Number => created.clone(),
            // `convert_tz` is used because `unix_timestamp` returns nothing after 2038 on many servers. For such a
            // date, `convert_tz` returns the time unconverted, which is wrong by only some hours.
            Created::Datetime => {
                format!("cast(convert_tz({created}\n, @@session.time_zone, '+00:00') as datetime(6))")
            }
            // Milliseconds since 1970 are read, because a local time is ambiguous when clocks are put back.
            Created::Timestamp => format!("cast(ceil(unix_timestamp({created}\n) * 1000) as signed)"),
        }
    }

    /// Returns the SQL for the last moment that has the local time of creation. It converts that time with the offset
    /// of three hours later, and keeps the result if it converts back to the same local time.
    pub(crate) fn repeated(self, created: &Statement) -> String {
        if !self.has_local_times() {
            return "null".to_owned();
        }

        let local = format!("({}\n)", created.text);
        let utc = format!("convert_tz({local} + interval 3 hour, @@session.time_zone, '+00:00') - interval 3 hour");
        format!("cast(if(convert_tz({utc}, '+00:00', @@session.time_zone) = {local}, {utc}, null) as datetime(6))")
    }

    /// Returns true if the meaning of the time of creation depends on `time_zone`.
    pub(crate) fn has_local_times(self) -> bool {
        self.created == Created::Datetime
    }

    /// Adds the condition that an order was created at this time or later. An index on the column serves it.
    pub(crate) fn add_created_since(self, created: &Statement, since: OffsetDateTime, query: &mut Query) {
        let created = &created.text;
        let (seconds, milliseconds) = (since.unix_timestamp(), since.unix_timestamp() * 1000);
        match self.created {
            Created::Number => {
                // The column may count seconds or milliseconds. Numbers of up to eleven digits are seconds.
                query.text(&format!("(({created}\n) between ")).values(&[Value::Int(seconds)]);
                query.text(&format!(" and 99999999999 or ({created}\n) >= "));
                query.values(&[Value::Int(milliseconds)]).text(")")
            }
            Created::Datetime | Created::Timestamp => {
                let since = Value::DateTime(PrimitiveDateTime::new(since.date(), since.time()));
                query.text(&format!("({created}\n) >= convert_tz(")).values(&[since]);
                query.text(", '+00:00', @@session.time_zone)")
            }
        };
    }

    /// Returns the values of these IDs as a list for `in (…)`.
    pub(crate) fn padded_ids<'a>(self, ids: impl IntoIterator<Item = &'a OrderId>) -> Vec<Value> {
        padded(ids.into_iter().filter_map(|id| self.id(id)).collect())
    }

    /// Returns an ID as a value of the column's type, or `None` if no row can have it. For a numeric column, the ID
    /// must be a plain number, because the server would convert the text `842317abc` and find the row 842317.
    pub(crate) fn id(self, id: &OrderId) -> Option<Value> {
        if !self.has_numeric_ids {
            return Some(Value::Text(id.as_str().to_owned()));
        }
        let number = match id.as_str().parse() {
            Ok(number) => Value::Int(number),
            Err(_) => Value::Unsigned(id.as_str().parse().ok()?),
        };
        (number.to_string() == id.as_str()).then_some(number)
    }
}

/// Repeats the last value until the length of the list is a power of two. Each length of `in (…)` needs its own
/// prepared statement, so this keeps their number small.
pub(crate) fn padded(mut values: Vec<Value>) -> Vec<Value> {
    if let Some(last) = values.last().cloned() {
        values.resize(values.len().next_power_of_two(), last);
    }
    values
}
