//! Reads the rows that closes need, such as order items, before their transactions begin. This concerns only scans:
//! queries of the shop file that read a whole table, because it lacks an index.

use std::sync::Arc;
use std::time::Instant;

use order::OrderId;

use super::database::{ShopDatabase, TRANSACTION_ORDERS_MAX};
use super::prefetched_rows::PrefetchedRows;
use super::scans::{RangedSelects, Scan};

impl ShopDatabase {
    /// Maximum number of orders whose rows are read at once.
    pub const PREFETCH_ORDERS_MAX: usize = 2048;

    /// Returns true if `read_ahead` is worth calling. It is not if the last prefetch found an index for each query, or
    /// took so long that its rows would be too old at the orders' deadline.
    #[must_use]
    pub fn gains_by_reading_ahead(&self) -> bool {
        self.rows_ahead.is_useful()
    }

    /// Prefetches the rows of orders that are about to close, and caches them for the next calls of `close`. Does
    /// nothing if the orders fit into one transaction, which then reads its rows itself.
    pub async fn read_ahead(&self, ids: &[OrderId]) {
        if ids.len() > TRANSACTION_ORDERS_MAX {
            let (first, next) = ids.split_at(TRANSACTION_ORDERS_MAX);
            self.rows_ahead.replace(Prefetch::new(self, None).read(first, next)).await;
        }
    }
}

/// Reader for one call of `close`. It reads for many orders at once, because a scan takes as long for one order as for
/// a thousand.
pub(super) struct Prefetch<'a> {
    database: &'a ShopDatabase,
    /// Queries without an index. `None` until the first `read` has found them with `explain`.
    scans: Option<Vec<Scan<'a>>>,
    rows: Option<Arc<PrefetchedRows>>,
}

impl<'a> Prefetch<'a> {
    pub(super) fn new(database: &'a ShopDatabase, rows: Option<Arc<PrefetchedRows>>) -> Self {
        Self { database, scans: None, rows }
    }

    /// Returns the prefetched rows for a transaction that closes `ids`. If they are missing or too old, they are read
    /// together with the rows of the later transactions, whose orders `next` returns. `None` means that the transaction
    /// must read its rows itself, for example because no other transaction follows.
    pub(super) async fn rows(
        &mut self,
        ids: &[OrderId],
        next: impl FnOnce() -> Vec<OrderId>,
    ) -> Option<&PrefetchedRows> {
        let may_have_scans = self.scans.as_ref().is_none_or(|scans| !scans.is_empty());
        if may_have_scans && !self.rows.as_ref().is_some_and(|rows| rows.has(ids)) {
            let next = next();
            self.rows = if next.is_empty() { None } else { self.read(ids, &next).await };
        }
        self.rows.as_deref()
    }

    /// Runs the scans for the orders `first` of one transaction, and for as many of the orders `next` as the limit
    /// allows. Returns `None` if there are no scans, or after an error. The error is dropped, because the transaction
    /// then runs the same queries itself and reports it.
    async fn read(&mut self, first: &[OrderId], next: &[OrderId]) -> Option<Arc<PrefetchedRows>> {
        let (database, all) = (self.database, [first, next].concat());
        let (file, ids) = (&database.file, &all[..all.len().min(ShopDatabase::PREFETCH_ORDERS_MAX.max(first.len()))]);
        let _turn = database.turns.next().await;
        let begun = Instant::now();
        let reading = database.connections.call(async |connection| {
            let schema = database.schema(connection).await?;
            let scans = match self.scans.take() {
                Some(scans) => scans,
                None => Scan::find(connection, file, &schema.columns.padded_ids(first)).await?,
            };
            let scans = self.scans.insert(scans);
            if scans.is_empty() {
                return Ok(None);
            }
            let selects = database.ranged_selects.get_or_try_init(|| RangedSelects::read(connection, file)).await?;
            PrefetchedRows::read(connection, schema, scans, selects, ids).await.map(Some)
        });
        let rows = reading.await.ok()?;
        database.rows_ahead.note_reading(rows.is_some().then(|| begun.elapsed()));
        rows.map(Arc::new)
    }
}
