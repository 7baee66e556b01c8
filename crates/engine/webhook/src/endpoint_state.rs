//! Current state of the endpoints, for the console and metrics, and requests to probe one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use store::monitoring::{CircuitState, CircuitTarget};
use time::OffsetDateTime;
use tokio::sync::Notify;

/// States of all endpoints in a process. Clones share them.
#[derive(Clone, Default)]
pub struct EndpointStates {
    pub(crate) endpoints: Arc<Vec<Arc<EndpointState>>>,
}

/// State of an endpoint, as its dispatcher reports it.
pub(crate) struct EndpointState {
    name: String,
    status: Mutex<Status>,
    probe: Notify,
}

#[derive(Default)]
struct Status {
    open_since: Option<OffsetDateTime>,
    next_probe: Option<Instant>,
    /// Time and description of the last failed delivery.
    last_error: Option<(OffsetDateTime, String)>,
    /// Number of deliveries that are under way.
    in_flight: u64,
}

impl EndpointStates {
    pub(crate) fn of(names: impl Iterator<Item = String>) -> Self {
        Self {
            endpoints: Arc::new(names.map(|name| Arc::new(EndpointState::new(name))).collect()),
        }
    }

    /// Returns the circuit breakers of the endpoints in this process.
    #[must_use]
    pub fn circuits(&self) -> Vec<CircuitState> {
        self.endpoints.iter().map(|endpoint| endpoint.circuit()).collect()
    }

    /// Probes an endpoint now, at the request of an operator, although its circuit is open or it has requested a pause.
    pub fn probe_now(&self, name: &str) {
        if let Some(endpoint) = self.get(name) {
            // If the circuit is closed and there is no pause, no task waits for the notification, and it is lost.
            endpoint.probe.notify_waiters();
        }
    }

    fn get(&self, name: &str) -> Option<&Arc<EndpointState>> {
        self.endpoints.iter().find(|endpoint| endpoint.name == name)
    }
}

impl EndpointState {
    pub(crate) fn new(name: String) -> Self {
        Self {
            name,
            status: Mutex::default(),
            probe: Notify::new(),
        }
    }

    pub(crate) fn record_failure(&self, why: &str) {
        self.status.lock().last_error = Some((OffsetDateTime::now_utc(), why.to_owned()));
    }

    /// Records that the circuit is open, with the time until the next probe. `None` means that it is closed.
    pub(crate) fn set_open(&self, wait: Option<Duration>) {
        let mut status = self.status.lock();
        status.next_probe = wait.map(|wait| Instant::now() + wait);

        if wait.is_some() {
            status.open_since.get_or_insert_with(OffsetDateTime::now_utc);
        } else {
            status.open_since = None;
        }
    }

    pub(crate) fn set_in_flight(&self, count: usize) {
        self.status.lock().in_flight = count as u64;
    }

    /// Waits until an operator requests a probe.
    pub(crate) async fn wait_for_probe_request(&self) {
        self.probe.notified().await;
    }

    fn circuit(&self) -> CircuitState {
        let status = self.status.lock();
        let (fault_at, fault) = status.last_error.clone().unzip();
        let wall_time = |at: Instant| OffsetDateTime::now_utc() + at.saturating_duration_since(Instant::now());

        CircuitState {
            failures: 0,
            failing_since: None,
            answered_at: None,
            target: CircuitTarget::Endpoint,
            name: self.name.clone(),
            call: String::new(),
            open_since: status.open_since,
            next_probe: status.next_probe.map(wall_time),
            fault,
            fault_at,
            in_flight: status.in_flight,
            calls_per_second_max: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_circuit_reports_when_it_opened_and_the_last_error() {
        let states = EndpointStates::of(["shop".to_owned()].into_iter());
        let endpoint = states.get("shop").unwrap();
        assert_eq!(states.circuits()[0].open_since, None);

        endpoint.record_failure("HTTP 503");
        endpoint.set_open(Some(Duration::from_secs(60)));
        let first = states.circuits().remove(0);
        endpoint.set_open(Some(Duration::from_secs(60)));
        let second = states.circuits().remove(0);

        assert!(first.open_since.is_some());
        assert_eq!(first.open_since, second.open_since, "the time of opening is kept");
        assert_eq!(first.fault.as_deref(), Some("HTTP 503"));

        endpoint.set_open(None);
        assert_eq!(states.circuits()[0].open_since, None);
        assert_eq!(states.circuits()[0].next_probe, None);
    }

    #[test]
    fn a_probe_is_requested_of_the_named_endpoint_only() {
        let states = EndpointStates::of(["shop", "crm"].map(str::to_owned).into_iter());
        let mut probes: Vec<_> = states
            .endpoints
            .iter()
            .map(|endpoint| Box::pin(endpoint.probe.notified()))
            .collect();

        states.probe_now("crm");
        states.probe_now("unknown");

        let requested: Vec<bool> = probes.iter_mut().map(|probe| probe.as_mut().enable()).collect();
        assert_eq!(requested, [false, true]);
    }
}
