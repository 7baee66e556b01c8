//! The sweep for orders, which is the safety net for lost timeout messages.
//!
//! A round pages through all overdue orders and settles each page. Orders that need a gateway query go to a background
//! task, whose outcomes a later round collects. Orders that cannot be settled are skipped for a while (`back_off`).

use std::collections::HashMap;
use std::time::{Duration, Instant};

use order::{OrderId, ParkReason};
use store::{Actor, OverduePage, PageRequest, StoreError};
use tokio_util::sync::CancellationToken;

use super::gateway_sweep::{GatewaySweep, settle};
use super::incomplete_round::{IncompleteRound, SERVER_WAIT_MAX};
use super::sweep_back_off::{DELAYED_MAX, SweepBackOff};
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::gateway::gateway_queries::GATEWAY_TIME_MAX;
use crate::gateway::gateways::Gateways;
use crate::metrics::WorkerMetrics;
use crate::outcome::{Outcome, RetryTime};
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
    /// Maximum number of orders that a round hands over to `gateways`. The next rounds find the others.
    gateway_orders_max: usize,
}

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
            gateways: GatewaySweep::new(resolver(OrderSource::SweepGateway), context.clone()),
            context,
            store,
            metrics,
            back_off: SweepBackOff::default(),
            page_wait_max: SERVER_WAIT_MAX,
            // `back_off` can delay this many orders. If none of them can be settled, the next round therefore skips
            // them all and hands over others.
            gateway_orders_max: DELAYED_MAX,
        }
    }

    /// Settles all orders whose deadline passed longer ago than `grace`. Before each page, `check_lock` makes sure that
    /// no other process runs the sweep.
    pub(crate) async fn run_round<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        grace: Duration,
        orders_max: usize,
        check_lock: impl Fn() -> F,
    ) -> Result<(), IncompleteRound> {
        let outcomes = self.gateways.take_outcomes().await;
        self.record_outcomes(&outcomes).await;
        self.request_parking(&outcomes).await;

        let mut after = None;
        let mut at_gateway = Vec::new();
        self.back_off.start_round();
        let mut settle_wait_max = self.page_wait_max;

        let paging_result = loop {
            check_lock().await.map_err(IncompleteRound::LockLost)?;

            let request = PageRequest {
                grace,
                after,
                orders_max,
            };
            let page = match self.load_page(&request).await {
                Ok(page) => page,
                // The round does not return here, because ended orders are checked below even if no page can be loaded.
                Err(incomplete) => break Err(incomplete),
            };

            let outcomes = self.settle_page(&page.ids, &mut settle_wait_max).await?;
            self.record_outcomes(&outcomes).await;
            self.request_parking(&outcomes).await;

            for (id, outcome) in outcomes {
                if matches!(outcome, Outcome::HandedOver { .. }) && at_gateway.len() < self.gateway_orders_max {
                    at_gateway.push(id);
                }
            }

            self.back_off.found_overdue(&page.ids);
            after = page.next;
            if after.is_none() {
                break Ok(());
            }
        };

        let was_interrupted = matches!(paging_result, Err(IncompleteRound::Interrupted));
        if !was_interrupted {
            self.back_off.forget_settled();
        } else if !self.can_continue().await {
            // Loading ended orders postpones their next check, so they are not loaded while the order store is
            // unavailable.
            return paging_result;
        }

        self.gateways.settle_overdue(at_gateway);
        self.gateways.settle_ended(&self.store);
        self.report_delayed();
        paging_result
    }

    async fn load_page(&self, request: &PageRequest) -> Result<OverduePage, IncompleteRound> {
        let retry_until = self.context.retry_until.within(self.page_wait_max);
        let load = || self.store.inner.overdue(request);
        let page = retry_until
            .retry_all_errors("overdue orders cannot be looked up", load)
            .await?;

        page.ok_or(IncompleteRound::NoPages)
    }

    /// Settles the orders of a page that are not delayed. If the page runs out of time although the order store is
    /// ready, its orders are delayed, and `wait_max` is halved for the next page. A round in which every page is stuck
    /// therefore ends soon, and does not delay the next round of timers.
    async fn settle_page(
        &mut self,
        ids: &[OrderId],
        wait_max: &mut Duration,
    ) -> Result<HashMap<OrderId, Outcome>, Interrupted> {
        let now = Instant::now();
        let due: Vec<OrderId> = ids.iter().filter(|id| self.back_off.is_due(id, now)).cloned().collect();

        match settle(&self.resolver, due.clone(), &self.context, *wait_max).await {
            Err(Interrupted) if self.can_continue().await => {
                *wait_max /= 2;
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

    /// Requests that orders with invalid rows or rejected closes are parked, because they may have no message that
    /// would bring them to an operator. After an error, a later round tries again.
    async fn request_parking(&self, outcomes: &HashMap<OrderId, Outcome>) {
        let needs_operator = |outcome: &Outcome| {
            matches!(
                outcome,
                Outcome::Parked {
                    reason: ParkReason::UnreadableOrder | ParkReason::PaymentUnknown,
                    ..
                }
            )
        };
        let ids: Vec<OrderId> = outcomes
            .iter()
            .filter(|(_, outcome)| needs_operator(outcome))
            .map(|(id, _)| id.clone())
            .collect();

        if let Err(error) = self.store.inner.request_parking(&ids).await {
            tracing::warn!(%error, "orders that need an operator cannot be parked");
        }
    }

    /// Counts the orders that were settled, and delays those that were not.
    async fn record_outcomes(&mut self, outcomes: &HashMap<OrderId, Outcome>) {
        let mut settled = Vec::new();
        let now = Instant::now();
        for (id, outcome) in outcomes {
            match outcome {
                Outcome::HandedOver { .. } => {}
                Outcome::ReloadLater { when, .. } if *when == RetryTime::AT_ONCE => {}
                Outcome::Unrecorded
                | Outcome::Retried(_)
                | Outcome::Deferred(_)
                | Outcome::ReloadLater { .. }
                | Outcome::Parked { .. } => {
                    self.back_off.delay(id, now);
                }
                Outcome::Closed | Outcome::Paid => {
                    settled.push(id.clone());
                    self.back_off.remove(id);
                }
                Outcome::LatePayment
                | Outcome::Fired
                | Outcome::UnderWay
                | Outcome::Unchanged
                | Outcome::Waiting(_) => self.back_off.remove(id),
            }
        }

        if settled.is_empty() {
            return;
        }

        // If the order store cannot report which deadlines were moved into the past, every order counts as one whose
        // message was lost. An order whose message still waits in a lane for a retry is also counted as `rescued`.
        let backdated = self.store.inner.backdated(&settled).await.unwrap_or_default();
        let moved = backdated.len() as u64;
        let rescued = settled.len().saturating_sub(backdated.len()) as u64;
        self.metrics.rescued.inc_by(rescued);
        self.metrics.moved.inc_by(moved);

        if rescued > 0 {
            tracing::warn!(
                orders = rescued,
                "the sweep has settled orders whose messages did not arrive in time"
            );
        }
        if moved > 0 {
            tracing::info!(
                orders = moved,
                "the sweep has settled orders whose deadline was moved into the past, or whose payment was under way"
            );
        }
    }

    fn report_delayed(&self) {
        let orders = self.back_off.len();
        self.metrics
            .sweep_stuck_orders
            .set(i64::try_from(orders).unwrap_or(i64::MAX));
        if let Some(example) = self.back_off.example() {
            tracing::warn!(
                orders,
                %example,
                "orders are past their deadline and cannot be settled; `overdue order show` shows the reason"
            );
        }
    }
}

#[cfg(test)]
mod tests;
