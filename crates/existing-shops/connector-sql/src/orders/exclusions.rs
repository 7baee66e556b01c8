//! Finds the orders that `only` excludes from the section `[payment]` of the shop file.

use std::collections::HashSet;

use order::OrderId;

use super::batches::LOAD_MAX;
use super::columns::Schema;
use super::load::{ids_meeting, read};
use super::row::OrderRow;
use crate::driver::{Connection, SqlError};

/// Returns those of these orders that wait and are excluded, or that share a trade with such an order.
pub(crate) async fn excluded_with_siblings(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<Vec<OrderId>, SqlError> {
    let snapshot = read(connection, schema, ids).await?;
    let is_waiting = |id: &&OrderId| snapshot.valid_row(id).is_some_and(OrderRow::is_waiting);
    let waiting: Vec<OrderId> = snapshot.rows.keys().filter(is_waiting).cloned().collect();
    let mut found = excluded(connection, schema, &waiting).await?;

    let trades: HashSet<_> = snapshot
        .trades
        .iter()
        .filter(|(id, _)| found.contains(id))
        .map(|(_, trade)| trade)
        .collect();
    let siblings = snapshot.trades.iter().filter(|(_, trade)| trades.contains(trade));
    found.extend(siblings.map(|(id, _)| id.clone()));

    Ok(ids.iter().filter(|id| found.contains(*id)).cloned().collect())
}

/// Returns those of these orders for which `only` is false or null.
pub(crate) async fn excluded(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<HashSet<OrderId>, SqlError> {
    let Some(only) = schema.file.payment_condition() else {
        return Ok(HashSet::new());
    };

    let mut excluded: HashSet<OrderId> = ids.iter().cloned().collect();
    for chunk in ids.chunks(LOAD_MAX) {
        for id in ids_meeting(connection, schema, only, chunk).await? {
            excluded.remove(&id);
        }
    }

    Ok(excluded)
}
