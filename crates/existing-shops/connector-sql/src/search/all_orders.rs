//! Lists orders of any status. The table is read by ID, so that each statement is short even if `created` has no index.

use std::collections::BTreeSet;

use order::OrderId;
use shop_file::Query;
use shop_types::{CreationRange, Listing};
use time::{Duration, OffsetDateTime};

use super::projection::is_row_error;
use super::table::{IDS_MAX, Part};
use crate::database::Database;
use crate::driver::{Fetch as _, SqlError};
use crate::full_reads::{LARGE_TABLE_ROWS, describe, missing_index};
use crate::orders::{Schema, add_to_listing};

/// Maximum number of orders per page.
const PAGE_ORDERS: usize = 8 * IDS_MAX;

/// Replaces [`PAGE_ORDERS`] if each run of the query `trades` reads a large table.
const LARGE_PAGE_ORDERS: usize = 32 * IDS_MAX;

/// Time from which a value of `created` means something else, such as infinity or the number 20261222100000.
const UNDATED_FROM: OffsetDateTime = OffsetDateTime::UNIX_EPOCH.saturating_add(Duration::seconds(10_000_000_000));

impl Database {
    /// Returns a page of the orders in this range whose IDs follow `after`.
    pub(crate) async fn list(&self, range: CreationRange, after: Option<&str>) -> Result<Listing, SqlError> {
        let mut page = self.page_ids(Some(range), after).await;
        if is_row_error(&page) {
            page = self.page_ids(None, after).await;
        }
        let (keys, next) = page?;

        let mut listing = Listing {
            next,
            ..Listing::default()
        };
        let mut ids = Vec::with_capacity(keys.len());
        for key in keys {
            match OrderId::new(&key) {
                Ok(id) => ids.push(id),
                Err(error) => listing.unreadable.push((key, error.to_string())),
            }
        }

        // For a single order without trades, MySQL would show an empty plan.
        if let Some(sample) = ids.last_chunk::<2>()
            && self.has_slow_trades.get().is_none()
        {
            // Some proxies do not explain statements, and the listing reports any other error.
            let is_slow = self.warn_of_full_reads(sample).await.unwrap_or(false);
            self.has_slow_trades.get_or_init(|| is_slow);
        }

        self.list_page(&ids, &mut listing).await?;
        Ok(listing)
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

    /// Returns the IDs of a page, and the ID after which the next page starts.
    async fn page_ids(
        &self,
        range: Option<CreationRange>,
        after: Option<&str>,
    ) -> Result<(Vec<String>, Option<String>), SqlError> {
        let id = &self.file.orders.id.text;
        let table = &self.file.orders.table.text;
        let limit = self.page_orders();

        self.read_orders(async |connection, schema| {
            let part = Part::after(connection, schema, after).await?;

            let mut query = Query::new(&format!("select {id}\n from {table}\n where {id}\n is not null"));
            part.restrict(schema, &mut query);
            if let Some(range) = range {
                restrict_to_range(schema, range, &mut query);
            }
            query.text(&format!(" order by {id}\n limit {limit}"));

            let rows = query.rows(connection).await?;
            let mut ids: Vec<String> = rows.iter().map(|row| row.at(0).to_string()).collect();
            let next = ids.get(limit - 1).cloned().or_else(|| part.last_id());

            ids.dedup();
            Ok((ids, next))
        })
        .await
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
            listing.orders.extend(page.orders);
            listing.unreadable.extend(page.unreadable);
            listing.paid_with.extend(page.paid_with);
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
            let mut listing = Listing::default();
            let prefix = connection.dialect().hash_join_prefix();

            let others = add_to_listing(connection, schema, ids, prefix, &mut listing).await?;
            Ok((listing, others))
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
                let result = add_to_listing(connection, schema, batch, "", listing).await;
                if !is_row_error(&result) {
                    others.extend(result?);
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
