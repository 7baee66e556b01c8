//! Conversions between Rust values and the arguments and columns of statements.

use std::time::Duration;

use order::OrderId;
use tokio_postgres::Row;
use tokio_postgres::types::ToSql;

use crate::StoreError;

/// Owned arguments of a statement. Each is an array with a value per order, or a single value.
pub(crate) type Columns<'a> = Vec<Box<dyn ToSql + Sync + Send + 'a>>;

/// Borrows arguments as the driver needs them.
pub(crate) fn arguments<'a>(columns: &'a Columns<'_>) -> Vec<&'a (dyn ToSql + Sync)> {
    columns.iter().map(|column| &**column as _).collect()
}

/// Collects one value per item into an array argument. A statement turns such arrays back into rows with `unnest`.
pub fn array_of<'a, T, V>(items: &'a [T], value: impl Fn(&'a T) -> V) -> Vec<V> {
    items.iter().map(value).collect()
}

/// Returns the start of a text from another program, without NUL characters, which PostgreSQL rejects.
pub fn excerpt(text: &str, characters_max: usize) -> String {
    text.chars().filter(|c| *c != '\0').take(characters_max).collect()
}

/// Converts a count or limit, saturating at the largest `bigint`.
pub fn bigint(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// Converts a count that the database has returned. A negative number becomes zero.
pub fn unsigned(number: i64) -> u64 {
    u64::try_from(number).unwrap_or_default()
}

/// Converts seconds that the database has computed. A negative number becomes zero.
pub fn seconds(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

/// Returns the order IDs in a column. Nulls and invalid IDs are left out, because no such order can be settled.
pub(crate) fn order_ids<C: FromIterator<OrderId>>(rows: &[Row], column: &str) -> Result<C, StoreError> {
    let id = |row: &Row| {
        let id: Option<&str> = row.try_get(column)?;
        Ok(id.and_then(|id| OrderId::new(id).ok()))
    };

    rows.iter().map(id).filter_map(Result::transpose).collect()
}
