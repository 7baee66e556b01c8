//! Finds unpaid orders, which meet the shop file's condition `waiting`, for the search in the crate `shop-orders`: in
//! the whole table, which is read in parts by ID, or among given IDs.

use std::collections::HashSet;

use connector::{FoundOrder, FoundOrders, TablePart};
use order::OrderId;

use super::projection::{Projection, found_order, is_row_error};
use super::table::{IDS_MAX, Part};
use crate::database::Database;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::newest_ids;

impl Database {
    /// Returns the waiting orders of the part of the table after `previous`, or of the first part.
    pub(crate) async fn waiting_after(&self, previous: Option<&TablePart>) -> Result<TablePart, SqlError> {
        let result = self.part_after(previous, Projection::Full).await;
        if !is_row_error(&result) {
            return result;
        }

        let part = self.part_after(previous, Projection::IdOnly).await?;

        Ok(TablePart {
            orders: self.with_terms(part.orders).await?,
            end: part.end,
        })
    }

    /// Reads the terms (times and amount) of orders that were found by ID only, halving each batch that fails. Valid
    /// rows need their terms, because a long-overdue order is put on hold only if its deadline is known.
    async fn with_terms(&self, mut orders: FoundOrders) -> Result<FoundOrders, SqlError> {
        let ids: Vec<OrderId> = orders.waiting.drain(..).map(|order| order.id).collect();
        let mut batches: Vec<&[OrderId]> = ids.chunks(IDS_MAX).collect();

        while let Some(batch) = batches.pop() {
            let result = self.waiting_among(batch, Projection::Full).await;
            if !is_row_error(&result) {
                let found = result?;
                orders.waiting.extend(found.waiting);
                orders.now = found.now;
            } else if let [id] = batch {
                orders.waiting.push(FoundOrder {
                    id: id.clone(),
                    terms: None,
                });
            } else {
                batches.extend(batch.chunks(batch.len().div_ceil(2)));
            }
        }

        Ok(orders)
    }

    async fn part_after(&self, previous: Option<&TablePart>, projection: Projection) -> Result<TablePart, SqlError> {
        let after = previous.and_then(|part| part.end.as_deref());

        self.read_orders(async |connection, schema| {
            let part = Part::after(connection, schema, after).await?;

            let mut query = projection.select(schema);
            query.text(&format!(" where ({}\n)", self.file.orders.waiting.text));
            part.restrict(schema, &mut query);
            let rows = query.rows(connection).await?;

            let waiting = rows.iter().filter_map(|row| found_order(row, &self.file)).collect();

            Ok(TablePart {
                orders: with_database_time(connection, waiting).await?,
                end: part.last_id(),
            })
        })
        .await
    }

    /// Returns the waiting ones among these orders and the newest rows, with the terms that [`Self::waiting_after`]
    /// would return.
    pub(crate) async fn waiting_with_newest(&self, mut ids: Vec<OrderId>) -> Result<Vec<FoundOrders>, SqlError> {
        let newest = self.read_orders(async |connection, schema| newest_ids(connection, schema, "true", IDS_MAX).await);
        ids.extend(newest.await?);

        // Shorter IDs come first, so that numbers ascend as in the table.
        ids.sort_by_cached_key(|id| (id.as_str().len(), id.clone()));
        ids.dedup();

        let mut batches = Vec::new();
        for batch in ids.chunks(IDS_MAX) {
            let mut result = self.waiting_among(batch, Projection::Full).await;
            if is_row_error(&result) {
                let without_terms = self.waiting_among(batch, Projection::IdOnly).await?;
                result = self.with_terms(without_terms).await;
            }
            batches.push(result?);
        }

        Ok(batches)
    }

    /// Returns those of these orders that still wait.
    pub(crate) async fn still_waiting(&self, ids: &[OrderId]) -> Result<FoundOrders, SqlError> {
        let result = self.waiting_among(ids, Projection::Full).await;
        if is_row_error(&result) {
            self.waiting_among(ids, Projection::IdOnly).await
        } else {
            result
        }
    }

    async fn waiting_among(&self, ids: &[OrderId], projection: Projection) -> Result<FoundOrders, SqlError> {
        let wanted: HashSet<&OrderId> = ids.iter().collect();

        self.read_orders(async |connection, schema| {
            let values = schema.columns.padded_ids(ids);
            if values.is_empty() {
                return with_database_time(connection, Vec::new()).await;
            }

            let id = &self.file.orders.id.text;
            let waiting = &self.file.orders.waiting.text;
            let rows = projection
                .select(schema)
                .text(&format!(" where ({waiting}\n) and {id}\n in ("))
                .values(&values)
                .text(")")
                .rows(connection)
                .await?;

            // Rows with another ID are dropped: a case-insensitive collation also finds `a1` for `A1`.
            let waiting = rows
                .iter()
                .filter_map(|row| found_order(row, &self.file))
                .filter(|order| wanted.contains(&order.id))
                .collect();

            with_database_time(connection, waiting).await
        })
        .await
    }
}

async fn with_database_time(connection: &mut Connection, waiting: Vec<FoundOrder>) -> Result<FoundOrders, SqlError> {
    Ok(FoundOrders {
        now: connection.clock().await?,
        waiting,
        not_waiting: Vec::new(),
    })
}
