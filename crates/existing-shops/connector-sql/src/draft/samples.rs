//! Describes candidate columns with sample values, as comments of the draft.

use connector::ErrorKind;
use shop_file::{Query, Row, Syntax};

use super::guess::Table;
use super::tables::Column;
use crate::driver::{Connection, Dialect, Fetch as _, SqlError};

/// Maximum length of a sample value, in characters.
const LENGTH_MAX: usize = 40;

/// Returns a comment line per column, with its values in the same three rows.
pub(super) async fn values(
    connection: &mut Connection,
    table: Table<'_>,
    columns: &[&Column],
) -> Result<String, SqlError> {
    if columns.is_empty() {
        return Ok(String::new());
    }

    let dialect = connection.dialect();
    let list: Vec<_> = columns.iter().map(|column| as_text(column, dialect)).collect();
    let source = from_newest(table, dialect.syntax());
    let rows = fetch(connection, &format!("select {} {source} limit 3", list.join(", "))).await?;

    let mut lines = String::new();
    for (position, column) in columns.iter().enumerate() {
        let samples = rows.iter().map(|row| row.at(position).to_string());
        lines += &line(table, column, samples);
    }

    Ok(lines)
}

/// Returns a comment line per column, with the frequency of its values among the newest rows.
pub(super) async fn frequencies(
    connection: &mut Connection,
    table: Table<'_>,
    columns: &[&Column],
) -> Result<String, SqlError> {
    let dialect = connection.dialect();
    let mut lines = String::new();

    for column in columns {
        let value = as_text(column, dialect);
        let source = from_newest(table, dialect.syntax());
        let newest = format!("select {value} as v {source} limit 10000");
        let sql = format!("select v, count(*) from ({newest}) n group by 1 order by 1 limit 20");
        let rows = fetch(connection, &sql).await?;

        let counts = rows
            .iter()
            .map(Row::columns)
            .map(|[value, count]| format!("{value} ({count}×)"));

        lines += &line(table, column, counts);
    }

    Ok(lines)
}

fn as_text(column: &Column, dialect: &dyn Dialect) -> String {
    let type_name = column.type_name.split('(').next().unwrap_or_default().to_owned();
    let column = shop_file::Column {
        name: column.name.clone(),
        type_name,
        ..Default::default()
    };

    format!("left({}, {LENGTH_MAX})", dialect.readable("t", &column))
}

fn from_newest(table: Table<'_>, syntax: Syntax) -> String {
    let order = table
        .key()
        .map(|key| format!("order by t.{} desc", syntax.quoted(&key.name)))
        .unwrap_or_default();

    format!("from {} as t {order}", table.name.quoted(syntax))
}

/// Returns no rows for a table that cannot be read, because the draft is useful without samples.
async fn fetch(connection: &mut Connection, sql: &str) -> Result<Vec<Row>, SqlError> {
    match Query::new(sql).rows(connection).await {
        Err(error) if error.kind != ErrorKind::Unreachable => Ok(Vec::new()),
        result => result,
    }
}

fn line(table: Table<'_>, column: &Column, values: impl Iterator<Item = String>) -> String {
    let values: Vec<_> = values.collect();
    comment(&format!(
        "  {}.{}: {}  {}",
        table.name,
        column.name,
        values.join(", "),
        column.comment
    ))
}

/// Returns a comment line. Control characters are replaced, so that text from the database cannot end the comment.
pub(super) fn comment(text: &str) -> String {
    format!("# {}\n", text.replace(char::is_control, " ").trim_end())
}
