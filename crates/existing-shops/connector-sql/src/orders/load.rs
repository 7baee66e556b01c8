//! Reads orders and their trades from the shop's tables with the SQL of the shop file. Loads, closes, the search and
//! `overdue shop check` share these queries.

use std::collections::{BTreeMap, BTreeSet};

use order::OrderId;
use shop_file::{Query, Row, ShopFile, Statement, Value};
use shop_types::Trade;
use time::OffsetDateTime;

use super::batches::Batches;
use super::columns::Schema;
use super::row::{OrderRow, select_orders};
use super::trades::trades_of;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::row_limits::RowLimit;

/// Orders, and all others with which they share a trade. `read` needs several queries, so orders that are not locked
/// may change in between.
#[derive(Debug, Clone)]
pub(crate) struct Snapshot {
    /// Time of the database after the queries.
    pub(crate) now: OffsetDateTime,
    /// Orders, or the reason why their row is invalid.
    pub(crate) rows: BTreeMap<OrderId, Result<OrderRow, String>>,
    pub(crate) trades: Vec<(OrderId, Trade)>,
    /// Gateways that Overdue does not query.
    pub(crate) unqueried_gateways: Vec<String>,
    /// True if the file has `cancelled`.
    pub(crate) defines_cancelled: bool,
}

impl Snapshot {
    /// Returns the row of an order, unless it is missing or invalid.
    pub(crate) fn valid_row(&self, id: &OrderId) -> Option<&OrderRow> {
        self.rows.get(id)?.as_ref().ok()
    }
}

/// Maximum number of rounds in `read`. Each round reads the orders that share a trade with those of the round before.
const ROUNDS_MAX: usize = 8;

/// Reads orders, their trades, and the other orders of these trades.
pub(crate) async fn read(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<Snapshot, SqlError> {
    let file = schema.file;
    let mut rows = BTreeMap::new();
    let mut trades = BTreeSet::new();
    let mut requested = BTreeSet::new();
    let mut unread = ids.to_vec();
    unread.sort_unstable();
    unread.dedup();

    for _ in 0..ROUNDS_MAX {
        let mut batches = Batches::new(&unread);
        while let Some(batch) = batches.pop() {
            match read_batch(connection, schema, batch, &mut rows).await {
                Ok(found) => trades.extend(found),
                Err(error) => batches.divide(batch, error)?,
            }
        }

        rows.extend(batches.oversized.into_iter().map(|(id, problem)| (id, Err(problem))));
        requested.extend(unread);

        // The trades are sorted by order, so duplicate IDs are adjacent.
        unread = trades
            .iter()
            .map(|(id, _)| id)
            .filter(|id| !requested.contains(*id))
            .cloned()
            .collect();
        unread.dedup();

        if unread.is_empty() {
            // The time is read last, because callers take it for the database's time at the end of this call.
            return Ok(Snapshot {
                now: connection.clock().await?,
                rows,
                trades: trades.into_iter().collect(),
                unqueried_gateways: file.orders.unqueried_gateways.clone(),
                defines_cancelled: file.orders.cancelled.is_some(),
            });
        }
    }

    Err(SqlError::rejected("too many orders are linked by shared trades").at(file, file.orders.table.line))
}

/// Adds a batch of orders to `rows`, and returns their trades. After an error, nothing was added.
async fn read_batch(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
    rows: &mut BTreeMap<OrderId, Result<OrderRow, String>>,
) -> Result<Vec<(OrderId, Trade)>, SqlError> {
    let file = schema.file;
    let id_values = schema.columns.padded_ids(ids);
    if id_values.is_empty() {
        return Ok(Vec::new());
    }

    let found = order_rows(connection, schema, &id_values).await?;
    let trades = trades_of(connection, file, &id_values, "").await?;

    for row in found {
        // Rows with another ID are skipped: a case-insensitive collation also finds `a1` for `A1`.
        let Some(id) = row.order_id().filter(|id| ids.contains(id)) else {
            continue;
        };

        let order = if rows.contains_key(&id) {
            Err(duplicate_id(file))
        } else {
            OrderRow::parse(&row, file)
        };

        rows.insert(id, order);
    }

    Ok(trades)
}

/// Returns the problem of an order whose ID is not unique.
pub(super) fn duplicate_id(file: &ShopFile) -> String {
    format!(
        "{}: the table has two rows with this ID",
        file.place(file.orders.id.line)
    )
}

/// Returns the most recent orders that meet a condition. Numeric IDs are assumed to ascend, which avoids a sort.
pub(crate) async fn newest_ids(
    connection: &mut Connection,
    Schema { file, columns }: Schema<'_>,
    condition: &str,
    orders_max: usize,
) -> Result<Vec<OrderId>, SqlError> {
    let id = &file.orders.id.text;
    let table = &file.orders.table.text;
    let sort_key = if columns.has_numeric_ids() {
        id
    } else {
        &file.orders.created.text
    };

    // Carts may have no time yet, and PostgreSQL sorts nulls as the highest values. A waiting order without a time is
    // invalid, and is returned so that the check reports it.
    let condition = format!(
        "({condition}\n) and (({sort_key}\n) is not null or ({}\n))",
        file.orders.waiting.text
    );
    let sql = format!("select {id}\n from {table}\n where {condition} order by {sort_key}\n desc limit {orders_max}");

    let rows = Query::new(&sql).rows(connection).await?;
    Ok(rows.iter().filter_map(Row::order_id).collect())
}

/// Returns those of these orders that meet a condition of the file.
pub(crate) async fn ids_meeting(
    connection: &mut Connection,
    Schema { file, columns }: Schema<'_>,
    condition: &Statement,
    ids: &[OrderId],
) -> Result<Vec<OrderId>, SqlError> {
    let values = columns.padded_ids(ids);
    if values.is_empty() {
        return Ok(Vec::new());
    }

    let id = &file.orders.id.text;
    let table = &file.orders.table.text;
    let select = format!(
        "select {id}\n from {table}\n where ({}\n) and {id}\n in (",
        condition.text
    );
    let rows = Query::new(&select)
        .values(&values)
        .text(")")
        .rows(connection)
        .await
        .map_err(|error| error.at(file, condition.line))?;

    Ok(rows.iter().filter_map(Row::order_id).collect())
}

pub(super) async fn order_rows(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[Value],
) -> Result<Vec<Row>, SqlError> {
    let orders = &schema.file.orders;
    let limit = RowLimit::of_load(ids.len());

    let mut query = select_orders(schema);
    query.text(&format!(" where {}\n in (", orders.id.text)).values(ids);
    query.text(&format!(") limit {}", limit.rows_to_read()));

    limit
        .fetch(connection, &mut query)
        .await
        .map_err(|error| error.at(schema.file, orders.table.line))
}

/// Locks the rows of these orders until the transaction ends.
pub(crate) async fn lock_orders(transaction: &mut Connection, file: &ShopFile, ids: &[Value]) -> Result<(), SqlError> {
    let mut query = file.lock.for_orders(ids).map_err(SqlError::missing_parameter)?;
    let result = query.keep_rows(0).rows(transaction).await;

    result.map(drop).map_err(|error| error.at(file, file.lock.line))
}
