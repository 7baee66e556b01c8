//! Background task that tracks the shop's pending orders during a watch, and arms them at its start and end.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use order::{Deadline, OrderId};
use store::{
    Blocker, BlockerKind, Mode, Orders as _, PendingOrder, PostgresStore, StoreError, WatchLog, WatchPeriod,
    watch_period,
};
use time::OffsetDateTime;
use trace::Throttle;

use crate::{OrderReader, WatchingStore};

/// `Follower` is a background task that runs while its process leads the sweep. During a watch it lists the pending
/// orders, and reads overdue ones again until the shop has ended them. When a watch starts, and when it ends with the
/// switch to closing, the follower gives the pending orders timeouts, so that they are handled on time even if the shop
/// has sent no message.
pub struct Follower {
    reader: OrderReader,
    log: WatchLog,
    is_leader: Box<dyn Fn() -> bool + Send + Sync>,
    discovery: OrderDiscovery,
    warnings: Throttle,
}

/// Task that finds the pending orders during a watch and gives them timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderDiscovery {
    /// The follower lists them itself.
    Follower,
    /// [`remote::OrderSearch`] runs alongside the follower and finds them.
    Search,
}

/// Time between two polls for orders that are to be read.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// Time between two checks whether this process has become the leader.
const LEADER_CHECK_EVERY: Duration = Duration::from_millis(100);

/// Pause after an error.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Number of orders that are read at a time.
const READ_MAX: usize = 256;

/// Minimum time between two lists of all pending orders.
const LIST_EVERY: Duration = Duration::from_secs(5);

/// Pause after a list, as a multiple of the time that the shop took to return it. It limits the load on the shop.
const PAUSE_FACTOR: u32 = 50;

impl Follower {
    /// Returns a follower that starts with [`Follower::run`], and works while `is_leader` returns true.
    #[must_use]
    pub fn new(
        reader: OrderReader,
        discovery: OrderDiscovery,
        is_leader: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        let log = WatchLog::new(reader.client().clone());
        Self {
            reader,
            log,
            is_leader: Box::new(is_leader),
            discovery,
            warnings: Throttle::default(),
        }
    }

    /// Works until the future is dropped. After the switch to closing, it ends once the orders have their timeouts.
    pub async fn run(self, period: WatchPeriod) {
        if period.mode() == Mode::Closing {
            loop {
                self.wait_until_leader().await;
                match self.arm(&period).await {
                    Ok(()) => return,
                    Err(error) => self.log_and_back_off(&error).await,
                }
            }
        }

        tokio::join!(self.list_repeatedly(period), self.read_repeatedly());
    }

    /// Gives timeouts to the orders that were pending at the switch to closing, unless another leader has done so.
    async fn arm(&self, period: &WatchPeriod) -> Result<(), StoreError> {
        let stored = watch_period(self.reader.client()).await?;
        if stored.is_none_or(|period| period.is_armed) {
            return Ok(());
        }

        match self.reader.pending().await? {
            Some(pending) => self.log.arm(&pending, period.first_deadline()).await?,
            // If the shop lists no orders, nothing else would find its old ones, so all that the watch has recorded
            // get a timeout. Those that were long overdue at the switch stay open nevertheless.
            None => {
                let recorded = self.log.pending().await?;
                self.log.arm(&recorded, OffsetDateTime::UNIX_EPOCH).await?;
            }
        }

        self.log.record_armed(period).await
    }

    async fn list_repeatedly(&self, period: WatchPeriod) -> Infallible {
        let mut known = HashMap::new();
        loop {
            self.wait_until_leader().await;

            match self.list(&period, &mut known).await {
                Ok(read_time) => {
                    let pause = read_time.saturating_mul(PAUSE_FACTOR).max(LIST_EVERY);
                    tokio::time::sleep(pause).await;
                }
                Err(error) => self.log_and_back_off(&error).await,
            }
        }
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

        *known = pending.into_iter().map(|order| (order.id, order.deadline)).collect();
        Ok(read_time)
    }

    async fn read_repeatedly(&self) -> Infallible {
        let store = WatchingStore::new(self.reader.clone());
        loop {
            self.wait_until_leader().await;

            let started = Instant::now();
            match self.read(&store).await {
                // More orders may wait. The pause is as long as the reading, to limit the load on the shop.
                Ok(READ_MAX) => tokio::time::sleep(started.elapsed()).await,
                Ok(_) => tokio::time::sleep(POLL_EVERY).await,
                Err(error) => self.log_and_back_off(&error).await,
            }
        }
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

    async fn wait_until_leader(&self) {
        while !(self.is_leader)() {
            tokio::time::sleep(LEADER_CHECK_EVERY).await;
        }
    }

    /// Reports a failure, and waits before the next attempt.
    async fn log_and_back_off(&self, error: &StoreError) {
        if let Some(more) = self.warnings.lets_through(&error.to_string()) {
            tracing::warn!(%error, more, "pending orders cannot be listed or read");
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
