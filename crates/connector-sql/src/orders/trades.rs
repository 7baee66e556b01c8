//! Reads the trades of orders, and the numbers that the shop has recorded for them.

use std::collections::HashMap;

use connector::Trade;
use order::OrderId;
use shop_file::{Query, Statement};

use super::columns::Schema;
use super::load::{LOAD_MAX, trades_of};
use crate::driver::{Connection, Fetch as _, SqlError};

/// Returns the trades of these orders, and of the orders that share them.
pub(crate) async fn trades(
    connection: &mut Connection,
    Schema { file, columns }: Schema<'_>,
    ids: &[OrderId],
) -> Result<Vec<(OrderId, Trade)>, SqlError> {
    let Some(query) = &file.orders.trades else {
        return Ok(Vec::new());
    };

    let mut trades = Vec::new();
    for part in ids.chunks(LOAD_MAX) {
        trades.extend(trades_of(connection, file, query, &columns.padded_ids(part)).await?);
    }

    Ok(trades)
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
