//! Health of a loop. Pauses range from milliseconds to hours, so the age of the last success cannot show that a loop
//! has stopped. Its delay does: the time for which a success has been due.

use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::loop_name::LoopName;

/// Time without a failure after which idle rounds count as successes again. It exceeds the lease of a refund, after
/// which a failed step is repeated.
const RETRY_WITHIN: Duration = Duration::from_mins(3);

/// Health of a loop at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoopStatus {
    /// Name of the loop.
    pub name: LoopName,
    /// End of the last successful round, if any.
    pub last_success: Option<SystemTime>,
    /// Time for which rounds have been failing, plus the time for which the current one has made no progress.
    pub delay: Duration,
    /// Error of the last round, if it failed.
    pub error: Option<String>,
}

/// `Progress` records the rounds of a loop, and the steps of its current round.
#[derive(Debug)]
pub struct Progress(Mutex<State>);

#[derive(Debug)]
struct State {
    /// End of the current or last pause, or time of the last step. `None` while another process does the work.
    due_at: Option<Instant>,
    /// Number of steps that the current round has completed.
    steps: u64,
    last_success: Option<SystemTime>,
    failures: Option<Failures>,
}

/// Consecutive failed rounds.
#[derive(Debug)]
struct Failures {
    first_at: Instant,
    last_at: Instant,
    /// Number of steps that the last of them completed.
    steps: u64,
    error: String,
}

impl Progress {
    /// Reports that the round has completed a step, such as a page.
    pub fn step(&self) {
        self.step_before(Duration::ZERO);
    }

    /// Reports a completed step, and pauses before the next one. The pause does not count as a delay.
    pub async fn rest(&self, pause: Duration) {
        self.step_before(pause);
        tokio::time::sleep(pause).await;
    }

    fn step_before(&self, pause: Duration) {
        self.0.lock().steps += 1;
        self.expect_in(pause);
    }

    pub(crate) fn new() -> Self {
        Self(Mutex::new(State {
            due_at: Some(Instant::now()),
            steps: 0,
            last_success: None,
            failures: None,
        }))
    }

    pub(crate) fn expect_in(&self, pause: Duration) {
        self.0.lock().due_at = Instant::now().checked_add(pause);
    }

    pub(crate) fn record_success(&self, pause: Duration) {
        *self.0.lock() = State {
            due_at: Instant::now().checked_add(pause),
            steps: 0,
            last_success: Some(SystemTime::now()),
            failures: None,
        };
    }

    pub(crate) fn record_idle(&self, pause: Duration) {
        let last_failure = self.0.lock().failures.as_ref().map(|failures| failures.last_at);

        if last_failure.is_some_and(|at| at.elapsed() < RETRY_WITHIN) {
            self.expect_in(pause);
        } else {
            self.record_success(pause);
        }
    }

    pub(crate) fn record_failure(&self, error: String, pause: Duration) {
        let now = Instant::now();
        let mut state = self.0.lock();
        let first_at = state.failures.as_ref().map(|failures| failures.first_at);

        state.failures = Some(Failures {
            first_at: first_at.or(state.due_at).map_or(now, |at| at.min(now)),
            last_at: now,
            steps: state.steps,
            error,
        });
        state.steps = 0;
        state.due_at = now.checked_add(pause);
    }

    pub(crate) fn record_standby(&self) {
        let mut state = self.0.lock();
        state.due_at = None;
        state.steps = 0;
        state.failures = None;
    }

    /// Returns the status, or `None` while another process does the work.
    pub(crate) fn status(&self, name: LoopName) -> Option<LoopStatus> {
        let state = self.0.lock();
        let waiting_for = state.due_at?.elapsed();

        // A round may take hours. It counts as a recovery as soon as it gets further than the failed one.
        let failures = state.failures.as_ref().filter(|failures| state.steps <= failures.steps);
        let failing_for = failures.map_or(Duration::ZERO, |failures| failures.last_at - failures.first_at);

        Some(LoopStatus {
            name,
            last_success: state.last_success,
            delay: failing_for + waiting_for,
            error: failures.map(|failures| failures.error.clone()),
        })
    }
}
