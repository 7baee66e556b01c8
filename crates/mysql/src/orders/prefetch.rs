use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::{Duration, Instant};

use order::OrderId;
use sqlx::Row as _;
use sqlx::mysql::{MySqlConnection, MySqlRow};

use super::columns::Columns;
use super::database::ShopDatabase;
use super::load::{of_orders, padded};
use super::values::ORDER_ID;
use crate::connection::ShopError;
use crate::file::ShopFile;
use crate::statement::{ORDERS, Query, full_reads};
use crate::value::{Row, Value};

/// Reads the rows that closes change for many orders at once, before their transactions. That concerns only queries
/// without an index, which take as long for one order as for a thousand.
#[derive(Default)]
pub(super) struct Prefetch {
    /// Positions of the steps with such a query, as soon as they are known.
    steps: Option<Vec<usize>>,
    rows: Option<PrefetchedRows>,
}

/// Rows that were read before a transaction. They count only for orders whose own row has not changed since.
pub(super) struct PrefetchedRows {
    read_at: Instant,
    /// Hash of the whole row of each order.
    orders: HashMap<OrderId, u64>,
    /// Rows of each order, by the position of the step.
    steps: HashMap<usize, HashMap<OrderId, Vec<Row>>>,
}

/// Maximum number of orders whose rows are read at once.
const ORDERS_MAX: usize = 2048;

/// Time after which rows are read again. Staff may change the lines of an order without a change of its own row.
const AGE_MAX: Duration = Duration::from_secs(2);

impl Prefetch {
    /// Returns the rows of a transaction with these orders. They are read together with those of the orders that `next`
    /// returns. A single transaction reads its rows itself.
    pub(super) async fn rows(
        &mut self,
        database: &ShopDatabase,
        ids: &[OrderId],
        next: impl FnOnce() -> Vec<OrderId>,
    ) -> Option<&PrefetchedRows> {
        let has_steps = self.steps.as_ref().is_none_or(|steps| !steps.is_empty());
        if has_steps && !self.rows.as_ref().is_some_and(|rows| rows.has(ids)) {
            let next = next();
            // If reading fails, the transaction reads its rows as well, and reports the problem.
            self.rows = if next.is_empty() { None } else { self.read(database, ids, &next).await.ok().flatten() };
        }
        self.rows.as_ref()
    }

    async fn read(
        &mut self,
        database: &ShopDatabase,
        first: &[OrderId],
        next: &[OrderId],
    ) -> Result<Option<PrefetchedRows>, ShopError> {
        let (file, all) = (&database.file, [first, next].concat());
        let ids = &all[..all.len().min(ORDERS_MAX.max(first.len()))];
        let _turn = database.turns.next().await;
        database
            .connections
            .call(async |connection| {
                let columns = database.columns.get_or_try_init(|| Columns::read(connection, file)).await?;
                let steps = match self.steps.take() {
                    Some(steps) => steps,
                    None => scanning_steps(connection, file, columns, first).await?,
                };
                let steps = self.steps.insert(steps);
                if steps.is_empty() {
                    return Ok(None);
                }
                PrefetchedRows::read(connection, file, columns, steps, ids).await.map(Some)
            })
            .await
    }
}

/// Returns the positions of the steps whose query reads a whole table for these orders.
async fn scanning_steps(
    connection: &mut MySqlConnection,
    file: &ShopFile,
    columns: &Columns,
    ids: &[OrderId],
) -> Result<Vec<usize>, ShopError> {
    let values = padded(ids.iter().filter_map(|id| columns.id(id)).collect());
    let mut steps = Vec::new();
    for (position, step) in file.close.steps.iter().enumerate() {
        let Some(statement) = &step.rows else { continue };
        let Ok(query) = statement.query(|name| (name == ORDERS).then_some(&values)) else { continue };
        if !full_reads(connection, statement, &query).await?.is_empty() {
            steps.push(position);
        }
    }
    Ok(steps)
}

impl PrefetchedRows {
    /// Reads the rows of these steps.
    async fn read(
        connection: &mut MySqlConnection,
        file: &ShopFile,
        columns: &Columns,
        steps: &[usize],
        ids: &[OrderId],
    ) -> Result<Self, ShopError> {
        let (read_at, orders) = (Instant::now(), hashes(connection, file, columns, ids).await?);
        let values = padded(ids.iter().filter_map(|id| columns.id(id)).collect());
        let mut rows_by_step = HashMap::new();
        for &position in steps {
            let Some(query) = &file.close.steps[position].rows else { continue };
            let mut rows: HashMap<OrderId, Vec<Row>> = HashMap::new();
            for row in of_orders(connection, file, query, &values, ids).await? {
                if let Some(Ok(id)) = row.get(ORDER_ID).map(|id| OrderId::new(&id.to_string())) {
                    rows.entry(id).or_default().push(row);
                }
            }
            rows_by_step.insert(position, rows);
        }
        Ok(Self { read_at, orders, steps: rows_by_step })
    }

    /// Returns true if the rows of these orders were read a moment ago.
    fn has(&self, ids: &[OrderId]) -> bool {
        self.read_at.elapsed() < AGE_MAX && ids.iter().all(|id| self.orders.contains_key(id))
    }

    /// Returns true if the orders, which the transaction has locked, are as they were before their rows were read.
    pub(super) async fn is_current(
        &self,
        connection: &mut MySqlConnection,
        file: &ShopFile,
        columns: &Columns,
        ids: &[OrderId],
    ) -> Result<bool, ShopError> {
        let now = hashes(connection, file, columns, ids).await?;
        Ok(ids.iter().all(|id| now.get(id).is_some_and(|hash| self.orders.get(id) == Some(hash))))
    }

    /// Returns the rows of a step for these orders, or `None` if its query was not run.
    pub(super) fn of_step(&self, position: usize, ids: &[OrderId]) -> Option<Vec<Row>> {
        let rows = self.steps.get(&position)?;
        Some(ids.iter().filter_map(|id| rows.get(id)).flatten().cloned().collect())
    }
}

/// Returns a hash of all columns of these orders.
async fn hashes(
    connection: &mut MySqlConnection,
    file: &ShopFile,
    columns: &Columns,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, u64>, ShopError> {
    let (id, table) = (&file.orders.id.text, &file.orders.table.text);
    let values: Vec<Value> = padded(ids.iter().filter_map(|id| columns.id(id)).collect());
    let mut query = Query::new(&format!("select *, cast({id}\n as char)\n from {table}\n where {id}\n in ("));
    let rows = query.values(&values).text(")").raw_rows(connection).await?;
    let hash = |row: &MySqlRow| {
        let mut hasher = DefaultHasher::new();
        for column in 0..row.len() {
            row.try_get_unchecked::<Option<&[u8]>, _>(column)?.hash(&mut hasher);
        }
        let id: String = row.try_get_unchecked(row.len() - 1)?;
        Ok::<_, sqlx::Error>((id, hasher.finish()))
    };
    let mut hashes = HashMap::with_capacity(rows.len());
    for row in &rows {
        let (id, hash) = hash(row)?;
        hashes.extend(OrderId::new(&id).ok().map(|id| (id, hash)));
    }
    Ok(hashes)
}
