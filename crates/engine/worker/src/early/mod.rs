//! Finds payments whose notification was lost, before the deadline. This file is the loop, which gives each gateway a
//! task, so that a slow one delays no other. `due_queries` is that task, and `trade_search` makes its calls.
//!
//! An early query uses no message: `migrations/functions/early_queries.sql` schedules it. It only stores the payment.
//! The shop's callback then has half a minute, after which the order is settled as at its deadline. Payments that other
//! queries find take the same path (`resolve/resolver/head_start.rs`), and so do retries of one that could not be
//! recorded. A dry run must not write `payments`, so it schedules its queries per order
//! (`store/src/watch/early_queries.rs`).

mod due_queries;
pub(crate) mod trade_search;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use store::StoreError;
use support::boxed;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::due_queries::DueQueries;
use crate::gateway::gateway_queries::resume_panic;
use crate::gateway::gateways::Gateways;
use crate::resolve::shared_store::SharedStore;

const POLL_EVERY: Duration = Duration::from_secs(1);

/// Makes the early queries, and records the payments that they find, until shutdown. Any number of processes can do so
/// at the same time.
#[boxed]
pub async fn query_early(store: SharedStore, gateways: Gateways, runner: Runner, shutdown: CancellationToken) {
    let queries = EarlyQueries {
        due: Arc::new(DueQueries::new(store, gateways.clone(), shutdown)),
        gateways,
        tasks: JoinSet::new(),
        busy: HashSet::new(),
    };

    runner.run(queries).await.tasks.join_all().await;
}

struct EarlyQueries {
    due: Arc<DueQueries>,
    gateways: Gateways,
    /// Each task returns the name of its gateway, and the number of its claims.
    tasks: JoinSet<(String, Result<usize, StoreError>)>,
    /// Gateways that have a task.
    busy: HashSet<String>,
}

impl Periodic for EarlyQueries {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::EarlyQueries, POLL_EVERY).jittered()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let mut next = Ok(Next::Idle);
        while let Some(joined) = self.tasks.try_join_next() {
            let Ok((gateway, result)) = joined.map_err(resume_panic) else {
                continue;
            };

            self.busy.remove(&gateway);
            if !matches!(result, Ok(0)) {
                next = next.and(result).map(|_| Next::Scheduled);
            }
        }

        for gateway in self.gateways.names() {
            if self.busy.insert(gateway.clone()) {
                let due = Arc::clone(&self.due);
                self.tasks.spawn(async move {
                    let result = due.run(&gateway).await;
                    (gateway, result)
                });
            }
        }

        next
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "trades cannot be queried before their deadline");
    }
}
