//! Prometheus metrics of this crate. The macro `metrics_table!` (`metrics/table.rs`) turns each line of the first table
//! into a field and a registered metric of the same name.

mod account_counts;
mod close_lateness;
mod outcome_counts;
mod recovery_counts;
mod table;
mod timer_lateness;

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use store::monitoring::Lateness;
use strum::VariantArray;

pub(crate) use self::account_counts::AccountCounts;
use self::account_counts::AccountFamilies;
use self::close_lateness::CloseLateness;
use self::outcome_counts::OutcomeCounts;
use self::recovery_counts::RecoveryCounts;
use self::table::metrics_table;
use self::timer_lateness::TimerLateness;
use crate::outcome::{OrderOutcome, OutcomeKind};

metrics_table! {
    /// Metrics of worker, sweep and passive close since the start of the process. Clones share their values.
    pub struct WorkerMetrics {
        pub messages: Counter = "Messages that were acknowledged",
        pub batches: Counter = "Batches that were acknowledged",
        pub attempts_in_vain: Counter = "Attempts that settled no order or timer and are repeated later",
        pub parked: Counter = "Messages, or parts of messages, that were parked",
        pub early: Counter = "Messages that left their lanes early and wait in the outbox",
        pub held_orders: Gauge = "Orders that are buffered in memory until they are due",
        pub sent_on: Counter = "Orders that arrived too early to be buffered and were sent to another lane",
        pub rescued: Counter = "Orders that the sweep settled because no message arrived in time",
        pub moved: Counter = "Orders that the sweep settled after their deadline had been moved into the past, \
            or after a payment under way",
        pub timers_rescued: Counter = "Timers that the sweep fired because no message arrived in time",
        pub paid_by_notification: Counter = "Orders that became paid because a gateway notified Overdue",
        pub revived: Counter = "Closed orders that a late payment has revived",
        pub reminders: Counter = "Reminders that were published as order.expiring",
        pub pruned: Counter = "Rows about settled orders that were deleted because of their age",
        pub passively_settled: Counter = "Orders that were settled because a request read them",
        pub waits: Counter = "Waits for an unavailable server",
        pub gateway_calls: Counter = "Calls to payment gateways",
        pub early_queries: Counter = "Early queries of open trades that got a response",
        pub gateway_faults: Counter = "Calls to payment gateways that returned no usable response",
        pub gateway_calls_in_flight: Gauge = "Calls to payment gateways that are in progress",
        pub gateway_circuits_open: Gauge = "Open circuit breakers of payment gateways",
        pub refunds_arrived: Counter = "Refunds of late payments that have succeeded",
        pub consumers: Gauge = "Open subscriptions to due queues",
        pub sweep_leader: Gauge = "1 if this process leads the sweep, otherwise 0",
        pub sweep_rounds: Counter = "Rounds that the sweep has finished",
        pub sweep_stuck_orders: Gauge = "Overdue orders that the sweep could not settle in its last round",
        pub sweep_stuck_timers: Gauge = "Overdue timers that the sweep could not fire in its last round",
    }
    others {
        /// Maximum number of simultaneous calls to payment gateways. It is not exported.
        pub gateway_calls_in_flight_max: Gauge = Gauge::default(),
        /// Number of orders per batch.
        pub(crate) batch_orders: Histogram = Histogram::new(exponential_buckets(1.0, 4.0, 9)),
        pub(crate) close_lateness: CloseLateness = CloseLateness::default(),
        pub(crate) timer_lateness: TimerLateness = TimerLateness::default(),
        pub(crate) recoveries: RecoveryCounts = RecoveryCounts::default(),
        pub(crate) accounts: AccountFamilies = AccountFamilies::default(),
        order_outcomes: OutcomeCounts = OutcomeCounts::new(order_outcomes()),
        timer_outcomes: OutcomeCounts = OutcomeCounts::new(TIMER_OUTCOMES),
    }
}

/// Possible outcomes of a timer.
const TIMER_OUTCOMES: [OutcomeKind; 5] = [
    OutcomeKind::Fired,
    OutcomeKind::Unchanged,
    OutcomeKind::Waiting,
    OutcomeKind::ReloadLater,
    OutcomeKind::Parked,
];

/// Returns the possible outcomes of an order.
fn order_outcomes() -> impl Iterator<Item = OutcomeKind> {
    OutcomeKind::VARIANTS
        .iter()
        .copied()
        .filter(|kind| *kind != OutcomeKind::Fired)
}

/// Call to a payment gateway that is in progress until this value is dropped.
pub(crate) struct GatewayCallInFlight<'a>(&'a Gauge<i64, AtomicI64>);

impl WorkerMetrics {
    /// Registers all metrics for export.
    pub fn register(&self, registry: &mut Registry) {
        self.register_table(registry);
        self.recoveries.register(registry);
        self.accounts.register(registry);

        let help = "Orders per batch";
        registry.register("batch_orders", help, self.batch_orders.clone());

        let help = "Processed orders by outcome";
        registry.register("orders", help, self.order_outcomes.family.clone());

        let help = "Processed timers by outcome";
        registry.register("timers", help, self.timer_outcomes.family.clone());

        let help = "Time from the deadline of an order to its close, by the database's clock";
        registry.register_with_unit(
            "close_lateness",
            help,
            Unit::Seconds,
            self.close_lateness.histogram.clone(),
        );

        let help = "Time from the due time of a timer until it fired, by the database's clock, by kind of timer";
        registry.register_with_unit(
            "timer_lateness",
            help,
            Unit::Seconds,
            self.timer_lateness.family.clone(),
        );
    }

    /// Returns the number of orders with this outcome.
    #[must_use]
    pub fn orders(&self, kind: OutcomeKind) -> u64 {
        self.order_outcomes.get(kind)
    }

    /// Returns the number of processed orders. An order counts once per batch.
    #[must_use]
    pub fn orders_seen(&self) -> u64 {
        order_outcomes().map(|kind| self.orders(kind)).sum()
    }

    /// Returns the number of timers with this outcome.
    #[must_use]
    pub fn timers(&self, kind: OutcomeKind) -> u64 {
        self.timer_outcomes.get(kind)
    }

    /// Counts the outcomes of a batch of orders.
    pub(crate) fn count<'a>(&self, outcomes: impl Iterator<Item = &'a OrderOutcome>) {
        self.attempts_in_vain.inc_by(self.order_outcomes.count(outcomes));
    }

    /// Counts the outcomes of a batch of timers.
    pub(crate) fn count_timers<'a>(&self, outcomes: impl Iterator<Item = &'a OrderOutcome>) {
        self.attempts_in_vain.inc_by(self.timer_outcomes.count(outcomes));
    }

    /// Returns the maximum lateness of a close since the start.
    #[must_use]
    pub fn close_lateness_max(&self) -> Duration {
        self.close_lateness.max()
    }

    /// Returns the lateness of all closes since the start, with the maximum since the last call.
    #[must_use]
    pub fn take_lateness(&self) -> Lateness {
        self.close_lateness.take()
    }

    /// Restores the maximum of a [`Lateness`] that was taken but could not be reported. The next call of
    /// [`WorkerMetrics::take_lateness`] includes it.
    pub fn restore_lateness(&self, taken: &Lateness) {
        self.close_lateness.put_back(taken);
    }

    /// Counts a call to a payment gateway as in progress until the returned value is dropped.
    pub(crate) fn start_gateway_call(&self) -> GatewayCallInFlight<'_> {
        let in_flight = self.gateway_calls_in_flight.inc() + 1;
        self.gateway_calls_in_flight_max
            .inner()
            .fetch_max(in_flight, Ordering::Relaxed);
        GatewayCallInFlight(&self.gateway_calls_in_flight)
    }
}

impl Drop for GatewayCallInFlight<'_> {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[cfg(test)]
mod tests {
    use order::{Attempts, ParkReason, RetryReason};

    use super::*;
    use crate::outcome::RetryTime;

    #[test]
    fn outcomes_are_counted_by_their_kind() {
        let metrics = WorkerMetrics::default();
        let reload_later = OrderOutcome::ReloadLater {
            attempts: Attempts::default(),
            when: RetryTime::at(time::OffsetDateTime::UNIX_EPOCH),
        };
        let parked = OrderOutcome::Parked {
            reason: ParkReason::NotClosed,
            detail: String::new(),
        };
        let retried = OrderOutcome::Retried(RetryReason::NotFoundYet);

        metrics.count(
            [
                OrderOutcome::Closed,
                OrderOutcome::Closed,
                retried,
                reload_later,
                parked,
            ]
            .iter(),
        );

        assert_eq!(metrics.orders(OutcomeKind::Closed), 2);
        assert_eq!(metrics.orders(OutcomeKind::Parked), 1);
        assert_eq!(metrics.orders_seen(), 5);
        assert_eq!(metrics.attempts_in_vain.get(), 2);
    }

    #[test]
    fn outcomes_keep_their_labels() {
        let labels: Vec<&str> = OutcomeKind::VARIANTS.iter().map(Into::into).collect();
        let expected = "closed paid late_payment fired unchanged waiting handed_over retried under_way unrecorded \
            held looked_at_again parked";

        assert_eq!(labels.join(" "), expected);
    }

    #[test]
    fn the_maximum_of_simultaneous_gateway_calls_is_kept() {
        let metrics = WorkerMetrics::default();
        let first = metrics.start_gateway_call();
        let second = metrics.start_gateway_call();
        drop((first, second));
        drop(metrics.start_gateway_call());

        assert_eq!(metrics.gateway_calls_in_flight.get(), 0);
        assert_eq!(metrics.gateway_calls_in_flight_max.get(), 2);
    }
}
