//! The sweep for orders, which is the safety net for lost timeout messages.
//!
//! A round lists the overdue orders and settles them in pages, the most recent first, so that a backlog delays no other
//! order. Orders that need a gateway query go to background tasks, whose outcomes a later round collects. Orders that
//! cannot be settled are skipped for a while (`back_off`).

mod outcomes;

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, Instant};

use order::OrderId;
use store::StoreError;
use store::orders::{Actor, OverduePage, PageRequest};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use super::gateway_sweep::{GatewaySweep, settle};
use super::incomplete_round::{IncompleteRound, SERVER_WAIT_MAX};
use super::sweep_back_off::{DELAYED_MAX, SweepBackOff};
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::gateway::gateway_queries::GATEWAY_TIME_MAX;
use crate::gateway::gateways::Gateways;
use crate::metrics::WorkerMetrics;
use crate::outcome::{OrderOutcome, RetryTime};
use crate::resolve::handler::Context;
use crate::resolve::order_source::OrderSource;
use crate::resolve::resolver::Resolver;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::unknown_orders::UnknownOrders;

/// `OrderSweep` settles orders that are past their deadline, in rounds over all of them.
pub(crate) struct OrderSweep {
    store: SharedStore,
    /// Resolver for orders without a payment at a gateway. The others are handed over to `gateways`.
    resolver: Resolver,
    gateways: GatewaySweep,
    context: Context,
    metrics: WorkerMetrics,
    back_off: SweepBackOff,
    /// Maximum time during which a page of orders waits for the order store: to load the page, and to settle it.
    page_wait_max: Duration,
    /// Maximum number of orders that a round lists. The next rounds find the others.
    listed_max: usize,
    /// Orders that were tried by rounds that ran out of time. The next round continues with the others.
    tried: HashSet<OrderId>,
    /// Time between the two queries for a trade that its gateway does not find.
    not_found_gap: Duration,
    /// Sequence in which this process takes orders while it assists.
    shuffle: RandomState,
}

/// Part that a process has in a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    Lead,
    /// The process adds its rate limits to the leader's. It takes the orders in a random sequence, so that processes
    /// need no coordination and rarely query the same trade, which is harmless.
    Assist,
}

/// Work that is left after a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remainder {
    Nothing,
    /// Orders wait for their gateways.
    AtGateways,
    /// The round has run out of time.
    Pages,
}

/// Time after which a round starts no further page, so that the next one finds more recent orders and timers.
const ROUND_TIME_MAX: Duration = Duration::from_secs(10);

impl OrderSweep {
    pub(crate) fn new(store: SharedStore, gateways: &Gateways, shutdown: CancellationToken) -> Self {
        let metrics = gateways.metrics();
        let resolver = |source| Resolver::new(&store, gateways, source, UnknownOrders::default());
        let retry_until = RetryUntil::until_shutdown(shutdown, metrics.waits.clone());
        let context = Context {
            by: Actor::on_timeout("sweep"),
            trace: None,
            retry_until,
            gateway_time_max: GATEWAY_TIME_MAX,
        };

        Self {
            resolver: resolver(OrderSource::Sweep),
            gateways: GatewaySweep::new(resolver(OrderSource::SweepGateway), gateways.clone(), context.clone()),
            context,
            store,
            metrics,
            back_off: SweepBackOff::default(),
            page_wait_max: SERVER_WAIT_MAX,
            // `back_off` can delay this many orders. If none of them can be settled, the next round therefore skips
            // them all and lists others.
            listed_max: DELAYED_MAX,
            tried: HashSet::new(),
            not_found_gap: gateways.settings.rules.not_found_gap,
            shuffle: RandomState::new(),
        }
    }

    /// Sets the time before which the orders of the backlog were due.
    pub(crate) fn set_backlog_before(&mut self, before: Option<OffsetDateTime>) {
        self.resolver.backlog_before = before;
        self.gateways.resolver.backlog_before = before;
    }

    /// Leaves the orders that wait for their gateways to the leader.
    pub(crate) async fn stand_by(&mut self) {
        self.gateways.waiting.lock().sort(&[]);
        self.collect_outcomes().await;

        self.back_off = SweepBackOff::default();
        self.tried = HashSet::new();
        self.report_delayed();
    }

    /// Settles orders whose deadline passed longer ago than `grace`. Before each page, `check_lock` makes sure that
    /// this process may continue.
    pub(crate) async fn run_round<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        duty: Duty,
        grace: Duration,
        orders_max: usize,
        check_lock: impl Fn() -> F,
    ) -> Result<Remainder, IncompleteRound> {
        self.collect_outcomes().await;
        self.back_off.start_round();

        // The round continues after a failed page, because ended orders are checked even if no page can be loaded.
        let started_at = Instant::now();
        let mut listed = VecDeque::new();
        let listing = self.list(&mut listed, grace, orders_max, &check_lock).await;
        match listing {
            Err(IncompleteRound::LockLost(error)) => return Err(IncompleteRound::LockLost(error)),
            Err(IncompleteRound::Interrupted) => {
                // Loading ended orders postpones their next check, so they are not loaded while the order store is
                // unavailable.
                if !self.can_continue().await {
                    return Err(IncompleteRound::Interrupted);
                }
            }
            _ => self.back_off.forget_settled(),
        }

        let mut listed = Vec::from(listed);
        if duty == Duty::Assist {
            listed.sort_by_cached_key(|id| self.shuffle.hash_one(id));
        }

        // A long listing extends the round, so that most of the time is spent on closing.
        let ends_at = Instant::now() + ROUND_TIME_MAX + started_at.elapsed() * 2;
        let remainder = self.settle_listed(listed, orders_max, ends_at, &check_lock).await?;

        if duty == Duty::Lead {
            self.gateways.settle_ended(&self.store);
            self.report_delayed();
        }
        listing.map(|()| remainder)
    }

    /// Fills `listed` with the overdue orders that are not delayed, the most recent first.
    async fn list<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        listed: &mut VecDeque<OrderId>,
        grace: Duration,
        orders_max: usize,
        check_lock: impl Fn() -> F,
    ) -> Result<(), IncompleteRound> {
        let mut request = PageRequest {
            grace,
            after: None,
            orders_max,
        };

        loop {
            check_lock().await.map_err(IncompleteRound::LockLost)?;
            let page = self.load_page(&request).await?;
            self.back_off.found_overdue(&page.ids);

            let now = Instant::now();
            for id in page.ids {
                if self.back_off.is_due(&id, now) && !self.tried.contains(&id) {
                    listed.push_front(id);
                }
            }
            listed.truncate(self.listed_max);

            request.after = page.next;
            if request.after.is_none() {
                return Ok(());
            }
        }
    }

    /// Settles or hands over the listed orders, a page at a time, until `ends_at`.
    async fn settle_listed<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        listed: Vec<OrderId>,
        orders_max: usize,
        ends_at: Instant,
        check_lock: impl Fn() -> F,
    ) -> Result<Remainder, IncompleteRound> {
        let is_truncated = listed.len() == self.listed_max;
        let new: Vec<(usize, OrderId)> = {
            let mut waiting = self.gateways.waiting.lock();
            waiting.sort(&listed);
            listed
                .into_iter()
                .enumerate()
                .filter(|(_, id)| !waiting.contains(id))
                .collect()
        };

        let tried_before = self.tried.len();
        for page in new.chunks(orders_max) {
            check_lock().await.map_err(IncompleteRound::LockLost)?;

            let ids = page.iter().map(|(_, id)| id.clone()).collect();
            let outcomes = self.settle_page(ids).await?;
            self.gateways.settle_overdue(page, &outcomes);
            self.record_outcomes(&outcomes).await;

            // A slow hook skips the end of a page.
            let has_skipped = outcomes.values().any(is_skipped);
            let tried = outcomes.into_iter().filter(|(_, outcome)| is_final(outcome));
            self.tried.extend(tried.map(|(id, _)| id));
            if Instant::now() >= ends_at || (has_skipped && self.tried.len() > tried_before) {
                return Ok(Remainder::Pages);
            }
        }

        if is_truncated && self.tried.len() > tried_before {
            return Ok(Remainder::Pages);
        }

        self.tried = HashSet::new();
        let is_done = self.gateways.waiting.lock().is_empty();
        Ok(if is_done {
            Remainder::Nothing
        } else {
            Remainder::AtGateways
        })
    }

    async fn load_page(&self, request: &PageRequest) -> Result<OverduePage, IncompleteRound> {
        let retry_until = self.context.retry_until.within(self.page_wait_max);
        let load = || self.store.inner.overdue(request);
        let page = retry_until
            .retry_all_errors("overdue orders cannot be looked up", load)
            .await?;

        page.ok_or(IncompleteRound::NoPages)
    }

    /// Settles the orders of a page. If the page runs out of time although the order store is ready, its orders are
    /// delayed, so that the next round continues with other orders.
    async fn settle_page(&mut self, due: Vec<OrderId>) -> Result<HashMap<OrderId, OrderOutcome>, Interrupted> {
        match settle(&self.resolver, due.clone(), &self.context, self.page_wait_max).await {
            Err(Interrupted) if self.can_continue().await => {
                let now = Instant::now();
                for id in &due {
                    self.back_off.delay(id, now);
                }
                Ok(HashMap::new())
            }
            settled => settled,
        }
    }

    /// Returns true if the round can continue after an interruption: there is no shutdown, and the order store is up.
    async fn can_continue(&self) -> bool {
        !self.context.retry_until.shutdown().is_cancelled() && self.store.inner.ready().await.is_ok()
    }
}

/// Returns true if neither a gateway task nor the back-off schedules another attempt at the order.
fn is_final(outcome: &OrderOutcome) -> bool {
    matches!(
        outcome,
        OrderOutcome::Closed
            | OrderOutcome::Paid
            | OrderOutcome::LatePayment
            | OrderOutcome::UnderWay
            | OrderOutcome::Unchanged
            | OrderOutcome::Waiting(_)
    )
}

/// Returns true if the order's batch had no time left for it.
fn is_skipped(outcome: &OrderOutcome) -> bool {
    matches!(outcome, OrderOutcome::ReloadLater { when, .. } if *when == RetryTime::AT_ONCE)
}

#[cfg(test)]
mod tests;
