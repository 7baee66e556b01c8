//! Describes waiting orders by the values of their rows and by their gateways, so that a dry run can find out which
//! kinds of orders the shop's own job leaves open.

use std::collections::HashMap;

use connector::{OrderTraits, is_unset};
use order::OrderId;
use shop_file::{Column, Row};

use super::batches::LOAD_MAX;
use super::columns::Schema;
use super::row;
use super::sample::{LENGTH_MAX, is_time};
use super::trades::trades;
use crate::driver::{Connection, SqlError};
use crate::row_limits::RowLimit;

pub(crate) async fn traits(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, OrderTraits>, SqlError> {
    let file = schema.file;
    let mut columns = Vec::new();
    let mut expressions = Vec::new();

    for table in file.lock.tables().iter().filter(|table| table.is_outermost) {
        for column in connection.table(&table.name).await?.columns {
            let readable = connection.dialect().readable(&table.alias, &column);
            expressions.push(format!("left({readable}, {LENGTH_MAX})"));
            columns.push(column);
        }
    }

    let mut orders = HashMap::new();
    for ids in ids.chunks(LOAD_MAX) {
        let limit = RowLimit::of_load(ids.len());
        let mut query = row::select_orders_with(schema, &expressions);
        query
            .text(&format!(" where {}\n in (", file.orders.id.text))
            .values(&schema.columns.padded_ids(ids))
            .text(&format!(") limit {}", limit.rows_to_read()));

        let rows = limit.fetch(connection, &mut query).await?;
        let waiting = rows.iter().filter(|row| row::meets_waiting(row));
        orders.extend(waiting.filter_map(|row| Some((row.order_id()?, of_row(row, &columns)))));
    }

    let mut gateways: HashMap<OrderId, Vec<String>> = HashMap::new();
    for (id, trade) in trades(connection, schema, ids).await? {
        gateways
            .entry(id)
            .or_default()
            .push(format!("a trade at {}", trade.gateway));
    }
    for (id, order) in &mut orders {
        order
            .phrases
            .extend(gateways.remove(id).unwrap_or_else(|| vec!["no trade".to_owned()]));
    }

    Ok(orders)
}

fn of_row(row: &Row, columns: &[Column]) -> OrderTraits {
    let mut phrases = Vec::new();

    for (column, value) in columns.iter().zip(row::further_values(row)) {
        let (name, value) = (&column.name, value.to_string());

        // Orders that share a time have only been due during the same outage of the job.
        if !is_time(column) && !is_unix_time(&value) {
            phrases.push(format!("`{name}` = `{value}`"));
        } else if is_unset(&value) {
            phrases.push(format!("no value in `{name}`"));
        }
        if !is_unset(&value) {
            phrases.push(format!("a value in `{name}`"));
        }
    }

    OrderTraits {
        amount_minor: row::amount_minor(row),
        phrases,
    }
}

/// Returns true for a number of seconds or milliseconds since 1970 that falls into this century.
fn is_unix_time(value: &str) -> bool {
    matches!(
        value.parse::<u64>(),
        Ok(1_000_000_000..4_000_000_000 | 1_000_000_000_000..4_000_000_000_000)
    )
}
