use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use order::OrderId;
use store::{OrderStore as _, PageCursor, PageRequest, RemoteOrderTable, StoreError};

/// `MissedOrders` pages through the orders that Overdue's copy still has as pending past their deadline, so that the
/// sweep loads them from the shop again. Their messages may be lost or parked, and the shop does not report orders that
/// it has ended itself.
#[derive(Default)]
pub(crate) struct MissedOrders(Mutex<Position>);

#[derive(Clone, Default)]
struct Position {
    /// End of the last page. `None` means that the next page is the first.
    after: Option<PageCursor>,
    /// End of the pause after a complete scan.
    not_before: Option<Instant>,
}

/// Time after its deadline before an order counts as missed. Until then, its message or the sweep, which lists the
/// overdue orders at the shop, is expected to settle it.
const GRACE: Duration = Duration::from_mins(2);

/// Pause between two complete scans.
const PAUSE: Duration = Duration::from_mins(10);

impl MissedOrders {
    /// Returns the next part of the orders, or nothing during the pause after the last part.
    pub(crate) async fn next(&self, table: &RemoteOrderTable, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let Position { after, not_before } = self.position().clone();
        if not_before.is_some_and(|not_before| Instant::now() < not_before) {
            return Ok(Vec::new());
        }
        let page = table
            .store()
            .overdue(&PageRequest {
                grace: GRACE,
                after,
                orders_max,
            })
            .await?;
        let (ids, after) = page.map_or_else(Default::default, |page| (page.ids, page.next));
        let not_before = after.is_none().then(|| Instant::now() + PAUSE);
        *self.position() = Position { after, not_before };
        Ok(ids)
    }

    fn position(&self) -> MutexGuard<'_, Position> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
