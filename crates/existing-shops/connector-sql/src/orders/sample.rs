//! Reads the newest orders with the values of their status columns.

use std::collections::{HashMap, HashSet};

use connector::{Sample, SampleDetail, SampledOrder, StatusColumn, is_unset};
use order::OrderId;
use shop_file::{Column, Row, ShopFile};
use shop_types::Trade;

use super::columns::Schema;
use super::load::newest_ids;
use super::row;
use super::trades::trades;
use crate::driver::{Connection, SqlError};
use crate::row_limits::RowLimit;

/// Size of a sample.
const ORDERS_MAX: usize = 500;

/// Number of values above which a column holds amounts or numbers instead of states.
const STATES_MAX: usize = 12;

/// Number of values from which the same holds if none of them repeats.
const UNIQUE_MIN: usize = 5;

/// Maximum length of a value, in characters.
pub(super) const LENGTH_MAX: usize = 60;

/// Smallest integer that is taken for a time since 1970.
const UNIX_TIME_MIN: u64 = 1_000_000_000;

pub(crate) async fn sample(
    connection: &mut Connection,
    schema: Schema<'_>,
    detail: SampleDetail,
) -> Result<Sample, SqlError> {
    let file = schema.file;
    let ids = newest_ids(connection, schema, "true", ORDERS_MAX).await?;
    if ids.is_empty() {
        return Ok(Sample::default());
    }

    let (columns, expressions) = status_columns(connection, file, detail).await?;
    let limit = RowLimit::of_load(ids.len());
    let mut query = row::select_orders_with(schema, &expressions);
    query
        .text(&format!(" where {}\n in (", file.orders.id.text))
        .values(&schema.columns.padded_ids(&ids))
        .text(&format!(") limit {}", limit.rows_to_read()));

    let rows = limit
        .fetch(connection, &mut query)
        .await
        .map_err(|error| error.at(file, file.orders.table.line))?;
    let rows: HashMap<OrderId, &Row> = rows.iter().filter_map(|row| Some((row.order_id()?, row))).collect();

    let mut trades_by_order: HashMap<OrderId, Vec<Trade>> = HashMap::new();
    if detail == SampleDetail::Full {
        for (id, trade) in trades(connection, schema, &ids).await? {
            trades_by_order.entry(id).or_default().push(trade);
        }
    }

    // A `cancelled` that names no status may be too wide, so it does not show that a hook has produced the row.
    let shows_close = file.close.hook().is_none() || file.closed.is_some();

    let mut orders = Vec::new();
    for id in ids {
        let Some(row) = rows.get(&id) else { continue };
        orders.push(SampledOrder {
            created_at: row::creation_time(row),
            status: row::status(row),
            overlap: row::overlap(row, file),
            may_be_closed: shows_close && row::may_be_closed(row),
            values: row::further_values(row).map(ToString::to_string).collect(),
            trades: trades_by_order.remove(&id).unwrap_or_default(),
            is_free: row::amount_minor(row) == Some(0),
            id,
        });
    }

    for (position, column) in columns.iter().enumerate() {
        summarize(
            column,
            orders.iter_mut().map(|order| &mut order.values[position]).collect(),
        );
    }

    let columns = columns.iter().map(|column| describe(column, file)).collect();
    Ok(Sample { columns, orders })
}

/// Returns the status columns of the table of orders, and the expressions that read them as text.
async fn status_columns(
    connection: &mut Connection,
    file: &ShopFile,
    detail: SampleDetail,
) -> Result<(Vec<Column>, Vec<String>), SqlError> {
    let Some(table) = file.lock.tables().first() else {
        return Ok(Default::default());
    };

    let mut columns = connection.table(&table.name).await?.columns;
    columns.retain(|column| {
        let name = column.name.to_lowercase();
        // A file that ignores such a column may take cancelled orders for waiting ones.
        let is_telling = matches!(name.as_str(), "status" | "order_status")
            || name.contains("cancelled")
            || name.contains("canceled");
        let is_extra = detail == SampleDetail::Full && (file.close.sets(&file.orders, &name) || is_telling);

        (file.orders.tests(&name) || is_extra) && !file.orders.id.mentions(&name)
    });

    let dialect = connection.dialect();
    let as_text = |column| format!("left({}, {LENGTH_MAX})", dialect.readable(&table.alias, column));
    let expressions = columns.iter().map(as_text).collect();
    Ok((columns, expressions))
}

/// Replaces the values that differ from order to order by `set`, so that orders in the same state have the same values.
fn summarize(column: &Column, mut values: Vec<&mut String>) {
    values.retain(|value| !is_unset(value));

    let is_unix_time = values
        .iter()
        .all(|value| value.parse().is_ok_and(|number: u64| number >= UNIX_TIME_MIN));
    let distinct = values.iter().collect::<HashSet<_>>().len();
    let is_unique = distinct == values.len() && distinct >= UNIQUE_MIN;
    let is_varied = !is_status(column) && (distinct > STATES_MAX || is_unique);

    if is_time(column) || is_unix_time || is_varied {
        for value in values {
            "set".clone_into(value);
        }
    }
}

fn describe(column: &Column, file: &ShopFile) -> StatusColumn {
    let name = column.name.to_lowercase();

    StatusColumn {
        name: column.name.clone(),
        is_status: is_status(column),
        is_set_by_close: file.close.sets(&file.orders, &name),
        closed_value: file.close.constant(&name).map(str::to_owned),
    }
}

fn is_status(column: &Column) -> bool {
    let name = column.name.to_lowercase();
    (name.contains("status") || name.contains("state")) && !is_time(column)
}

pub(super) fn is_time(column: &Column) -> bool {
    column.type_name.starts_with("time") || column.type_name.starts_with("date")
}
