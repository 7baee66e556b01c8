//! Safety net for copies of remote orders that stay pending long after their deadline.

use std::time::{Duration, Instant};

use order::OrderId;
use parking_lot::Mutex;
use store::StoreError;
use store::orders::remote::RemoteOrderTable;
use store::orders::{PageCursor, PageRequest, TimeoutRecords as _};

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

/// Pause after a scan that has skipped the backlog. Orders that the shop has ended remain there, and must be loaded
/// before the backlog counts as stuck.
const BACKLOG_PAUSE: Duration = Duration::from_mins(1);

impl MissedOrders {
    /// Returns the next page of orders, or nothing during the pause after the last page.
    pub(crate) async fn next(&self, table: &RemoteOrderTable, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let Position { after, not_before } = self.0.lock().clone();

        // The sweep is working through the backlog, so loading its orders here would double their gateway calls.
        let after_backlog = table.after_backlog().await?;
        let pause = if after_backlog.is_some() { BACKLOG_PAUSE } else { PAUSE };

        // A backlog also ends a long pause that began before its release.
        let now = Instant::now();
        if not_before.is_some_and(|not_before| now < not_before && not_before <= now + pause) {
            return Ok(Vec::new());
        }

        let request = PageRequest {
            grace: GRACE,
            after: after.or(after_backlog),
            orders_max,
        };
        let (ids, after) = match table.store().overdue(&request).await? {
            Some(page) => (page.ids, page.next),
            None => (Vec::new(), None),
        };

        let not_before = after.is_none().then(|| Instant::now() + pause);
        *self.0.lock() = Position { after, not_before };
        Ok(ids)
    }
}
