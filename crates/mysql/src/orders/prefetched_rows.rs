//! Results of slow queries of the shop file, read before a close locks its orders so that the locks are short. A step
//! is one part of a close, such as returning stock, and a scan is a step whose query for rows, such as the lines of
//! the orders, cannot use an index.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::{Duration, Instant};

use order::OrderId;
use sqlx::mysql::MySqlConnection;
use sqlx::{Connection as _, Row as _};

use super::columns::Schema;
use super::scans::{RangedSelects, Scan};
use super::values::ORDER_ID;
use crate::connection::ShopError;
use crate::statement::{Query, run_text};
use crate::value::Row;

/// Rows that were read before a transaction. They count only for orders whose own row has not changed since.
pub(crate) struct PrefetchedRows {
    read_at: Instant,
    /// Hash of the whole row of each order.
    orders: HashMap<OrderId, u64>,
    /// Rows of each order, by the position of the step.
    steps: HashMap<usize, HashMap<OrderId, Vec<Row>>>,
}

/// Time after which rows are read again. Staff may change the lines of an order without a change of its own row.
pub(super) const AGE_MAX: Duration = Duration::from_secs(2);

impl PrefetchedRows {
    /// Reads the rows of these scans, all as they are at one moment.
    pub(super) async fn read(
        connection: &mut MySqlConnection,
        schema: Schema<'_>,
        scans: &[Scan<'_>],
        selects: &RangedSelects,
        ids: &[OrderId],
    ) -> Result<Self, ShopError> {
        run_text("set transaction isolation level repeatable read", connection).await?;
        let mut transaction = connection.begin().await?;
        let (read_at, orders) = (Instant::now(), hashes(&mut transaction, schema, ids).await?);
        let values = schema.columns.padded_ids(ids);
        let mut steps = HashMap::new();
        for scan in scans {
            let mut rows: HashMap<OrderId, Vec<Row>> = HashMap::new();
            for row in scan.read(&mut transaction, schema.file, selects, &values, ids).await? {
                if let Some(Ok(id)) = row.get(ORDER_ID).map(|id| OrderId::new(&id.to_string())) {
                    rows.entry(id).or_default().push(row);
                }
            }
            steps.insert(scan.step, rows);
        }
        transaction.commit().await?;
        Ok(Self { read_at, orders, steps })
    }

    /// Returns true if the rows of all of these orders were read, less than `AGE_MAX` ago.
    pub(super) fn has(&self, ids: &[OrderId]) -> bool {
        self.read_at.elapsed() < AGE_MAX && ids.iter().all(|id| self.orders.contains_key(id))
    }

    /// Returns true if the orders, which the transaction has locked, are as they were before their rows were read.
    pub(super) async fn is_current(
        &self,
        connection: &mut MySqlConnection,
        schema: Schema<'_>,
        ids: &[OrderId],
    ) -> Result<bool, ShopError> {
        let current = hashes(connection, schema, ids).await?;
        Ok(ids.iter().all(|id| current.get(id).is_some_and(|hash| self.orders.get(id) == Some(hash))))
    }

    /// Returns the rows of a step for these orders, or `None` if its query was not run.
    pub(super) fn of_step(&self, position: usize, ids: &[OrderId]) -> Option<Vec<Row>> {
        let rows = self.steps.get(&position)?;
        Some(ids.iter().filter_map(|id| rows.get(id)).flatten().cloned().collect())
    }
}

/// Returns, for each of these orders, a hash of all columns of its row.
async fn hashes(
    connection: &mut MySqlConnection,
    Schema { file, columns }: Schema<'_>,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, u64>, ShopError> {
    let (id, table) = (&file.orders.id.text, &file.orders.table.text);
    let values = columns.padded_ids(ids);
    // The line breaks end a comment that a text of the file may have at its end.
    let mut query = Query::new(&format!("select *, cast({id}\n as char)\n from {table}\n where {id}\n in ("));
    let rows = query.values(&values).text(")").raw_rows(connection).await?;
    let mut hashes = HashMap::with_capacity(rows.len());
    for row in &rows {
        let mut hasher = DefaultHasher::new();
        for column in 0..row.len() {
            row.try_get_unchecked::<Option<&[u8]>, _>(column)?.hash(&mut hasher);
        }
        let id: String = row.try_get_unchecked(row.len() - 1)?;
        hashes.extend(OrderId::new(&id).ok().map(|id| (id, hasher.finish())));
    }
    Ok(hashes)
}
