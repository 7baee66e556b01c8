//! Builds and runs statements for the shop's database. Their SQL comes from the shop file, so it is put together at run
//! time. Values are sent apart from the text, except by `execute_all`, which writes them as literals.

use std::ops::Range;

use futures_util::StreamExt as _;
use sqlx::AssertSqlSafe;
use sqlx::mysql::{MySqlArguments, MySqlConnection, MySqlRow};

use crate::value::{Row, Value};

/// Text of a statement with placeholders, and the values for them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Query {
    pub(crate) sql: String,
    pub(crate) arguments: Vec<Value>,
    /// Positions of the placeholders in the text.
    placeholders: Vec<Range<usize>>,
}

/// Size from which a packet takes no further statement. Servers refuse packets of some megabytes.
const PACKET_BYTES: usize = 256 << 10;

/// Maximum number of statements in a packet. A server with few cores runs a packet to its end before it returns to
/// customers.
const PACKET_STATEMENTS: usize = 8;

impl Query {
    pub(crate) fn new(text: &str) -> Self {
        Self { sql: text.to_owned(), ..Self::default() }
    }

    /// Returns the query by which the server explains this one.
    pub(crate) fn explained(&self) -> Self {
        let mut explain = Self::new("explain format = traditional ");
        let start = explain.sql.len();
        explain.text(&self.sql).arguments.clone_from(&self.arguments);
        explain.placeholders = self.placeholders.iter().map(|place| place.start + start..place.end + start).collect();
        explain
    }

    /// Appends text of the file or of Overdue, never that of a user.
    pub(crate) fn text(&mut self, text: &str) -> &mut Self {
        self.sql.push_str(text);
        self
    }

    /// Appends a placeholder for each value, separated by commas.
    pub(crate) fn values(&mut self, values: &[Value]) -> &mut Self {
        for (position, value) in values.iter().enumerate() {
            let separator = if position == 0 { "" } else { ", " };
            let start = self.text(separator).sql.len();
            let end = self.text(&value.placeholder()).sql.len();
            self.placeholders.push(start..end);
        }
        self.arguments.extend_from_slice(values);
        self
    }

    /// Appends a placeholder for a text.
    pub(crate) fn string(&mut self, value: &str) -> &mut Self {
        self.values(&[Value::Text(value.to_owned())])
    }

    fn arguments(&self) -> Result<MySqlArguments, sqlx::Error> {
        let mut arguments = MySqlArguments::default();
        self.arguments.iter().try_for_each(|value| value.add_to(&mut arguments)).map_err(sqlx::Error::Encode)?;
        Ok(arguments)
    }

    /// Returns the rows of a `select`.
    pub(crate) async fn rows(&self, connection: &mut MySqlConnection) -> Result<Vec<Row>, sqlx::Error> {
        self.raw_rows(connection).await?.iter().map(Row::read).collect()
    }

    /// Returns the first row of a `select`. If there is none, all columns of the result are null.
    pub(crate) async fn row(&self, connection: &mut MySqlConnection) -> Result<Row, sqlx::Error> {
        Ok(self.rows(connection).await?.into_iter().next().unwrap_or(Row(Vec::new())))
    }

    /// Returns the rows of a `select` as the server has sent them.
    pub(crate) async fn raw_rows(&self, connection: &mut MySqlConnection) -> Result<Vec<MySqlRow>, sqlx::Error> {
        let query = sqlx::query_with(AssertSqlSafe(self.sql.as_str()), self.arguments()?);
        query.fetch_all(connection).await
    }

    /// Returns the text with the arguments in the place of the placeholders.
    fn with_literals(&self) -> String {
        let (mut text, mut position) = (String::with_capacity(2 * self.sql.len()), 0);
        for (place, value) in self.placeholders.iter().zip(&self.arguments) {
            text.push_str(&self.sql[position..place.start]);
            text.push_str(&value.literal());
            position = place.end;
        }
        text.push_str(&self.sql[position..]);
        text
    }

    /// Runs statements that change rows. Several are sent in each packet, because customers wait for the locked rows
    /// during every round trip. `prefix` is put before each statement. Returns the number of rows that each statement
    /// matched, up to the first that failed, and its error.
    pub(crate) async fn execute_all(
        queries: &[Self],
        prefix: &str,
        connection: &mut MySqlConnection,
    ) -> (Vec<u64>, Option<sqlx::Error>) {
        let mut matched = Vec::with_capacity(queries.len());
        while matched.len() < queries.len() {
            let mut script = String::new();
            for query in queries[matched.len()..].iter().take(PACKET_STATEMENTS) {
                if !script.is_empty() {
                    // The line break ends a comment that the previous statement may have at its end.
                    script.push_str("\n;\n");
                }
                script.push_str(prefix);
                script.push_str(&query.with_literals());
                if script.len() > PACKET_BYTES {
                    break;
                }
            }
            let mut results = sqlx::raw_sql(AssertSqlSafe(script)).execute_many(&mut *connection);
            while let Some(result) = results.next().await {
                match result {
                    Ok(done) => matched.push(done.rows_affected()),
                    Err(error) => return (matched, Some(error)),
                }
            }
        }
        (matched, None)
    }

    /// Changes rows. Returns the number of rows that the statement matched, and the first ID that it generated.
    pub(crate) async fn execute(&self, connection: &mut MySqlConnection) -> Result<(u64, u64), sqlx::Error> {
        let query = sqlx::query_with(AssertSqlSafe(self.sql.as_str()), self.arguments()?);
        let done = query.execute(connection).await?;
        Ok((done.rows_affected(), done.last_insert_id()))
    }
}

/// Runs a statement without preparing it, and returns its rows. Proxies prepare only queries and changes of rows.
pub(crate) async fn run_text(sql: &str, connection: &mut MySqlConnection) -> Result<Vec<Row>, sqlx::Error> {
    sqlx::raw_sql(AssertSqlSafe(sql)).fetch_all(connection).await?.iter().map(Row::read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_replace_placeholders_only() {
        let mut query = Query::new("set note = '?', a = 5-");
        query.values(&[Value::Int(-3), Value::Decimal("2.50".to_owned())]).text(" where id = ");
        let text = query.values(&[Value::Text("'?".to_owned())]).with_literals();
        let decimal = "cast(_utf8mb4 x'322e3530' as decimal(65,2))";
        assert_eq!(text, format!("set note = '?', a = 5-(-3), {decimal} where id = _utf8mb4 x'273f'"));
    }
}
