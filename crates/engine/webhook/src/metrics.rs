//! Prometheus metrics of webhook deliveries, per endpoint.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

type OutcomeLabels = [(&'static str, String); 2];
type EndpointLabel = [(&'static str, String); 1];

/// Metrics of the role `webhooks`. Clones share them.
#[derive(Debug, Clone)]
pub struct WebhookMetrics {
    deliveries: Family<OutcomeLabels, Counter>,
    circuits: Family<EndpointLabel, Gauge>,
    stopped: Family<EndpointLabel, Gauge>,
    /// Duration of attempts in seconds.
    durations: Family<EndpointLabel, Histogram, fn() -> Histogram>,
}

/// Result of a delivery, for the label `outcome`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeliveryOutcome {
    /// The endpoint accepted the event.
    Delivered,
    /// The delivery failed and will be retried.
    Retried,
    /// The delivery failed, and does not count as an attempt of its event, for example a probe.
    Probed,
    /// The last attempt failed, so the event was parked.
    Exhausted,
    /// The endpoint rejected the event permanently, so the event was parked.
    Rejected,
    /// The endpoint accepts no further events.
    Gone,
}

impl DeliveryOutcome {
    const ALL: [Self; 6] = [
        Self::Delivered,
        Self::Retried,
        Self::Probed,
        Self::Exhausted,
        Self::Rejected,
        Self::Gone,
    ];

    fn as_str(self) -> &'static str {
        match self {
            Self::Delivered => "delivered",
            Self::Retried => "retried",
            Self::Probed => "probed",
            Self::Exhausted => "exhausted",
            Self::Rejected => "refused",
            Self::Gone => "gone",
        }
    }
}

impl Default for WebhookMetrics {
    fn default() -> Self {
        const BUCKETS_S: [f64; 10] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 2.5, 10.0, 30.0];
        Self {
            deliveries: Family::default(),
            circuits: Family::default(),
            stopped: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(BUCKETS_S)),
        }
    }
}

impl WebhookMetrics {
    /// Registers the metrics for `/metrics`.
    pub fn register(&self, registry: &mut Registry) {
        let help = "Deliveries to endpoints, by their outcome";
        registry.register("webhook_deliveries", help, self.deliveries.clone());

        let help = "1 if the endpoint's circuit is open, so that it only receives periodic probes, else 0";
        registry.register("webhook_circuit_open", help, self.circuits.clone());

        let help = "1 if the endpoint is stopped until an operator resumes it, else 0";
        registry.register("webhook_endpoint_stopped", help, self.stopped.clone());

        let help = "Duration of attempts to deliver an event";
        registry.register_with_unit("webhook_attempt_duration", help, Unit::Seconds, self.durations.clone());
    }

    /// Creates all metrics of an endpoint with the value 0.
    pub(crate) fn init_endpoint(&self, endpoint: &str) {
        for outcome in DeliveryOutcome::ALL {
            drop(self.deliveries.get_or_create(&outcome_labels(endpoint, outcome)));
        }

        self.set_circuit_open(endpoint, false);
        self.set_stopped(endpoint, false);
    }

    pub(crate) fn count_delivery(&self, endpoint: &str, outcome: DeliveryOutcome) {
        self.deliveries.get_or_create(&outcome_labels(endpoint, outcome)).inc();
    }

    pub(crate) fn observe_duration(&self, endpoint: &str, duration: Duration) {
        self.durations
            .get_or_create(&endpoint_label(endpoint))
            .observe(duration.as_secs_f64());
    }

    pub(crate) fn set_circuit_open(&self, endpoint: &str, is_open: bool) {
        self.circuits
            .get_or_create(&endpoint_label(endpoint))
            .set(i64::from(is_open));
    }

    pub(crate) fn set_stopped(&self, endpoint: &str, is_stopped: bool) {
        self.stopped
            .get_or_create(&endpoint_label(endpoint))
            .set(i64::from(is_stopped));
    }
}

fn endpoint_label(endpoint: &str) -> EndpointLabel {
    [("endpoint", endpoint.to_owned())]
}

fn outcome_labels(endpoint: &str, outcome: DeliveryOutcome) -> OutcomeLabels {
    [
        ("endpoint", endpoint.to_owned()),
        ("outcome", outcome.as_str().to_owned()),
    ]
}
