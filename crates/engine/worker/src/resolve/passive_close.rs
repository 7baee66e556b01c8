//! The passive close: an overdue order is settled before its message arrives, because a client reads or checks the
//! order, or an operator requests its close.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use moka::sync::Cache;
use order::{Attempts, OrderId};
use parking_lot::Mutex;
use store::orders::Actor;
use support::boxed;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::Span;

use super::handler::Context;
use super::order_source::OrderSource;
use super::resolver::Resolver;
use super::shared_store::SharedStore;
use super::unknown_orders::UnknownOrders;
use crate::call::retry_until::RetryUntil;
use crate::gateway::gateway_queries::GATEWAY_TIME_MAX;
use crate::gateway::gateways::Gateways;
use crate::metrics::WorkerMetrics;
use crate::outcome::OrderOutcome;

/// `PassiveClose` settles single orders in the same way as messages do. Nothing depends on its success, because the
/// message of the order, or the sweep, does the same later.
#[derive(Clone)]
pub struct PassiveClose {
    for_operators: Arc<Resolver>,
    for_reads: Arc<Resolver>,
    for_found_payments: Arc<Resolver>,
    retry_until: RetryUntil,
    metrics: WorkerMetrics,
    /// Orders that are being settled. Dropping the sender notifies the receivers of the end.
    in_progress: Arc<Mutex<HashMap<OrderId, watch::Receiver<()>>>>,
    /// Orders that could not be settled a moment ago. They are skipped, so that repeated requests do not query the
    /// gateway each time.
    failed: Cache<OrderId, ()>,
}

/// Reason for settling an order.
enum Cause {
    Read,
    Operator(Actor),
    FoundPayment,
}

/// Maximum number of orders that are settled at the same time. Others are left to their messages.
const IN_PROGRESS_MAX: usize = 16;

/// Time for which calls to the order store are retried. Queries to gateways have the limit `GATEWAY_TIME_MAX`.
const RETRY_TIME_MAX: Duration = Duration::from_secs(30);

/// Time for which an order is skipped after an attempt to settle it has failed.
const FAILED_FOR: Duration = Duration::from_secs(5);

const FAILED_MAX: u64 = 10_000;

impl PassiveClose {
    /// Returns a passive close that uses this order store and these gateways until `shutdown`.
    #[must_use]
    pub fn new(store: &SharedStore, gateways: &Gateways, shutdown: CancellationToken) -> Self {
        let metrics = gateways.metrics();
        let resolver = |source| Arc::new(Resolver::new(store, gateways, source, UnknownOrders::default()));

        Self {
            for_operators: resolver(OrderSource::Request),
            for_reads: resolver(OrderSource::Read),
            for_found_payments: resolver(OrderSource::FoundPayment),
            retry_until: RetryUntil::until_shutdown(shutdown, metrics.waits.clone()),
            metrics,
            in_progress: Arc::default(),
            failed: Cache::builder()
                .max_capacity(FAILED_MAX)
                .time_to_live(FAILED_FOR)
                .build(),
        }
    }

    /// Settles the order if its deadline has passed. Waits for `wait` at most; the work then continues in the
    /// background. Simultaneous requests for an order share the work. `by` is the author in the order log if an
    /// operator requests the close. The caller must load the order to see the result.
    #[boxed]
    pub async fn settle_if_due(&self, id: &OrderId, by: Option<Actor>, wait: Duration) {
        self.start_and_wait(id, by.map_or(Cause::Read, Cause::Operator), wait)
            .await;
    }

    /// Records a payment that a check has stored, also before the deadline. Waits like [`Self::settle_if_due`].
    pub(crate) async fn record_found_payment(&self, id: &OrderId, wait: Duration) {
        self.start_and_wait(id, Cause::FoundPayment, wait).await;
    }

    async fn start_and_wait(&self, id: &OrderId, cause: Cause, wait: Duration) {
        if let Some(mut finished) = self.start(id, cause) {
            // A timeout and a dropped sender are both expected.
            let _ = tokio::time::timeout(wait, finished.changed()).await;
        }
    }

    /// Starts to settle the order unless that is in progress. The receiver is notified of the end. `None` means that
    /// the order is left to its message.
    fn start(&self, id: &OrderId, cause: Cause) -> Option<watch::Receiver<()>> {
        let mut in_progress = self.in_progress.lock();
        if let Some(finished) = in_progress.get(id) {
            return Some(finished.clone());
        }

        // Only reads are skipped after a recent failure, because nothing else limits their rate.
        if in_progress.len() >= IN_PROGRESS_MAX || (matches!(cause, Cause::Read) && self.failed.contains_key(id)) {
            return None;
        }

        let (sender, finished) = watch::channel(());
        in_progress.insert(id.clone(), finished.clone());
        drop(in_progress);

        // "passive" is the actor that the order log shows for a change that a read or a check has caused.
        let (resolver, by) = match cause {
            Cause::Read => (&self.for_reads, Actor::on_timeout("passive")),
            Cause::FoundPayment => (&self.for_found_payments, Actor::on_timeout("passive")),
            Cause::Operator(actor) => (&self.for_operators, actor),
        };
        let context = Context {
            by,
            trace: trace::onward(&Span::current(), &[]),
            retry_until: self.retry_until.within(RETRY_TIME_MAX),
            gateway_time_max: GATEWAY_TIME_MAX,
        };

        let guard = InProgress {
            passive: self.clone(),
            id: id.clone(),
            _sender: sender,
        };
        tokio::spawn(self.clone().settle(Arc::clone(resolver), id.clone(), context, guard));
        Some(finished)
    }

    async fn settle(self, resolver: Arc<Resolver>, id: OrderId, context: Context, guard: InProgress) {
        let due = BTreeMap::from([(id.clone(), Attempts::default())]);
        let settled = resolver.settle(&due, &context).await.ok();

        match settled.and_then(|mut settled| settled.outcomes.remove(&id)) {
            Some(OrderOutcome::Closed | OrderOutcome::Paid) => {
                self.metrics.passively_settled.inc();
            }
            Some(OrderOutcome::Unchanged | OrderOutcome::Waiting(_)) => {}
            _ => self.failed.insert(id.clone(), ()),
        }

        drop(guard);
    }
}

/// Guard that removes an order from those in progress when it is dropped, even after a panic.
struct InProgress {
    passive: PassiveClose,
    id: OrderId,
    /// Wakes the waiting requests when it is dropped.
    _sender: watch::Sender<()>,
}

impl Drop for InProgress {
    fn drop(&mut self) {
        self.passive.in_progress.lock().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::{FakeStore, id};

    /// Returns a passive close without orders, which remembers failures without a time limit.
    fn passive() -> PassiveClose {
        let store = SharedStore::new(FakeStore::with(&[]));
        PassiveClose {
            failed: Cache::new(FAILED_MAX),
            ..PassiveClose::new(&store, &Gateways::none(), CancellationToken::new())
        }
    }

    #[tokio::test]
    async fn simultaneous_requests_share_the_work_and_their_number_is_limited() {
        // No work ends during this test, because it never yields.
        let passive = passive();
        let start = |number: usize| passive.start(&id(&number.to_string()), Cause::Read);
        let started: Vec<_> = (0..IN_PROGRESS_MAX).map(|number| start(number).unwrap()).collect();

        assert!(start(0).unwrap().same_channel(&started[0]));
        assert!(start(IN_PROGRESS_MAX).is_none());
    }

    #[tokio::test]
    async fn after_a_failure_only_an_operator_request_retries_the_order() {
        let passive = passive();
        let _ = passive.start(&id("unknown"), Cause::Read).unwrap().changed().await;

        assert!(passive.start(&id("unknown"), Cause::Read).is_none());
        assert!(
            passive
                .start(&id("unknown"), Cause::Operator(Actor::on_timeout("operator")))
                .is_some()
        );
    }
}
