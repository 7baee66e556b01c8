//! Counts, delays and parks the orders of the sweep by their outcomes.

use std::collections::HashMap;
use std::time::Instant;

use order::{OrderId, ParkReason, RetryReason};

use super::{OrderSweep, is_skipped};
use crate::outcome::OrderOutcome;

impl OrderSweep {
    /// Records the outcomes of the orders whose gateways were queried since the last round.
    pub(super) async fn collect_outcomes(&mut self) {
        let outcomes = self.gateways.take_outcomes().await;
        self.record_outcomes(&outcomes).await;
    }

    /// Requests that orders with invalid rows or rejected closes are parked, because they may have no message that
    /// would bring them to an operator. After an error, a later round tries again.
    async fn request_parking(&self, outcomes: &HashMap<OrderId, OrderOutcome>) {
        let needs_operator = |outcome: &OrderOutcome| {
            matches!(
                outcome,
                OrderOutcome::Parked {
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
            tracing::warn!(%error, "orders that need attention cannot be parked");
        }
    }

    /// Counts the orders that were settled, and delays those that were not.
    pub(super) async fn record_outcomes(&mut self, outcomes: &HashMap<OrderId, OrderOutcome>) {
        self.request_parking(outcomes).await;

        let mut settled = Vec::new();
        let now = Instant::now();
        for (id, outcome) in outcomes {
            match outcome {
                OrderOutcome::HandedOver { .. } => {}
                _ if is_skipped(outcome) => {}
                OrderOutcome::Retried(RetryReason::NotFoundYet) => self.back_off.postpone(id, now, self.not_found_gap),
                OrderOutcome::Unrecorded
                | OrderOutcome::Retried(_)
                | OrderOutcome::Deferred(_)
                | OrderOutcome::ReloadLater { .. }
                | OrderOutcome::Parked { .. } => {
                    self.back_off.delay(id, now);
                }
                OrderOutcome::Closed | OrderOutcome::Paid => {
                    settled.push(id.clone());
                    self.back_off.remove(id);
                }
                OrderOutcome::LatePayment
                | OrderOutcome::Fired
                | OrderOutcome::UnderWay
                | OrderOutcome::Unchanged
                | OrderOutcome::Waiting(_) => self.back_off.remove(id),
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

    pub(super) fn report_delayed(&self) {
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
