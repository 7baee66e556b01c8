use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use database::ServerTime;
use order::{Attempts, TimeoutId};
use store::orders::Actor;
use trace::TraceParent;

use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::outcome::BatchOutcome;

/// `Handler` settles the orders, or fires the timers, of one kind of timeout.
#[async_trait]
pub(crate) trait Handler: Send + Sync {
    /// Handles a batch, given with its attempts so far, until the outcome of each order or timer is decided.
    async fn handle(
        &self,
        due: &BTreeMap<TimeoutId, Attempts>,
        context: &Context,
    ) -> Result<BatchOutcome<TimeoutId>, Interrupted>;

    /// Waits until the order store is ready, because no message could be handled without it. Returns the order store's
    /// time unless the order store is too busy to report it.
    async fn wait_until_ready(&self, retry_until: &RetryUntil) -> Result<Option<ServerTime>, Interrupted>;

    /// Returns the pause before the next batch while no gateway can be queried, or while every order fails. `None`
    /// means that no pause is needed.
    fn pause_needed(&self) -> Option<Duration>;
}

/// `Context` is what the orders or timers of a batch have in common.
#[derive(Debug, Clone)]
pub(crate) struct Context {
    /// Author of changes in the order log.
    pub(crate) by: Actor,
    pub(crate) trace: Option<TraceParent>,
    pub(crate) retry_until: RetryUntil,
    /// Time limit for querying gateways. Orders without a response by then are deferred.
    pub(crate) gateway_time_max: Duration,
}
