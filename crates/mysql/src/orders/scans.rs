//! Scans: `rows` queries of the shop file's close steps that read a whole table, because it lacks an index. `prefetch`
//! runs them in ranges of the primary key, because a server with few cores lets customers wait for milliseconds while
//! one long query runs.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use order::OrderId;
use sqlx::mysql::MySqlConnection;

use super::load::{check_orders, of_orders};
use crate::connection::ShopError;
use crate::file::ShopFile;
use crate::statement::{RangedSelect, Statement, full_reads};
use crate::value::{Row, Value};

/// Query of a step that reads a whole table.
pub(super) struct Scan<'a> {
    /// Position of the step.
    pub(super) step: usize,
    query: &'a Statement,
    /// Number of rows that the server expects to read.
    rows: i64,
}

/// Queries that can run in ranges, with the primary key of their table, by the position of their step.
#[derive(Debug)]
pub(super) struct RangedSelects(HashMap<usize, (RangedSelect, String)>);

/// Number of rows in a range. The server needs less than a millisecond for them.
const RANGE_ROWS: i64 = 2000;

/// Time after which the rest of the table is read in one query. Ranges take this long only if the table is large or the
/// server is far away.
const RANGES_MAX: Duration = Duration::from_millis(500);

impl<'a> Scan<'a> {
    /// Returns the queries that read a whole table for these orders.
    pub(super) async fn find(
        connection: &mut MySqlConnection,
        file: &'a ShopFile,
        orders: &[Value],
    ) -> Result<Vec<Self>, ShopError> {
        let mut scans = Vec::new();
        for (step, query) in queries(file) {
            let Ok(with_orders) = query.for_orders(orders) else { continue };
            let rows = full_reads(connection, query, &with_orders).await?.iter().map(|read| read.rows).max();
            scans.extend(rows.map(|rows| Self { step, query, rows }));
        }
        Ok(scans)
    }

    /// Returns the rows of these orders. The transaction must have one snapshot for all of its queries: otherwise an
    /// order item that is replaced meanwhile could count twice.
    pub(super) async fn read(
        &self,
        transaction: &mut MySqlConnection,
        file: &ShopFile,
        selects: &RangedSelects,
        values: &[Value],
        ids: &[OrderId],
    ) -> Result<Vec<Row>, ShopError> {
        let Some((select, key)) = selects.0.get(&self.step) else {
            return of_orders(transaction, file, self.query, values, ids).await;
        };
        let bounds = select.bounds(key).rows(transaction).await?;
        // The query runs without ranges if the table is empty, or if its keys exceed `i64`.
        let Some((&Value::Int(first), &Value::Int(last))) = bounds.first().map(|row| (row.at(0), row.at(1))) else {
            return of_orders(transaction, file, self.query, values, ids).await;
        };
        let (begun, mut rows) = (Instant::now(), Vec::new());
        for range in ranges(first..=last, self.rows) {
            let is_late = begun.elapsed() > RANGES_MAX;
            let range = if is_late { *range.start()..=last } else { range };
            rows.extend(select.query(values, key, range).rows(transaction).await?);
            if is_late {
                break;
            }
        }
        check_orders(&rows, ids, &file.place(self.query.line))?;
        Ok(rows)
    }
}

impl RangedSelects {
    /// Finds the `rows` queries of a close that can run in ranges.
    pub(super) async fn read(connection: &mut MySqlConnection, file: &ShopFile) -> Result<Self, ShopError> {
        let mut selects = HashMap::new();
        for (step, query) in queries(file) {
            if let Some(select) = RangedSelect::of(query)
                && let Some(key) = select.table.integer_key(connection).await?
            {
                selects.insert(step, (select, key));
            }
        }
        Ok(Self(selects))
    }
}

fn queries(file: &ShopFile) -> impl Iterator<Item = (usize, &Statement)> {
    file.close.steps.iter().enumerate().filter_map(|(position, step)| Some((position, step.rows.as_ref()?)))
}

/// Divides the keys of a table with this number of rows into ranges of equal width.
fn ranges(keys: RangeInclusive<i64>, rows: i64) -> impl Iterator<Item = RangeInclusive<i64>> {
    let (first, last) = keys.into_inner();
    let width = last.abs_diff(first) / (rows / RANGE_ROWS).max(1).unsigned_abs();
    let from = move |start: i64| start..=start.saturating_add_unsigned(width).min(last);
    std::iter::successors(Some(from(first)), move |range| (*range.end() < last).then(|| from(range.end() + 1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_is_in_one_range() {
        let of = |keys, rows| ranges(keys, rows).collect::<Vec<_>>();
        assert_eq!(of(1..=6000, 6000), [1..=2000, 2001..=4000, 4001..=6000]);
        assert_eq!(of(-5..=9, 4000), [-5..=2, 3..=9]);
        assert_eq!(of(7..=8, 1_000_000), [7..=7, 8..=8], "the server may expect too many rows");
        assert_eq!(of(7..=7, 0), [7..=7]);
        assert_eq!(of(i64::MIN..=i64::MAX, 4000), [i64::MIN..=-1, 0..=i64::MAX]);
    }
}
