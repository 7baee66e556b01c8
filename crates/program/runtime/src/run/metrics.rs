//! Metrics of the roles of a process, as Prometheus, heartbeats and the log show them.

use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use relay::RelayMetrics;
use support::plural::{counted, counted_as};
use webhook::WebhookMetrics;
use worker::{OutcomeKind, WorkerMetrics};

/// The metrics of the roles that run in this process; `None` if a role does not.
#[derive(Clone, Default)]
pub(super) struct RoleMetrics {
    pub(super) relay: Option<RelayMetrics>,
    /// Counts what worker, sweep and API settle together.
    pub(super) worker: Option<WorkerMetrics>,
    pub(super) webhooks: Option<WebhookMetrics>,
    /// True if the counters of the worker show what it would do.
    pub(super) is_watching: bool,
}

impl RoleMetrics {
    /// Adds all metrics to those that Prometheus reads.
    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "1 during a dry run; the counters of orders then show what Overdue would do";
        registry.register("watching", help, ConstGauge::new(i64::from(self.is_watching)));

        if let Some(worker) = &self.worker {
            worker.register(registry);
        }
        if let Some(relay) = &self.relay {
            relay.register(registry);
        }
        if let Some(webhooks) = &self.webhooks {
            webhooks.register(registry);
        }
    }

    /// Returns the counters that heartbeats carry, by their names.
    pub(super) fn counters(&self) -> Vec<(&'static str, u64)> {
        let mut counters = Vec::new();

        if let Some(relay) = &self.relay {
            counters.extend([
                ("relayed", relay.orders.get()),
                ("announced", relay.events.get()),
                ("relay_failures", relay.failures.get()),
            ]);
        }

        if let Some(worker) = &self.worker {
            counters.extend([
                ("closed", worker.orders(OutcomeKind::Closed)),
                ("paid", worker.orders(OutcomeKind::Paid)),
                ("paid_by_notification", worker.paid_by_notification.get()),
                ("late_payments", worker.orders(OutcomeKind::LatePayment)),
                ("fired", worker.timers(OutcomeKind::Fired)),
                ("parked", worker.parked.get()),
                ("waits", worker.waits.get()),
                ("gateway_calls", worker.gateway_calls.get()),
                ("gateway_faults", worker.gateway_faults.get()),
                ("refunds_arrived", worker.refunds_arrived.get()),
            ]);
        }

        counters
    }

    /// Returns the paid orders that this process counts for the console. A relay counts their events, because these
    /// also cover payments through the API, commands and the crate `shop`. A dry run publishes no events, so its
    /// workers count the payments that they would record.
    pub(super) fn paid(&self) -> u64 {
        let mut paid = 0;

        if self.is_watching
            && let Some(worker) = &self.worker
        {
            paid += worker.orders(OutcomeKind::Paid) + worker.paid_by_notification.get();
        }
        if let Some(relay) = &self.relay {
            paid += relay.paid_events.get();
        }
        paid
    }

    /// Returns one line for the log about all that relay and worker have done since the start.
    pub(super) fn summary(&self) -> String {
        let mut parts = Vec::new();
        if self.is_watching {
            parts.push("dry run, so no order was changed".to_owned());
        }
        parts.extend(self.relay.as_ref().map(relay_line));
        parts.extend(self.worker.as_ref().map(worker_line));

        parts.join("; ")
    }
}

fn relay_line(relay: &RelayMetrics) -> String {
    format!(
        "relay sent {} and {} in {}, {}",
        counted(relay.orders.get(), "order"),
        counted(relay.events.get(), "event"),
        counted(relay.messages.get(), "message"),
        counted(relay.failures.get(), "failure")
    )
}

fn worker_line(worker: &WorkerMetrics) -> String {
    let orders = worker.orders_seen();
    let batches = worker.batches.get();
    let count = |kind| worker.orders(kind);
    let mut line = format!(
        "worker settled {} in {} ({} per batch): {} closed, {} unchanged, {} early, {} parked; {} for a server; \
         at most {} ms late",
        counted(orders, "order"),
        counted_as(batches, "batch", "batches"),
        orders.checked_div(batches).unwrap_or(0),
        count(OutcomeKind::Closed),
        count(OutcomeKind::Unchanged),
        count(OutcomeKind::Waiting),
        worker.parked.get(),
        counted(worker.waits.get(), "wait"),
        worker.close_lateness_max().as_millis()
    );

    let rescued = worker.rescued.get();
    let stuck = worker.sweep_stuck_orders.get();
    let passive = worker.passively_settled.get();
    if rescued + passive > 0 || stuck > 0 {
        line += &format!("; {rescued} rescued by the sweep, {stuck} stuck, {passive} settled when read");
    }

    let fired = worker.timers(OutcomeKind::Fired);
    let timers_rescued = worker.timers_rescued.get();
    if fired > 0 {
        line += &format!(
            "; {} fired, {timers_rescued} of them found by the sweep",
            counted(fired, "timer")
        );
    }

    // An order is handed over when it moves to the due queue of the kind `gateway`, and deferred while its gateway
    // cannot be queried.
    let handed_over = count(OutcomeKind::HandedOver);
    let deferred = count(OutcomeKind::Deferred);
    let calls = worker.gateway_calls.get();
    let refunded = worker.refunds_arrived.get();
    if handed_over + calls + deferred + refunded > 0 {
        line += &format!(
            "; gateways: {}, {} without a response, at most {} at a time; {} found paid, {} queried \
             again, {deferred} deferred; {} too late, {} arrived; {} of calls suspended",
            counted(calls, "call"),
            worker.gateway_faults.get(),
            worker.gateway_calls_in_flight_max.get(),
            counted(count(OutcomeKind::Paid), "order"),
            count(OutcomeKind::Retried),
            counted(count(OutcomeKind::LatePayment), "payment"),
            counted(refunded, "refund"),
            counted(worker.gateway_circuits_open.get(), "kind")
        );
    }

    line
}
