use worker::{OutcomeKind, WorkerMetrics};

/// A snapshot of the metrics of a worker, a sweep or passive closes, as plain numbers for assertions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the metrics")]
pub struct WorkerCounters {
    pub orders: u64,
    pub closed: u64,
    pub unchanged: u64,
    pub waiting: u64,
    pub retried: u64,
    pub gateway_deferred: u64,
    pub reloaded_later: u64,
    pub late: u64,
    pub paid: u64,
    pub batches: u64,
    pub messages: u64,
    pub parked: u64,
    pub early: u64,
    /// Orders that wait in the worker's memory until they are due.
    pub buffered_orders: i64,
    pub forwarded: u64,
    /// How often the worker waited for an unavailable server.
    pub server_waits: u64,
    pub consumers_open: i64,
    pub gateway_calls: u64,
    pub gateway_errors: u64,
    pub gateway_in_flight_max: i64,
    pub gateway_circuits_open: i64,
    pub refunded: u64,
    pub rescued: u64,
    pub moved: u64,
    pub passively_settled: u64,
    pub sweep_rounds: u64,
    pub stuck: i64,
}

impl WorkerCounters {
    /// Reads the current values.
    #[must_use]
    pub fn from_metrics(metrics: &WorkerMetrics) -> Self {
        let orders_with = |kind| metrics.orders(kind);

        Self {
            orders: metrics.orders_seen(),
            closed: orders_with(OutcomeKind::Closed),
            unchanged: orders_with(OutcomeKind::Unchanged),
            waiting: orders_with(OutcomeKind::Waiting),
            retried: orders_with(OutcomeKind::Retried),
            gateway_deferred: orders_with(OutcomeKind::Deferred),
            reloaded_later: orders_with(OutcomeKind::ReloadLater),
            late: orders_with(OutcomeKind::LatePayment),
            paid: orders_with(OutcomeKind::Paid),
            batches: metrics.batches.get(),
            messages: metrics.messages.get(),
            parked: metrics.parked.get(),
            early: metrics.early.get(),
            buffered_orders: metrics.held_orders.get(),
            forwarded: metrics.sent_on.get(),
            server_waits: metrics.waits.get(),
            consumers_open: metrics.consumers.get(),
            gateway_calls: metrics.gateway_calls.get(),
            gateway_errors: metrics.gateway_faults.get(),
            gateway_in_flight_max: metrics.gateway_calls_in_flight_max.get(),
            gateway_circuits_open: metrics.gateway_circuits_open.get(),
            refunded: metrics.refunds_arrived.get(),
            rescued: metrics.rescued.get(),
            moved: metrics.moved.get(),
            passively_settled: metrics.passively_settled.get(),
            sweep_rounds: metrics.sweep_rounds.get(),
            stuck: metrics.sweep_stuck_orders.get(),
        }
    }
}
