//! Keeps the backlog of one gateway from delaying the orders of the others.
//!
//! All gateways share one due queue, in which a flash sale at a rate-limited gateway takes minutes. While one gateway
//! is behind, the orders of the others bypass that queue: a background task settles them immediately. So do
//! punctual orders of any gateway while late ones fill the queue, as after an outage.
//!
//! Nothing depends on that task. Each order still gets its message, only a little later. The message finds the order
//! closed, or else takes over with retries and parking, as it does when it is delivered again after a crash.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use database::ServerTime;
use order::{Attempts, OrderId, TimeoutId};
use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinSet;
use tracing::Instrument;

use super::handler::{Context, Handler};
use super::resolver::Resolver;
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::gateway::gateways::Gateways;
use crate::gateway::permits::BYPASS_MESSAGE_DELAY;
use crate::gateway::urgency::is_late;
use crate::outcome::{BatchOutcome, OrderOutcome, Recheck, RetryTime};

/// Handler of the payment queue, which lets orders bypass the gateway queue.
pub(crate) struct GatewayBypass {
    payment_resolver: Resolver,
    gateway_resolver: Resolver,
    gateways: Gateways,
    /// Dropping the handler cancels these tasks.
    tasks: Mutex<JoinSet<()>>,
}

#[async_trait]
impl Handler for GatewayBypass {
    async fn handle(
        &self,
        due: &BTreeMap<TimeoutId, Attempts>,
        context: &Context,
    ) -> Result<BatchOutcome<TimeoutId>, Interrupted> {
        let mut batch = self.payment_resolver.handle(due, context).await?;

        let behind = self.gateways_behind(&batch);
        if !behind.is_empty() {
            self.bypass(&behind, &mut batch, context);
        }
        Ok(batch)
    }

    async fn wait_until_ready(&self, retry_until: &RetryUntil) -> Result<Option<ServerTime>, Interrupted> {
        self.payment_resolver.wait_until_ready(retry_until).await
    }

    fn pause_needed(&self) -> Option<Duration> {
        self.payment_resolver.pause_needed()
    }
}

impl GatewayBypass {
    pub(crate) fn new(payment_resolver: Resolver, gateway_resolver: Resolver, gateways: Gateways) -> Self {
        Self {
            payment_resolver,
            gateway_resolver,
            gateways,
            tasks: Mutex::default(),
        }
    }

    /// Returns the names of the gateways that are behind, or will be with the orders that this batch hands over.
    fn gateways_behind(&self, batch: &BatchOutcome<TimeoutId>) -> Vec<String> {
        let mut arriving: HashMap<&String, usize> = HashMap::new();
        for outcome in batch.outcomes.values() {
            if let OrderOutcome::HandedOver { gateways, .. } = outcome {
                for name in gateways {
                    *arriving.entry(name).or_default() += 1;
                }
            }
        }

        let is_behind = |name: &String| {
            let arriving = arriving.get(name).copied().unwrap_or_default();
            self.gateways
                .client(name)
                .is_some_and(|client| client.backlog.check_behind(arriving, Instant::now()))
        };
        self.gateways.names().into_iter().filter(is_behind).collect()
    }

    /// Starts to settle the orders that would wait for late ones or for a gateway that they do not need, and delays
    /// their messages.
    fn bypass(&self, behind: &[String], batch: &mut BatchOutcome<TimeoutId>, context: &Context) {
        let when = RetryTime::at(batch.time.now() + BYPASS_MESSAGE_DELAY);
        let mut orders = BTreeMap::new();
        let mut permits = Vec::new();

        let has_late_backlog = behind
            .iter()
            .filter_map(|name| self.gateways.client(name))
            .any(|client| client.late_backlog.check_full(Instant::now()));
        let overtakes = |deadline| has_late_backlog && !is_late(deadline, batch.time.now());

        for (id, outcome) in &batch.outcomes {
            if let OrderOutcome::HandedOver { deadline, gateways } = outcome
                && (overtakes(*deadline) || behind.iter().any(|name| !gateways.contains(name)))
                && let Some(id) = id.order()
                && let Some(order_permits) = self.acquire_permits(gateways)
            {
                permits.extend(order_permits);
                orders.insert(id.clone(), Attempts::default());
                batch.rechecks.push(Recheck {
                    id: id.clone(),
                    deadline: *deadline,
                    attempts: Attempts::default(),
                    when,
                });
            }
        }
        if orders.is_empty() {
            return;
        }

        batch
            .outcomes
            .retain(|id, _| !id.order().is_some_and(|id| orders.contains_key(id)));
        self.settle_in_background(orders, permits, context.clone());
    }

    /// Returns `None` if one of the gateways has no room, or is not configured in this process.
    fn acquire_permits(&self, gateways: &[String]) -> Option<Vec<OwnedSemaphorePermit>> {
        gateways
            .iter()
            .map(|name| self.gateways.client(name)?.permits.try_bypass())
            .collect()
    }

    fn settle_in_background(
        &self,
        orders: BTreeMap<OrderId, Attempts>,
        permits: Vec<OwnedSemaphorePermit>,
        context: Context,
    ) {
        let resolver = self.gateway_resolver.clone();
        let settle = async move {
            // The messages take care of every order that this leaves open.
            let _ = resolver.settle(&orders, &context).await;
            drop(permits);
        };

        // The set keeps finished tasks until they are joined.
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(settle.in_current_span());
    }
}

#[cfg(test)]
mod tests;
