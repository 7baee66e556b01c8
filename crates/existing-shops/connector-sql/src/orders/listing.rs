//! Reads orders for a report, without the rules for orders that close together.

use std::collections::{BTreeSet, HashMap};

use order::OrderId;
use shop_file::Row;
use shop_types::{Listing, ShopOrder, ShopStatus, Trade};

use super::columns::Schema;
use super::load::{duplicate_id, order_rows};
use super::row::{OrderRow, status};
use super::trades::{paid_with, trades_of};
use crate::driver::{Connection, SqlError};

/// Adds distinct orders to the listing, and returns other orders of their trades. After an error, nothing was added.
/// `trades_prefix` is SQL that precedes the query `trades`.
pub(crate) async fn add_to_listing(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
    trades_prefix: &str,
    listing: &mut Listing,
) -> Result<Vec<OrderId>, SqlError> {
    let values = schema.columns.padded_ids(ids);
    if values.is_empty() {
        return Ok(Vec::new());
    }

    let mut rows: HashMap<OrderId, Vec<Row>> = HashMap::with_capacity(ids.len());
    let mut paid = Vec::new();
    for row in order_rows(connection, schema, &values).await? {
        let Some(id) = row.order_id() else { continue };
        if status(&row) == ShopStatus::Paid {
            paid.push(id.clone());
        }
        rows.entry(id).or_default().push(row);
    }

    let mut trades_by_order: HashMap<OrderId, BTreeSet<Trade>> = HashMap::with_capacity(ids.len());
    for (id, trade) in trades_of(connection, schema.file, &values, trades_prefix).await? {
        trades_by_order.entry(id).or_default().insert(trade);
    }
    listing.paid_with.extend(paid_with(connection, schema, &paid).await?);

    for id in ids {
        let trades = trades_by_order.remove(id).unwrap_or_default();

        match rows.get(id).map(Vec::as_slice) {
            None => {}
            Some([row]) => match OrderRow::parse(row, schema.file) {
                Ok(order) => listing.orders.push(order.to_order(id, trades)),
                // A cart may be incomplete, and cannot have a payment.
                Err(_) if status(row) == ShopStatus::Unclassified && trades.is_empty() => {}
                Err(problem) => listing.unreadable.push((id.to_string(), problem)),
            },
            Some(_) => listing.unreadable.push((id.to_string(), duplicate_id(schema.file))),
        }
    }

    Ok(trades_by_order.into_keys().collect())
}

/// Reads only the rows of these orders, and leaves out invalid ones.
pub(crate) async fn without_trades(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<Vec<ShopOrder>, SqlError> {
    let values = schema.columns.padded_ids(ids);
    if values.is_empty() {
        return Ok(Vec::new());
    }

    let parse = |row: &Row| {
        let order = OrderRow::parse(row, schema.file).ok()?;
        Some(order.to_order(&row.order_id()?, BTreeSet::new()))
    };

    let rows = order_rows(connection, schema, &values).await?;
    Ok(rows.iter().filter_map(parse).collect())
}
