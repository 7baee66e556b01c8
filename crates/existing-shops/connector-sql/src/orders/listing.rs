//! Reads orders for a report, without the rules for orders that close together.

use std::collections::HashMap;

use order::OrderId;
use shop_file::Row;
use shop_types::{Listing, ShopOrder, ShopStatus, Trade};

use super::batches::LOAD_MAX;
use super::columns::Schema;
use super::load::{duplicate_id, order_rows};
use super::row::{OrderRow, status};
use super::trades::{paid_with, trades_of};
use crate::driver::{Connection, SqlError};

/// Returns distinct orders, and other orders of their trades. `trades_prefix` is SQL that precedes the query `trades`,
/// which runs once.
pub(crate) async fn list_orders(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
    trades_prefix: &str,
) -> Result<(Listing, Vec<OrderId>), SqlError> {
    let values = schema.columns.padded_ids(ids);
    if values.is_empty() {
        return Ok(Default::default());
    }

    let rows = order_rows(connection, schema, &values).await?;
    let trades = trades_of(connection, schema.file, &values, trades_prefix).await?;
    complete(connection, schema, ids, &rows, trades).await
}

/// Returns the orders of these rows of `select_orders`, in which rows with the same ID must be adjacent.
pub(crate) async fn list_rows(
    connection: &mut Connection,
    schema: Schema<'_>,
    rows: &[Row],
) -> Result<Listing, SqlError> {
    let (ids, invalid) = parse_ids(rows);

    let mut trades = Vec::new();
    for batch in ids.chunks(LOAD_MAX) {
        trades.extend(trades_of(connection, schema.file, &schema.columns.padded_ids(batch), "").await?);
    }

    let (mut listing, _) = complete(connection, schema, &ids, rows, trades).await?;
    listing.unreadable.extend(invalid);
    Ok(listing)
}

/// Returns the distinct IDs in the first column of sorted rows: the valid ones, and the others with their problems.
pub(crate) fn parse_ids(rows: &[Row]) -> (Vec<OrderId>, Vec<(String, String)>) {
    let mut ids = Vec::with_capacity(rows.len());
    let mut invalid = Vec::new();

    for same_id in rows.chunk_by(|one, other| one.at(0) == other.at(0)) {
        let key = same_id[0].at(0).to_string();
        match OrderId::new(&key) {
            Ok(id) => ids.push(id),
            Err(error) => invalid.push((key, error.to_string())),
        }
    }

    (ids, invalid)
}

/// Combines the rows and trades of these orders, and reads their recorded payments. Also returns the other orders that
/// occur in `trades`.
async fn complete(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
    rows: &[Row],
    trades: Vec<(OrderId, Trade)>,
) -> Result<(Listing, Vec<OrderId>), SqlError> {
    // An ID with several rows has `None`.
    let mut row_by_order: HashMap<OrderId, Option<&Row>> = HashMap::with_capacity(ids.len());
    let mut paid = Vec::new();
    for row in rows {
        let Some(id) = row.order_id() else { continue };
        if schema.file.orders.paid_with.is_some() && status(row) == ShopStatus::Paid {
            paid.push(id.clone());
        }
        row_by_order
            .entry(id)
            .and_modify(|row| *row = None)
            .or_insert(Some(row));
    }

    let mut trades_by_order: HashMap<OrderId, Vec<Trade>> = HashMap::with_capacity(ids.len());
    for (id, trade) in trades {
        trades_by_order.entry(id).or_default().push(trade);
    }

    let mut listing = Listing {
        paid_with: paid_with(connection, schema, &paid).await?,
        ..Listing::default()
    };
    for id in ids {
        let mut trades = trades_by_order.remove(id).unwrap_or_default();
        trades.sort_unstable();
        trades.dedup();

        match row_by_order.get(id) {
            None => {}
            Some(Some(row)) => match OrderRow::parse(row, schema.file) {
                Ok(order) => listing.orders.push(order.to_order(id, trades)),
                // A cart may be incomplete, and cannot have a payment.
                Err(_) if status(row) == ShopStatus::Unclassified && trades.is_empty() => {}
                Err(problem) => listing.unreadable.push((id.to_string(), problem)),
            },
            Some(None) => listing.unreadable.push((id.to_string(), duplicate_id(schema.file))),
        }
    }

    Ok((listing, trades_by_order.into_keys().collect()))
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
        Some(order.to_order(&row.order_id()?, []))
    };

    let rows = order_rows(connection, schema, &values).await?;
    Ok(rows.iter().filter_map(parse).collect())
}
