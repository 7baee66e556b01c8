use order::OrderId;

use super::columns::Columns;
use super::database::ShopDatabase;
use super::load::padded_ids;
use super::prefetched_rows::PrefetchedRows;
use super::scans::{RangedSelects, Scan};
use crate::connection::ShopError;

/// Reads the rows that closes change for many orders at once, before their transactions. That concerns only queries
/// without an index, which take as long for one order as for a thousand.
pub(super) struct Prefetch<'a> {
    database: &'a ShopDatabase,
    /// Queries without an index, as soon as they are known.
    scans: Option<Vec<Scan<'a>>>,
    rows: Option<PrefetchedRows>,
}

/// Maximum number of orders whose rows are read at once.
const ORDERS_MAX: usize = 2048;

impl<'a> Prefetch<'a> {
    pub(super) fn new(database: &'a ShopDatabase) -> Self {
        Self { database, scans: None, rows: None }
    }

    /// Returns the rows of a transaction with these orders. They are read together with those of the orders that `next`
    /// returns. A single transaction reads its rows itself.
    pub(super) async fn rows(
        &mut self,
        ids: &[OrderId],
        next: impl FnOnce() -> Vec<OrderId>,
    ) -> Option<&PrefetchedRows> {
        let has_scans = self.scans.as_ref().is_none_or(|scans| !scans.is_empty());
        if has_scans && !self.rows.as_ref().is_some_and(|rows| rows.has(ids)) {
            let next = next();
            // If reading fails, the transaction reads its rows as well, and reports the problem.
            self.rows = if next.is_empty() { None } else { self.read(ids, &next).await.ok().flatten() };
        }
        self.rows.as_ref()
    }

    async fn read(&mut self, first: &[OrderId], next: &[OrderId]) -> Result<Option<PrefetchedRows>, ShopError> {
        let (database, all) = (self.database, [first, next].concat());
        let (file, ids) = (&database.file, &all[..all.len().min(ORDERS_MAX.max(first.len()))]);
        let _turn = database.turns.next().await;
        let reading = database.connections.call(async |connection| {
            let columns = database.columns.get_or_try_init(|| Columns::read(connection, file)).await?;
            let scans = match self.scans.take() {
                Some(scans) => scans,
                None => Scan::find(connection, file, &padded_ids(*columns, first)).await?,
            };
            let scans = self.scans.insert(scans);
            if scans.is_empty() {
                return Ok(None);
            }
            let selects = database.ranged_selects.get_or_try_init(|| RangedSelects::read(connection, file)).await?;
            PrefetchedRows::read(connection, file, columns, scans, selects, ids).await.map(Some)
        });
        reading.await
    }
}
