//! The circuit breaker that pauses requests to a failing webhook endpoint or hook.

use std::time::{Duration, Instant};

use time::OffsetDateTime;

/// Circuit breaker of an endpoint. After many failures in a row it opens: only single requests are sent, as probes,
/// until one succeeds. Each process has its own circuit breaker.
#[derive(Debug, Default)]
pub struct Circuit {
    /// Number of failed requests in a row.
    failures: u32,
    /// Time of the next probe. `None` means that the circuit is closed.
    probe_at: Option<Instant>,
    /// Time of the last successful request.
    succeeded_at: Option<OffsetDateTime>,
}

/// Number of failures in a row that opens the circuit.
pub const FAILURES_MAX: u32 = 10;

impl Circuit {
    /// Records a successful request. Returns true if the circuit was open.
    pub fn record_success(&mut self) -> bool {
        self.succeeded_at = Some(OffsetDateTime::now_utc());
        self.failures = 0;
        self.probe_at.take().is_some()
    }

    /// Records that the endpoint rejected an event permanently, which proves that the endpoint works.
    pub fn record_rejection(&mut self) {
        self.failures = 0;
    }

    /// Records a failed request. Returns true if that has opened the circuit.
    pub fn record_failure(&mut self, now: Instant, probe_every: Duration) -> bool {
        self.failures = self.failures.saturating_add(1);

        let was_open = self.probe_at.is_some();
        if was_open || self.failures >= FAILURES_MAX {
            self.probe_at = Some(now + probe_every);
        }
        !was_open && self.probe_at.is_some()
    }

    /// Returns true if a request has succeeded since `instant`. If none has, the endpoint may be the cause of a
    /// failure, and not the event.
    pub fn has_succeeded_since(&self, instant: OffsetDateTime) -> bool {
        self.succeeded_at.is_some_and(|at| at > instant)
    }

    /// Returns true if only probes may be sent.
    pub fn is_open(&self) -> bool {
        self.probe_at.is_some()
    }

    /// Moves the next probe to this time, if the circuit is open.
    pub fn postpone_probe(&mut self, to: Instant) {
        self.probe_at = self.probe_at.map(|_| to);
    }

    /// Makes the next probe due now, if the circuit is open.
    pub fn probe_now(&mut self, now: Instant) {
        self.probe_at = self.probe_at.map(|at| at.min(now));
    }

    /// Returns the time until the next probe, or zero if the circuit is closed or a probe is due.
    pub fn time_until_probe(&self, now: Instant) -> Duration {
        self.probe_at
            .map_or(Duration::ZERO, |at| at.saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROBE_EVERY: Duration = Duration::from_mins(1);

    #[test]
    fn consecutive_failures_open_the_circuit_and_one_success_closes_it() {
        let mut circuit = Circuit::default();
        let now = Instant::now();

        // A success resets the count.
        for _ in 0..3 {
            assert!((1..FAILURES_MAX).all(|_| !circuit.record_failure(now, PROBE_EVERY)));
            assert!(!circuit.record_success());
        }

        assert!((1..FAILURES_MAX).all(|_| !circuit.record_failure(now, PROBE_EVERY)));
        assert!(circuit.record_failure(now, PROBE_EVERY), "it has opened");
        assert!(circuit.is_open());
        assert_eq!(circuit.time_until_probe(now), PROBE_EVERY);

        assert!(!circuit.record_failure(now + PROBE_EVERY, PROBE_EVERY), "it was open");
        assert_eq!(
            circuit.time_until_probe(now + PROBE_EVERY),
            PROBE_EVERY,
            "a probe that fails waits for the next"
        );

        circuit.probe_now(now);
        assert!(circuit.is_open());
        assert!(circuit.time_until_probe(now).is_zero(), "the probe is due immediately");

        assert!(circuit.record_success());
        assert!(!circuit.is_open());
        assert!(circuit.time_until_probe(now).is_zero());
    }

    #[test]
    fn a_failed_probe_postpones_the_next_although_the_count_of_failures_was_reset() {
        let mut circuit = Circuit::default();
        let now = Instant::now();
        assert!((0..FAILURES_MAX).any(|_| circuit.record_failure(now, PROBE_EVERY)));

        circuit.record_rejection();
        circuit.record_failure(now + PROBE_EVERY, PROBE_EVERY);

        assert_eq!(circuit.time_until_probe(now + PROBE_EVERY), PROBE_EVERY);
    }

    #[test]
    fn a_success_counts_only_for_instants_before_it() {
        let mut circuit = Circuit::default();
        let now = OffsetDateTime::now_utc();
        let before = now - Duration::from_hours(1);
        let after = now + Duration::from_hours(1);
        assert!(!circuit.has_succeeded_since(before));

        circuit.record_success();
        assert!(circuit.has_succeeded_since(before));
        assert!(!circuit.has_succeeded_since(after));
    }
}
