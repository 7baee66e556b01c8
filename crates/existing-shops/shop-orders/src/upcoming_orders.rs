//! Copies the orders of a shop's service ahead of their deadline, so that they can get reminders.

use std::sync::Arc;
use std::time::{Duration, Instant};

use database::Client;
use order::{OrderId, OrderStatus};
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::orders::remote::{RemoteOrderTable, ShopSearch};
use store::orders::sync_apart;
use time::OffsetDateTime;

use crate::{RemoteStore, ShopService};

/// `UpcomingOrders` regularly lists the orders of a shop's service that are due soon, and copies them into Overdue's
/// database, where reminders are found. Without it, Overdue would first see an order at its deadline, which is too late
/// for a reminder.
pub struct UpcomingOrders {
    service: Arc<ShopService>,
    store: RemoteStore,
    /// Overdue's copy of the orders, with which the listed orders are compared.
    copies: ShopSearch,
    /// Time from the first reminder to the deadline.
    remind_before: Duration,
    /// Pause before the current listing.
    pause: Duration,
}

/// Minimum pause between two listings.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Pause after a failed listing.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// Pause after a listing, as a multiple of the time that it took. It limits the load on the shop's service.
const PAUSE_FACTOR: u32 = 20;

/// Extra time by which a listing looks ahead. If this process dies, the copied orders then suffice until another
/// process has taken over the sweep.
const MARGIN: Duration = Duration::from_mins(1);

/// Maximum number of orders that are compared with their rows at a time.
const ORDERS_MAX: usize = 2048;

impl Periodic for UpcomingOrders {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::UpcomingOrders, PAUSE_MIN)
            .on_leader()
            .retry_after(RETRY_DELAY)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        // The listing must include every order whose first reminder is due before the next listing. The pause counts
        // twice, because the next one may be longer.
        let time = self.remind_before + self.pause * 2 + MARGIN;
        let elapsed = self
            .record_due_within(time, progress)
            .await
            .inspect_err(|_| self.pause = RETRY_DELAY)?;

        self.pause = PAUSE_MIN.max(elapsed * PAUSE_FACTOR);
        Ok(Next::After(self.pause))
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot find the orders that need a reminder");
    }
}

impl UpcomingOrders {
    /// Returns the loop for the orders of this service.
    #[must_use]
    pub fn new(service: Arc<ShopService>, client: &Client, remind_before: Duration) -> Self {
        let store = RemoteStore::new(service.clone(), RemoteOrderTable::new(client.clone()));
        Self {
            service,
            store,
            copies: ShopSearch::new(client.clone()),
            remind_before,
            pause: PAUSE_MIN,
        }
    }

    /// Lists the orders that are due within `time`, and loads those that are new or have another deadline.
    /// `RemoteStore` writes each order that it loads into Overdue's copy. Returns how long the listing took.
    async fn record_due_within(&self, time: Duration, progress: &Progress) -> Result<Duration, StoreError> {
        let started = Instant::now();
        let missing_feature = || StoreError::Misconfigured("the shop's service lacks the feature `overdue`".to_owned());
        let mut listed = self.service.due_within(time).await?.ok_or_else(missing_feature)?;
        let elapsed = started.elapsed();

        let now = OffsetDateTime::now_utc();
        listed.retain(|order| !order.deadline.is_past(now));

        for part in listed.chunks(ORDERS_MAX) {
            let ids: Vec<&OrderId> = part.iter().map(|order| &order.id).collect();
            let known = self.copies.known(&ids).await?;

            let changed: Vec<OrderId> = part
                .iter()
                .filter(|order| known.get(&order.id) != Some(&(OrderStatus::Pending, order.deadline)))
                .map(|order| order.id.clone())
                .collect();
            sync_apart(&self.store, &changed).await?;
            progress.step();
        }

        Ok(elapsed)
    }
}
