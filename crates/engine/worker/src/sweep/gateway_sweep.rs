use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use order::{Attempts, OrderId};
use parking_lot::Mutex;
use tokio::task::{JoinHandle, JoinSet};

use super::incomplete_round::SERVER_WAIT_MAX;
use super::waiting_orders::WaitingOrders;
use crate::call::retry_until::Interrupted;
use crate::gateway::gateway_queries::{GATEWAY_TIME_MAX, resume_panic};
use crate::gateway::gateways::Gateways;
use crate::outcome::OrderOutcome;
use crate::resolve::handler::{Context, Handler};
use crate::resolve::resolver::Resolver;
use crate::resolve::shared_store::SharedStore;

/// `GatewaySweep` settles the orders that `OrderSweep` hands over because their gateways must be queried. It works in
/// background tasks, so that a slow gateway does not delay the rounds of the sweep.
pub(crate) struct GatewaySweep {
    pub(super) resolver: Resolver,
    gateways: Gateways,
    context: Context,
    /// Pending orders past their deadline.
    pub(super) waiting: Arc<Mutex<WaitingOrders>>,
    /// Tasks that settle `waiting`.
    pub(super) overdue: JoinSet<()>,
    /// Task for orders that have ended with an open payment. They have their own task, because they may be many
    /// and must not delay the pending orders.
    pub(super) ended: Option<SettleTask>,
}

/// Task that settles orders, and returns their outcomes.
type SettleTask = JoinHandle<HashMap<OrderId, OrderOutcome>>;

/// Number of orders whose gateways are queried at the same time.
const BATCH_ORDERS: usize = 256;

/// Number of ended orders that are loaded at a time, and number of loads in a round.
const ENDED_ORDERS_MAX: usize = 1024;
const ENDED_LOADS_MAX: usize = 100;

impl GatewaySweep {
    pub(crate) fn new(resolver: Resolver, gateways: Gateways, context: Context) -> Self {
        Self {
            resolver,
            gateways,
            context,
            waiting: Arc::default(),
            overdue: JoinSet::new(),
            ended: None,
        }
    }

    /// Adds the orders of a page that were handed over to the lines of their gateways. Each order comes with its
    /// position in the round's list.
    pub(crate) fn settle_overdue(&mut self, page: &[(usize, OrderId)], outcomes: &HashMap<OrderId, OrderOutcome>) {
        let waiting = Arc::clone(&self.waiting);
        let mut waiting = waiting.lock();

        for (position, id) in page {
            if let Some(OrderOutcome::HandedOver { gateways, .. }) = outcomes.get(id)
                && let Some(gateway) = gateways.first()
                && waiting.add(gateway, *position, id.clone())
            {
                self.serve_line(gateway.clone());
            }
        }
    }

    /// Starts a task that settles the waiting orders of a gateway.
    fn serve_line(&mut self, gateway: String) {
        // A batch takes only seconds at the gateway's rate, because nothing can overtake its orders.
        let rate = self
            .gateways
            .client(&gateway)
            .and_then(|client| client.calls_per_second_max);
        let orders_max = rate.map_or(BATCH_ORDERS, |rate| BATCH_ORDERS.min(rate.get() as usize));

        let resolver = self.resolver.clone();
        let context = self.context.clone();
        let waiting = Arc::clone(&self.waiting);
        self.overdue.spawn(async move {
            let next_batch = || waiting.lock().take_batch(&gateway, orders_max);

            while let Some(batch) = next_batch() {
                let mut outcomes = HashMap::new();
                let result = settle_batches(&resolver, &batch, &context, &mut outcomes).await;
                waiting.lock().finish_batch(&batch, outcomes);

                if result.is_err() || context.retry_until.shutdown().is_cancelled() {
                    waiting.lock().sort(&[]);
                }
            }
        });
    }

    /// Starts a task for the ended orders whose open payments are due for a query, unless the previous task is still
    /// running. Loading these orders postpones their next query, so none are loaded while no gateway is available.
    pub(crate) fn settle_ended(&mut self, store: &SharedStore) {
        if self.ended.is_some() || self.resolver.pause_needed().is_some() {
            return;
        }

        let resolver = self.resolver.clone();
        let context = self.context.clone();
        let store = store.clone();
        self.ended = Some(tokio::spawn(async move {
            let mut outcomes = HashMap::new();
            for _ in 0..ENDED_LOADS_MAX {
                if resolver.pause_needed().is_some() {
                    break;
                }

                let retry_until = context.retry_until.within(SERVER_WAIT_MAX);
                let load = || store.inner.claim_open_payments(ENDED_ORDERS_MAX);
                let problem = "payments of ended orders cannot be looked up";
                let Ok(ids) = retry_until.retry_all_errors(problem, load).await else {
                    break;
                };

                if ids.is_empty() || settle_batches(&resolver, &ids, &context, &mut outcomes).await.is_err() {
                    break;
                }
            }
            outcomes
        }));
    }

    /// Returns the outcomes since the last call, and passes the panics of tasks on.
    pub(crate) async fn take_outcomes(&mut self) -> HashMap<OrderId, OrderOutcome> {
        while let Some(result) = self.overdue.try_join_next() {
            let _ = result.map_err(resume_panic);
        }

        let mut outcomes = self.waiting.lock().take_outcomes();
        if let Some(ended) = self.ended.take_if(|task| task.is_finished()) {
            outcomes.extend(ended.await.map_err(resume_panic).unwrap_or_default());
        }
        outcomes
    }
}

impl Drop for GatewaySweep {
    /// Lets the running batches end by themselves, because they may be in the middle of a close.
    fn drop(&mut self) {
        self.waiting.lock().sort(&[]);
        self.overdue.detach_all();
    }
}

async fn settle_batches(
    resolver: &Resolver,
    ids: &[OrderId],
    context: &Context,
    outcomes: &mut HashMap<OrderId, OrderOutcome>,
) -> Result<(), Interrupted> {
    for batch in ids.chunks(BATCH_ORDERS) {
        let wait_max = GATEWAY_TIME_MAX + SERVER_WAIT_MAX;
        let batch_outcomes = settle(resolver, batch.to_vec(), context, wait_max).await?;
        outcomes.extend(batch_outcomes);
    }
    Ok(())
}

/// Settles these orders, and waits for a server that is unavailable for `wait_max` at most.
pub(crate) async fn settle(
    resolver: &Resolver,
    ids: Vec<OrderId>,
    context: &Context,
    wait_max: Duration,
) -> Result<HashMap<OrderId, OrderOutcome>, Interrupted> {
    let context = Context {
        retry_until: context.retry_until.within(wait_max),
        ..context.clone()
    };
    let due: BTreeMap<OrderId, Attempts> = ids.into_iter().map(|id| (id, Attempts::default())).collect();
    Ok(resolver.settle(&due, &context).await?.outcomes)
}
