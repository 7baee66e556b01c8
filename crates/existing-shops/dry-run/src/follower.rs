//! Background task that tracks the shop's pending orders during a dry run, and arms them at its start and end.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use order::{Deadline, OrderId};
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use shop_orders::RemoteStore;
use store::StoreError;
use store::mode::{Mode, WatchPeriod, watch_period};
use store::money::EarlySchedule;
use store::orders::remote::{PendingOrder, RemoteOrderTable};
use store::orders::{Blocker, BlockerKind, Orders as _, PostgresStore, sync_apart};
use store::watch::WatchLog;
use support::boxed;
use time::OffsetDateTime;

use crate::{OrderReader, WatchingStore};

/// `Follower` is a background task that runs while its process leads the sweep. During a dry run it lists the pending
/// orders, and reads overdue ones again until the shop has ended them. When a dry run starts, and when it ends with the
/// switch to closing, the follower gives the pending orders timeouts, so that they are handled on time even if the shop
/// has sent no message.
pub struct Follower {
    reader: OrderReader,
    log: WatchLog,
    discovery: OrderDiscovery,
}

/// Task that finds the pending orders during a dry run and gives them timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderDiscovery {
    /// The follower lists them itself.
    Follower,
    /// [`shop_orders::OrderSearch`] runs alongside the follower and finds them.
    Search,
}

/// Time between two polls for orders that are to be read.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// Pause after an error.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Number of orders that are read at a time.
const READ_MAX: usize = 256;

/// Minimum time between two lists of all pending orders.
const LIST_EVERY: Duration = Duration::from_secs(5);

/// Pause after a list, as a multiple of the time that the shop took to return it. It limits the load on the shop.
const PAUSE_FACTOR: u32 = 50;

impl Follower {
    /// Returns a follower that starts with [`Follower::run`].
    #[must_use]
    pub fn new(reader: OrderReader, discovery: OrderDiscovery) -> Self {
        let log = WatchLog::new(reader.client().clone());
        Self { reader, log, discovery }
    }

    /// Works until shutdown. After the switch to closing, it ends once the orders have their timeouts.
    #[boxed]
    pub async fn run(self, period: WatchPeriod, runner: &Runner) {
        let follower = &self;
        if period.mode() == Mode::Closing {
            runner.run(GoLive { follower, period }).await;
            return;
        }

        let listing = Listing {
            follower,
            period,
            known: HashMap::new(),
        };
        let store = WatchingStore::new(self.reader.clone());
        tokio::join!(runner.run(listing), runner.run(Reading { follower, store }));
    }

    /// Gives timeouts to the orders that were pending at the switch to closing, unless another leader has done so.
    async fn arm(&self, period: &WatchPeriod) -> Result<(), StoreError> {
        let stored = watch_period(self.reader.client()).await?;
        if stored.is_none_or(|period| period.is_armed) {
            return Ok(());
        }

        self.start_early_queries().await?;

        match self.reader.pending().await? {
            Some(pending) => self.log.arm(&pending, period.first_deadline()).await?,
            // If the shop lists no orders, nothing else would find its old ones, so all that the dry run has recorded
            // get a timeout. Those that were long overdue at the switch stay open nevertheless.
            None => {
                let recorded = self.log.pending().await?;
                self.log.arm(&recorded, OffsetDateTime::UNIX_EPOCH).await?;
            }
        }

        self.log.record_armed(period).await
    }

    /// Starts the early queries of the orders that wait at the switch to closing.
    async fn start_early_queries(&self) -> Result<(), StoreError> {
        if !self.log.queries_early().await? {
            return Ok(());
        }

        // The queries may have been turned on during the dry run, which left `payments` as it was.
        let client = self.reader.client();
        EarlySchedule::restart_open_trades(client).await?;

        // The search copies the orders of a table with their trades, but a service does not announce its orders again.
        if let Some(shop) = self.reader.shop() {
            let store = RemoteStore::new(shop, RemoteOrderTable::new(client.clone()));
            sync_apart(&store, &self.log.waiting_in_service().await?).await?;
        }

        self.log.add_paid_trades().await
    }

    /// Records the pending orders that differ from the last list, and whether this database user could close them.
    /// Returns how long it took to read the orders.
    async fn list(&self, period: &WatchPeriod, known: &mut HashMap<OrderId, Deadline>) -> Result<Duration, StoreError> {
        let client = self.reader.client();
        let problem = PostgresStore::new(client.clone()).closing_problem().await?;
        self.log.record_closing_problem(problem.as_deref()).await?;

        if self.discovery == OrderDiscovery::Search {
            return Ok(Duration::ZERO);
        }

        let started = Instant::now();
        let Some(pending) = self.reader.pending().await? else {
            return Ok(started.elapsed());
        };
        let read_time = started.elapsed();

        let is_new = |order: &&PendingOrder| known.get(&order.id) != Some(&order.deadline);
        let new: Vec<PendingOrder> = pending.iter().filter(is_new).cloned().collect();

        // Only the orders of the first list get timeouts here. Later orders must get theirs from the shop, so that the
        // report shows whether the shop creates them.
        let is_first = watch_period(client).await?.is_some_and(|period| !period.is_armed);
        let arm_from = is_first.then(|| period.first_deadline());
        self.log.record_found(&new, &[], arm_from).await?;
        self.log.record_armed(period).await?;
        self.log.record_listed().await?;
        self.record_local_attempts(&pending).await?;

        *known = pending.into_iter().map(|order| (order.id, order.deadline)).collect();
        Ok(read_time)
    }

    /// Starts the early queries for the attempts that the shop has written into `payments`.
    async fn record_local_attempts(&self, pending: &[PendingOrder]) -> Result<(), StoreError> {
        if !self.reader.is_local() || !self.log.queries_early().await? {
            return Ok(());
        }

        for part in pending.chunks(READ_MAX) {
            let ids: Vec<&OrderId> = part.iter().map(|order| &order.id).collect();
            let attempts = self.log.new_local_attempts(&ids).await?;
            self.log.record_attempts(&attempts).await?;
        }
        Ok(())
    }

    /// Reads the orders whose turn has come, which records their state. Returns their number. A batch that is rejected
    /// or too slow is halved. A single order that is rejected is recorded as a blocker.
    async fn read(&self, store: &WatchingStore) -> Result<usize, StoreError> {
        let ids = self.log.claim_readings(READ_MAX).await?;
        let mut parts: Vec<&[OrderId]> = ids.chunks(READ_MAX).collect();

        while let Some(part) = parts.pop() {
            match store.sync(part, None).await {
                Ok(_) => {}
                Err(StoreError::Rejected(detail)) if part.len() == 1 => {
                    let blocker = Blocker {
                        id: part[0].clone(),
                        kind: BlockerKind::Order,
                        detail,
                    };
                    self.log.record_blockers(&[blocker]).await?;
                }
                Err(StoreError::Rejected(_) | StoreError::Slow(_)) if part.len() > 1 => {
                    let (first_half, second_half) = part.split_at(part.len() / 2);
                    parts.extend([first_half, second_half]);
                }
                Err(error) => return Err(error),
            }
        }

        Ok(ids.len())
    }
}

/// Loop that ends when the orders that were pending at the switch to closing have timeouts.
struct GoLive<'a> {
    follower: &'a Follower,
    period: WatchPeriod,
}

impl Periodic for GoLive<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::GoLive, RETRY_DELAY).on_leader()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        self.follower.arm(&self.period).await?;
        Ok(Next::Done)
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_failure(error, warning);
    }
}

/// Loop that lists the pending orders.
struct Listing<'a> {
    follower: &'a Follower,
    period: WatchPeriod,
    /// Result of the last list.
    known: HashMap<OrderId, Deadline>,
}

impl Periodic for Listing<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::DryRunListing, LIST_EVERY)
            .on_leader()
            .retry_after(RETRY_DELAY)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let read_time = self.follower.list(&self.period, &mut self.known).await?;
        Ok(Next::After(read_time.saturating_mul(PAUSE_FACTOR).max(LIST_EVERY)))
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_failure(error, warning);
    }
}

/// Loop that reads orders again that are overdue, or have a missed payment.
struct Reading<'a> {
    follower: &'a Follower,
    store: WatchingStore,
}

impl Periodic for Reading<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::DryRunReading, POLL_EVERY)
            .on_leader()
            .retry_after(RETRY_DELAY)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let started = Instant::now();
        Ok(match self.follower.read(&self.store).await? {
            // More orders may wait. The pause is as long as the reading, to limit the load on the shop.
            READ_MAX => Next::After(started.elapsed()),
            _ => Next::Scheduled,
        })
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_failure(error, warning);
    }
}

fn warn_of_failure(error: &StoreError, warning: Warning) {
    tracing::warn!(%error, more = warning.more, "pending orders cannot be listed or read");
}
