//! Leaves a new payment to the shop's own callback, which may be working on the order without a lock. If Overdue
//! recorded the payment at the same time, the goods could be sent twice.
//!
//! Every payment that a query finds passes this step. The order stays open, and the order store schedules the query
//! that records the payment if the shop has not done so by then.

use std::collections::HashSet;

use order::OrderId;

use super::Resolver;
use crate::call::isolate_failures::may_be_caused_by_orders;
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::outcome::OrderOutcome;
use crate::resolve::batch_progress::BatchProgress;
use crate::resolve::plan::Plan;

const PROBLEM: &str = "found payments cannot be stored";

impl Resolver {
    /// Removes the payments that must wait from the plan, and adds the outcomes of their orders.
    pub(super) async fn give_head_start(
        &self,
        plan: &mut Plan,
        batch: &BatchProgress<'_, OrderId>,
        retry_until: &RetryUntil,
    ) -> Result<(), Interrupted> {
        if plan.found.is_empty() {
            return Ok(());
        }

        let give = || self.store.inner.give_head_start(&plan.found);
        let result = retry_until.retry(PROBLEM, may_be_caused_by_orders, give).await?;

        let mut waiting = HashSet::new();
        for (index, payment) in plan.found.iter().enumerate() {
            let Some(id) = &payment.id else { continue };
            let outcome = match &result {
                Ok(must_wait) if must_wait[index] => OrderOutcome::Unrecorded,
                Ok(_) => continue,
                Err(error) => {
                    let why = format!("{PROBLEM}: {error}");
                    OrderOutcome::reload_when_unlocked(batch.attempts(id), why, batch.result.time.now())
                }
            };

            plan.outcomes.push((id.clone(), outcome));
            waiting.insert(id);
        }

        plan.pay.retain(|payment| !waiting.contains(&payment.id));
        Ok(())
    }
}
