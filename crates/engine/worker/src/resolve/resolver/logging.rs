//! The resolver's log messages, and its entries in the step log that operators read per order.

use std::collections::HashMap;
use std::time::Instant;

use order::OrderId;
use store::monitoring::{OrderStep, StepLog};
use store::orders::{ClosedOrder, ItemReply, Reply};
use trace::Throttle;

use crate::outcome::OrderOutcome;
use crate::resolve::batch_progress::BatchProgress;

#[derive(Clone)]
pub(super) struct Logger {
    step_log: StepLog,
    warnings: Throttle,
}

impl Logger {
    pub(super) fn new(step_log: StepLog) -> Self {
        Self {
            step_log,
            warnings: Throttle::default(),
        }
    }

    pub(super) fn warn_about_stock(&self, id: &OrderId, closed: &ClosedOrder) {
        if let Some(skus) = &closed.without_stock
            && self.warnings.lets_through("without stock").is_some()
        {
            tracing::warn!(
                order = %id,
                skus,
                "an order was closed, but some of its stock was not returned: the SKU does not exist, \
                 or the quantity is null"
            );
        }
    }

    pub(super) fn log_locked<T>(&self, reply: &Reply<T>) {
        for (id, item) in &reply.items {
            if let ItemReply::Locked(why) = item {
                self.log_blocked(id, why);
            }
        }
    }

    /// Records why an order stays open, for `overdue order show` and the console.
    fn log_blocked(&self, id: &OrderId, why: &str) {
        self.step_log.record(
            OrderStep::Blocked,
            Instant::now(),
            "worker",
            [id.as_str()].into_iter(),
            why,
        );
    }

    /// Logs the outcomes that an operator may have to act on.
    pub(super) fn log_outcomes(&self, batch: &BatchProgress<'_, OrderId>) {
        let mut deferred: HashMap<&str, Vec<&OrderId>> = HashMap::new();
        for (id, outcome) in &batch.result.outcomes {
            match outcome {
                OrderOutcome::LatePayment => {
                    tracing::info!(
                        order = %id,
                        "a payment arrived after its order had ended; `overdue refunds list` shows its outcome"
                    );
                }
                OrderOutcome::Retried(why) if self.warnings.lets_through(&why.to_string()).is_some() => {
                    tracing::warn!(
                        order = %id,
                        %why,
                        "the payment of an order is not clear yet; its gateway is queried again later"
                    );
                }
                OrderOutcome::Unrecorded => {
                    self.log_blocked(
                        id,
                        "the gateway has received its payment, but the shop has not recorded it",
                    );
                }
                OrderOutcome::Deferred(why) => {
                    self.log_blocked(id, why);
                    deferred.entry(why).or_default().push(id);
                }
                _ => {}
            }
        }

        for (reason, orders) in batch.parked() {
            let (example, detail) = orders[0];
            tracing::error!(
                orders = orders.len(),
                %example,
                %reason,
                detail,
                "orders are parked; an operator must review them"
            );
        }

        for (why, orders) in deferred {
            if self.warnings.lets_through(why).is_some() {
                tracing::warn!(
                    orders = orders.len(),
                    example = orders[0].as_str(),
                    why,
                    "orders wait because their payment gateway is unavailable"
                );
            }
        }
    }
}
