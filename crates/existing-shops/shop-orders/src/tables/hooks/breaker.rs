//! Circuit breaker for one action of a hook.

use std::time::{Duration, Instant};

use support::circuit::Circuit;

use super::job::Job;

/// Time between two probes.
const PROBE_EVERY: Duration = Duration::from_secs(5);

/// Recent results of a hook. Retries have a circuit of their own, so that orders which always fail neither pause the
/// others nor take their probes.
#[derive(Default)]
pub(super) struct Breaker {
    first_calls: Circuit,
    retries: Circuit,
    last_error: String,
    /// Last time at which an order was found with the requested status.
    done_at: Option<Instant>,
}

impl Breaker {
    /// Fails with the last error if the circuit is open and no probe is due.
    pub(super) fn check(&mut self, job: &Job, now: Instant) -> Result<(), String> {
        if self.circuit(job).time_until_probe(now).is_zero() {
            Ok(())
        } else {
            Err(self.last_error.clone())
        }
    }

    /// Like [`Self::check`], and uses up the probe of an open circuit.
    pub(super) fn admit(&mut self, job: &Job, now: Instant) -> Result<(), String> {
        self.check(job, now)?;
        self.circuit(job).postpone_probe(now + PROBE_EVERY);
        Ok(())
    }

    pub(super) fn record_failure(&mut self, job: &Job, error: String, now: Instant) {
        if self.circuit(job).record_failure(now, PROBE_EVERY) && job.failed_at.is_none() {
            tracing::error!(
                action = job.action.name(),
                error,
                "all calls of the shop's hook fail; only probes are sent"
            );
        }
        self.last_error = error;
    }

    /// Records a successful response. Retries need more, because a hook may respond without changing anything.
    pub(super) fn record_response(&mut self) {
        if self.first_calls.record_success() {
            tracing::info!("the shop's hook responds again");
        }
    }

    /// Records that an order has reached its status. If its call has timed out, the hook is slow but works.
    pub(super) fn record_done(&mut self, has_timed_out: bool, now: Instant) {
        self.done_at = Some(now);
        self.retries.record_success();

        if has_timed_out {
            self.record_response();
        }
    }

    /// Returns true if another order has succeeded since the job's previous failure, and the hook has not broken since.
    pub(super) fn blames(&self, job: &Job) -> bool {
        job.failed_at.is_some() && self.done_at > job.failed_at && !self.first_calls.is_open()
    }

    fn circuit(&mut self, job: &Job) -> &mut Circuit {
        match job.failed_at {
            None => &mut self.first_calls,
            Some(_) => &mut self.retries,
        }
    }
}

#[cfg(test)]
mod tests {
    use connector::HookAction;
    use order::Deadline;
    use support::circuit::FAILURES_MAX;

    use super::*;

    fn job(failed_at: Option<Instant>) -> Job {
        Job {
            failed_at,
            ..Job::new(Vec::new(), HookAction::Close(Deadline::NEVER, Vec::new()), None)
        }
    }

    fn opened_by(job: &Job, now: Instant) -> Breaker {
        let mut breaker = Breaker::default();
        for _ in 0..FAILURES_MAX {
            assert_eq!(breaker.admit(job, now), Ok(()));
            breaker.record_failure(job, "HTTP 500".to_owned(), now);
        }
        breaker
    }

    #[test]
    fn an_open_circuit_admits_single_probes_until_one_succeeds() {
        let (job, now) = (job(None), Instant::now());
        let mut breaker = opened_by(&job, now);
        assert_eq!(breaker.admit(&job, now), Err("HTTP 500".to_owned()));

        assert!(breaker.admit(&job, now + PROBE_EVERY).is_ok());
        assert!(breaker.admit(&job, now + PROBE_EVERY).is_err());

        breaker.record_response();
        assert!(breaker.admit(&job, now + PROBE_EVERY).is_ok());
    }

    #[test]
    fn failing_retries_do_not_pause_other_orders() {
        let now = Instant::now();
        let mut breaker = opened_by(&job(Some(now)), now);

        assert!(breaker.admit(&job(Some(now)), now).is_err());
        assert!(breaker.admit(&job(None), now).is_ok());
    }
}
