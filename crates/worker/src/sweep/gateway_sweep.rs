use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use order::{Attempts, OrderId};
use tokio::task::JoinHandle;

use super::incomplete_round::SERVER_WAIT_MAX;
use crate::call::retry_until::Interrupted;
use crate::gateway::gateway_queries::{GATEWAY_TIME_MAX, resume_panic};
use crate::outcome::Outcome;
use crate::resolve::handler::{Context, Handler};
use crate::resolve::resolver::Resolver;
use crate::resolve::shared_store::SharedStore;

/// `GatewaySweep` settles the orders that `OrderSweep` hands over because their gateways must be queried. It works in
/// background tasks, so that a slow gateway does not delay the rounds of the sweep.
pub(crate) struct GatewaySweep {
    resolver: Arc<Resolver>,
    context: Context,
    /// Task for pending orders past their deadline. `take_outcomes` resets a task to `None` when it has finished.
    pub(super) overdue: Option<SettleTask>,
    /// Task for orders that have ended with an open payment. They have their own task, because they may be many
    /// and must not delay the pending orders.
    pub(super) ended: Option<SettleTask>,
}

/// Task that settles orders, and returns their outcomes.
type SettleTask = JoinHandle<HashMap<OrderId, Outcome>>;

/// Number of orders whose gateways are queried at the same time.
const BATCH_ORDERS: usize = 256;

/// Number of ended orders that are loaded at a time, and number of loads in a round.
const ENDED_ORDERS_MAX: usize = 1024;
const ENDED_LOADS_MAX: usize = 100;

impl GatewaySweep {
    pub(crate) fn new(resolver: Resolver, context: Context) -> Self {
        Self {
            resolver: Arc::new(resolver),
            context,
            overdue: None,
            ended: None,
        }
    }

    /// Starts to settle these orders. If the previous task is still running, they are skipped, and a later round finds
    /// them again.
    pub(crate) fn settle_overdue(&mut self, ids: Vec<OrderId>) {
        if ids.is_empty() || self.overdue.is_some() {
            return;
        }

        let resolver = Arc::clone(&self.resolver);
        let context = self.context.clone();
        self.overdue = Some(tokio::spawn(async move {
            let mut outcomes = HashMap::new();
            let _ = settle_batches(&resolver, &ids, &context, &mut outcomes).await;
            outcomes
        }));
    }

    /// Starts a task for the ended orders whose open payments are due for a query, unless the previous task is still
    /// running. Loading these orders postpones their next query, so none are loaded while no gateway is available.
    pub(crate) fn settle_ended(&mut self, store: &SharedStore) {
        if self.ended.is_some() || self.resolver.pause_needed().is_some() {
            return;
        }

        let resolver = Arc::clone(&self.resolver);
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

    /// Returns the outcomes of the tasks that have ended, and passes their panics on.
    pub(crate) async fn take_outcomes(&mut self) -> HashMap<OrderId, Outcome> {
        let mut outcomes = HashMap::new();
        for task in [&mut self.overdue, &mut self.ended] {
            if let Some(ended) = task.take_if(|task| task.is_finished()) {
                outcomes.extend(ended.await.map_err(resume_panic).unwrap_or_default());
            }
        }
        outcomes
    }
}

async fn settle_batches(
    resolver: &Resolver,
    ids: &[OrderId],
    context: &Context,
    outcomes: &mut HashMap<OrderId, Outcome>,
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
) -> Result<HashMap<OrderId, Outcome>, Interrupted> {
    let context = Context {
        retry_until: context.retry_until.within(wait_max),
        ..context.clone()
    };
    let due: BTreeMap<OrderId, Attempts> = ids.into_iter().map(|id| (id, Attempts::default())).collect();
    Ok(resolver.settle(&due, &context).await?.outcomes)
}
