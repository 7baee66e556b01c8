use std::sync::Arc;

use mysql::ShopDatabase;
use order::OrderId;
use store::{ServerTime, ShopSearch, StoreError};
use time::{Duration, OffsetDateTime};
use tokio::sync::Mutex;

/// `ReadAhead` reads the rows that closes will need, such as order items, from the shop's database shortly before the
/// deadline. A query without an index then does not delay the close, and serves several batches. Closes do not depend
/// on it, because they query any row that was not read ahead.
///
/// A round waits until shortly before the next deadline, and reads the rows of the orders that are due around it.
#[derive(Clone)]
pub(super) struct ReadAhead {
    database: Arc<ShopDatabase>,
    /// Overdue's copy of the orders, in which the next deadlines are found.
    orders: ShopSearch,
    /// Last deadline that a round has covered. The running round holds the lock.
    covered_until: Arc<Mutex<OffsetDateTime>>,
}

/// Maximum time for which a round waits for the next deadline. If no order is due within it, the round reads nothing.
const WAIT_MAX: Duration = Duration::seconds(3);

/// Time before the first deadline at which rows are read.
const LEAD: Duration = Duration::milliseconds(400);

/// Time from the first deadline of a round to its last. `ShopDatabase` uses rows for two seconds after they were read,
/// and [`LEAD`], this span and the closes themselves must fit into that time.
const SPAN: Duration = Duration::SECOND;

impl ReadAhead {
    pub(super) fn new(database: Arc<ShopDatabase>, orders: ShopSearch) -> Self {
        Self { database, orders, covered_until: Arc::new(Mutex::new(OffsetDateTime::UNIX_EPOCH)) }
    }

    /// Starts a round in the background unless one runs. Only closes start rounds, so an idle process reads nothing.
    pub(super) fn start_round(&self, shop_time: ServerTime) {
        if !self.database.gains_by_reading_ahead() {
            return;
        }
        let Ok(mut covered_until) = Arc::clone(&self.covered_until).try_lock_owned() else { return };
        let this = self.clone();
        tokio::spawn(async move {
            if let Err(error) = this.round(shop_time, &mut covered_until).await {
                tracing::debug!(%error, "the next due orders cannot be found");
            }
        });
    }

    async fn round(&self, shop_time: ServerTime, covered_until: &mut OffsetDateTime) -> Result<(), StoreError> {
        let now = shop_time.now();
        let next = self.orders.due_between(now.max(*covered_until), now + WAIT_MAX, 1).await?;
        let Some(first) = next.first().map(|order| order.deadline.instant()) else { return Ok(()) };
        *covered_until = first + SPAN;
        tokio::time::sleep((first - LEAD - shop_time.now()).try_into().unwrap_or_default()).await;
        // The range also reaches back by `SPAN`, because the new rows replace those of the previous round, whose last
        // orders may not be closed yet.
        let due = self.orders.due_between(first - SPAN, first + SPAN, ShopDatabase::PREFETCH_ORDERS_MAX).await?;
        let ids: Vec<OrderId> = due.into_iter().map(|order| order.id).collect();
        self.database.read_ahead(&ids).await;
        Ok(())
    }
}
