//! Lists orders of any status. The table is read by ID, so that each statement is short even if `created` has no index.
//!
//! Normally one query returns the rows of a range of IDs. If a row fails it, or if `trades` lacks an index, the orders
//! are read by lists of IDs instead: short ones isolate the row, and long ones save runs of `trades`.

use std::collections::BTreeSet;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use order::OrderId;
use shop_file::{Query, Row};
use shop_types::{CreationRange, Listing};
use time::{Duration, OffsetDateTime};

use super::projection::is_row_error;
use super::table::{IDS_MAX, Part};
use crate::database::Database;
use crate::driver::{Fetch as _, SqlError};
use crate::full_reads::{LARGE_TABLE_ROWS, describe, missing_index};
use crate::orders::{Schema, list_orders, list_rows, parse_ids, select_orders};

/// Maximum number of rows that a query by range returns.
const RANGE_ROWS: usize = 4 * IDS_MAX;

/// Connections that a listing uses at the same time. With two, the server works while a result is being converted.
const CONNECTIONS: usize = 2;

/// Maximum number of orders per page that is read by lists of IDs.
const PAGE_ORDERS: usize = 8 * IDS_MAX;

/// Replaces [`PAGE_ORDERS`] if each run of the query `trades` reads a large table.
const LARGE_PAGE_ORDERS: usize = 32 * IDS_MAX;

/// Time from which a value of `created` means something else, such as infinity or the number 20261222100000.
const UNDATED_FROM: OffsetDateTime = OffsetDateTime::UNIX_EPOCH.saturating_add(Duration::seconds(10_000_000_000));

impl Database {
    /// Returns a page of the orders in this range whose IDs follow `after`.
    pub(crate) async fn list(&self, range: CreationRange, after: Option<&str>) -> Result<Listing, SqlError> {
        if !self.trades_are_slow().await? {
            let page = self.list_by_range(range, after).await;
            if !is_row_error(&page) {
                return page;
            }
        }

        let mut page = self.page_ids(Some(range), after, self.page_orders()).await;
        if is_row_error(&page) {
            page = self.page_ids(None, after, self.page_orders()).await;
        }
        let (ids, mut listing) = page?;

        self.list_page(&ids, &mut listing).await?;
        Ok(listing)
    }

    /// Lists the orders of the next part of the table.
    async fn list_by_range(&self, range: CreationRange, after: Option<&str>) -> Result<Listing, SqlError> {
        let find_part = self.read_orders(async |connection, schema| Part::after(connection, schema, after).await);
        let part = find_part.await?;
        let mut listing = Listing {
            next: part.last_id(),
            ..Listing::default()
        };

        let batches = stream::try_unfold(Some(part), |part| self.first_rows(range, part)).boxed();
        let mut listings = batches
            .map_ok(|rows| self.with_trades(rows))
            .try_buffered(CONNECTIONS)
            .boxed();
        while let Some(batch) = listings.try_next().await? {
            listing.append(batch);
        }
        Ok(listing)
    }

    /// Returns the first rows of a part, and its rest unless these are all. The rows of one ID are never divided.
    async fn first_rows(
        &self,
        range: CreationRange,
        part: Option<Part>,
    ) -> Result<Option<(Vec<Row>, Option<Part>)>, SqlError> {
        let Some(part) = part else { return Ok(None) };

        let select = self.read_orders(async |connection, schema| {
            let mut query = select_orders(schema);
            restrict(schema, &part, Some(range), RANGE_ROWS, &mut query);
            query.rows(connection).await
        });
        let mut rows = select.await?;
        let Some(last_id) = rows.get(RANGE_ROWS - 1).map(|row| row.at(0).clone()) else {
            return Ok(Some((rows, None)).filter(|(rows, _)| !rows.is_empty()));
        };

        // The limit may have cut off further rows with the last ID.
        rows.retain(|row| *row.at(0) != last_id);
        let Some(end) = rows.last() else {
            return Err(SqlError::rejected(format!("too many rows have the ID {last_id}")));
        };

        let rest = part.rest_after(end.at(0).clone());
        Ok(Some((rows, Some(rest))))
    }

    async fn with_trades(&self, rows: Vec<Row>) -> Result<Listing, SqlError> {
        self.read_at_primary(async |connection, schema| list_rows(connection, schema, &rows).await)
            .await
    }

    /// Returns these orders, and those that are linked to them by shared trades.
    pub(crate) async fn list_linked(&self, ids: &[OrderId]) -> Result<Listing, SqlError> {
        let mut listing = Listing::default();
        let mut seen: BTreeSet<OrderId> = ids.iter().cloned().collect();
        let mut unread: Vec<OrderId> = seen.iter().cloned().collect();

        while !unread.is_empty() {
            let batch = unread.split_off(unread.len().saturating_sub(self.page_orders()));
            let others = self.list_page(&batch, &mut listing).await?;
            unread.extend(others.into_iter().filter(|id| seen.insert(id.clone())));
        }

        Ok(listing)
    }

    fn page_orders(&self) -> usize {
        match self.has_slow_trades.get() {
            Some(true) => LARGE_PAGE_ORDERS,
            _ => PAGE_ORDERS,
        }
    }

    /// Returns up to `limit` IDs, and a listing with the invalid ones and the position of the next page.
    async fn page_ids(
        &self,
        range: Option<CreationRange>,
        after: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<OrderId>, Listing), SqlError> {
        let id = &self.file.orders.id.text;
        let table = &self.file.orders.table.text;

        self.read_orders(async |connection, schema| {
            let part = Part::after(connection, schema, after).await?;

            let mut query = Query::new(&format!("select {id}\n from {table}\n"));
            restrict(schema, &part, range, limit, &mut query);
            let rows = query.rows(connection).await?;

            let (ids, unreadable) = parse_ids(&rows);
            let last_id = rows.get(limit - 1).map(|row| row.at(0).to_string());
            let listing = Listing {
                unreadable,
                next: last_id.or_else(|| part.last_id()),
                ..Listing::default()
            };
            Ok((ids, listing))
        })
        .await
    }

    /// Returns true if the query `trades` reads a large table in full. Its plan is checked once.
    async fn trades_are_slow(&self) -> Result<bool, SqlError> {
        if let Some(is_slow) = self.has_slow_trades.get() {
            return Ok(*is_slow);
        }

        // For a single order without trades, MySQL would show an empty plan.
        let (ids, _) = self.page_ids(None, None, IDS_MAX).await?;
        let Some(sample) = ids.last_chunk::<2>() else {
            return Ok(false);
        };

        // Some proxies do not explain statements, and the listing reports any other error.
        let is_slow = self.warn_of_full_reads(sample).await.unwrap_or(false);
        Ok(*self.has_slow_trades.get_or_init(|| is_slow))
    }

    /// Logs the indexes that the query `trades` lacks, and returns true if it reads a large table in full.
    async fn warn_of_full_reads(&self, ids: &[OrderId]) -> Result<bool, SqlError> {
        let Some(trades) = &self.file.orders.trades else {
            return Ok(false);
        };

        self.pool
            .call(async |connection| {
                let ids = self.schema(connection).await?.columns.padded_ids(ids);
                let query = trades.for_orders(&ids).map_err(SqlError::missing_parameter)?;
                let mut reads = connection.full_reads(&query).await?;
                reads.retain(|read| read.rows >= LARGE_TABLE_ROWS);

                for read in &reads {
                    let catalog = self.catalog(connection).await?;
                    tracing::warn!(
                        table = describe(read, trades),
                        advice = missing_index(read, trades, &catalog, connection.dialect()),
                        "listing orders is slow, because `trades` in the shop file reads a whole table: add an index"
                    );
                }

                Ok(!reads.is_empty())
            })
            .await
    }

    /// Adds up to a page of orders to the listing, and returns other orders of their trades.
    async fn list_page(&self, ids: &[OrderId], listing: &mut Listing) -> Result<Vec<OrderId>, SqlError> {
        // One large batch may fail at a bad row, or at a limit on time or parameters. Small batches then take over.
        if self.has_slow_trades.get() == Some(&true)
            && let Ok((page, others)) = self.list_at_once(ids).await
        {
            listing.append(page);
            return Ok(others);
        }

        let mut others = Vec::new();
        for batch in ids.chunks(IDS_MAX) {
            others.extend(self.list_batch(batch, listing).await?);
        }
        Ok(others)
    }

    /// Returns these orders and other orders of their trades, with a single run of the query `trades`.
    async fn list_at_once(&self, ids: &[OrderId]) -> Result<(Listing, Vec<OrderId>), SqlError> {
        self.read_at_primary(async |connection, schema| {
            let prefix = connection.dialect().hash_join_prefix();
            list_orders(connection, schema, ids, prefix).await
        })
        .await
    }

    /// Adds up to [`IDS_MAX`] orders to the listing, and returns other orders of their trades. A batch that the server
    /// rejects is halved until the failing rows are isolated.
    async fn list_batch(&self, ids: &[OrderId], listing: &mut Listing) -> Result<Vec<OrderId>, SqlError> {
        self.read_at_primary(async |connection, schema| {
            let mut others = Vec::new();
            let mut batches = vec![ids];
            let mut failures = 0;

            while let Some(batch) = batches.pop() {
                let result = list_orders(connection, schema, batch, "").await;
                if !is_row_error(&result) {
                    let (found, linked) = result?;
                    listing.append(found);
                    others.extend(linked);
                    continue;
                }

                match (batch, result) {
                    // If a full batch has no readable row, the file is wrong.
                    ([_], Err(error)) if failures + 1 == IDS_MAX => return Err(error),
                    ([id], Err(error)) => {
                        failures += 1;
                        listing.unreadable.push((id.to_string(), error.text));
                    }
                    _ => batches.extend(batch.chunks(batch.len().div_ceil(2))),
                }

                connection.rollback().await?;
                connection.begin().await?;
            }

            Ok(others)
        })
        .await
    }
}

/// Appends the clauses that select the first `limit` rows of a part by ID.
fn restrict(schema: Schema<'_>, part: &Part, range: Option<CreationRange>, limit: usize, query: &mut Query) {
    let id = &schema.file.orders.id.text;

    query.text(&format!(" where {id}\n is not null"));
    part.restrict(schema, query);
    if let Some(range) = range {
        restrict_to_range(schema, range, query);
    }
    query.text(&format!(" order by {id}\n limit {limit}"));
}

fn restrict_to_range(Schema { file, columns }: Schema<'_>, range: CreationRange, query: &mut Query) {
    let created = &file.orders.created;

    if let Some(since) = range.since {
        columns.add_created_since(created, since, query.text(" and "));
    }
    if let Some(until) = range.until {
        columns.add_created_since(created, until, query.text(" and (("));
        columns.add_created_since(created, UNDATED_FROM, query.text(") is not true or "));
        query.text(")");
    }
}
