//! Reads the trades of orders, and the numbers that the shop has recorded for them.

use std::collections::HashMap;

use order::OrderId;
use shop_file::{ORDER_ID, Query, Row, ShopFile, Statement, Value};
use shop_types::Trade;

use super::batches::{Batches, LOAD_MAX};
use super::columns::Schema;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::row_limits::{LOAD_ROWS_MAX, RowLimit};

/// Returns the trades of these orders, and of the orders that share them. Orders with too many are left out; a load
/// reports them as invalid.
pub(crate) async fn trades(
    connection: &mut Connection,
    Schema { file, columns }: Schema<'_>,
    ids: &[OrderId],
) -> Result<Vec<(OrderId, Trade)>, SqlError> {
    let mut trades = Vec::new();
    let mut batches = Batches::new(ids);

    while let Some(batch) = batches.pop() {
        match trades_of(connection, file, &columns.padded_ids(batch), "").await {
            Ok(found) => trades.extend(found),
            Err(error) => batches.divide(batch, error)?,
        }
    }

    Ok(trades)
}

/// Runs the query `trades` once for all these orders, with the SQL of `prefix` before it.
pub(super) async fn trades_of(
    connection: &mut Connection,
    file: &ShopFile,
    ids: &[Value],
    prefix: &str,
) -> Result<Vec<(OrderId, Trade)>, SqlError> {
    let Some(statement) = file.orders.trades.as_ref().filter(|_| !ids.is_empty()) else {
        return Ok(Vec::new());
    };
    let locate = |error: SqlError| error.at(file, statement.line);

    let limit = RowLimit::of_load(ids.len());
    let mut query = statement
        .for_orders_with_limit(ids, limit.rows_to_read())
        .map_err(SqlError::missing_parameter)?;
    let rows = limit.fetch(connection, query.prepend(prefix)).await.map_err(locate)?;

    // The limit of a batch is higher than that of one order.
    if rows.len() > LOAD_ROWS_MAX && most_rows_of_an_order(&rows) > LOAD_ROWS_MAX {
        return Err(locate(limit.error()));
    }

    parse_trades(rows, file, statement)
}

fn most_rows_of_an_order(rows: &[Row]) -> usize {
    let mut counts: HashMap<_, usize> = HashMap::new();
    for row in rows {
        *counts.entry(row.get(ORDER_ID).map(Value::to_key)).or_default() += 1;
    }

    counts.into_values().max().unwrap_or(0)
}

/// Converts the result of the query `trades`.
fn parse_trades(rows: Vec<Row>, file: &ShopFile, trades: &Statement) -> Result<Vec<(OrderId, Trade)>, SqlError> {
    let mut found = Vec::new();

    for row in rows {
        let column = |name| trade_column(&row, name).map_err(|error| error.at(file, trades.line));
        let order_id = column("order_id")?;
        let gateway = column("gateway")?;
        let trade_no = column("trade_no")?;

        // A trade without a number has not started.
        if let (Some(order_id), Some(gateway), Some(trade_no)) = (order_id, gateway, trade_no)
            && let Ok(id) = OrderId::new(&order_id)
        {
            found.push((id, Trade { gateway, trade_no }));
        }
    }

    Ok(found)
}

/// Returns a column of the query `trades`, or `None` if it is null or empty.
fn trade_column(row: &Row, name: &str) -> Result<Option<String>, SqlError> {
    match row.get(name) {
        Some(value) => Ok(value.non_empty_key()),
        None => Err(SqlError::misconfigured(format!(
            "the query must return order_id, gateway and trade_no, but has no {name}"
        ))),
    }
}

/// Returns the value of `paid_with` for those of these existing orders that have one.
pub(crate) async fn paid_with(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, String>, SqlError> {
    values_of(connection, schema, schema.file.orders.paid_with.as_ref(), ids).await
}

/// Returns the value of an optional expression of `[orders]`, for those of these orders that have one.
pub(crate) async fn values_of(
    connection: &mut Connection,
    Schema { file, columns }: Schema<'_>,
    expression: Option<&Statement>,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, String>, SqlError> {
    let Some(expression) = expression else {
        return Ok(HashMap::new());
    };

    let id = &file.orders.id.text;
    let table = &file.orders.table.text;
    let select = format!(
        "select {id}\n, ({}\n) from {table}\n where {id}\n in (",
        expression.text
    );

    let mut numbers = HashMap::new();
    for part in ids.chunks(LOAD_MAX) {
        let values = columns.padded_ids(part);
        if values.is_empty() {
            continue;
        }

        let rows = Query::new(&select)
            .values(&values)
            .text(")")
            .rows(connection)
            .await
            .map_err(|error| error.at(file, expression.line))?;

        for row in rows {
            let [_id, number] = row.columns();
            if let Some(id) = row.order_id()
                && let Some(number) = number.non_empty_key()
            {
                numbers.insert(id, number);
            }
        }
    }

    Ok(numbers)
}
