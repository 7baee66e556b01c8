use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use crate::health::{LoopStatus, Progress};
use crate::leadership::Leadership;
use crate::loop_name::LoopName;
use crate::round::{Next, Periodic, Warning};
use crate::schedule::Schedule;

/// `Runner` runs the loops of a process. Clones share the loops and the leadership.
#[derive(Debug, Clone)]
pub struct Runner {
    shutdown: CancellationToken,
    leadership: Leadership,
    loops: Arc<Mutex<BTreeMap<LoopName, Registration>>>,
    /// First loop that has panicked.
    crashed: Arc<SetOnce<LoopName>>,
}

#[derive(Debug)]
struct Registration {
    needs_lead: bool,
    /// The reference is weak, so that a loop that has ended has no status.
    progress: Weak<Progress>,
}

impl Runner {
    /// Returns a runner whose loops end on `shutdown`.
    #[must_use]
    pub fn new(shutdown: CancellationToken) -> Self {
        Self {
            shutdown,
            leadership: Leadership::default(),
            loops: Arc::default(),
            crashed: Arc::default(),
        }
    }

    /// Returns a clone for loops that end on `stop` instead of the shutdown.
    #[must_use]
    pub fn until(&self, stop: CancellationToken) -> Self {
        Self {
            shutdown: stop,
            ..self.clone()
        }
    }

    /// Returns the token that ends the loops.
    #[must_use]
    pub fn shutdown(&self) -> &CancellationToken {
        &self.shutdown
    }

    /// Returns the leadership on which [`Schedule::on_leader`] depends.
    #[must_use]
    pub fn leadership(&self) -> &Leadership {
        &self.leadership
    }

    /// Returns the status of each loop that has work to do in this process.
    #[must_use]
    pub fn statuses(&self) -> Vec<LoopStatus> {
        let is_leader = self.leadership.is_leader();
        self.loops
            .lock()
            .iter()
            .filter(|(_, registration)| is_leader || !registration.needs_lead)
            .filter_map(|(name, registration)| registration.progress.upgrade()?.status(*name))
            .collect()
    }

    /// Waits until a loop panics, in whichever task it runs, and returns its name.
    pub async fn crashed(&self) -> LoopName {
        *self.crashed.wait().await
    }

    /// Runs a loop until shutdown or [`Next::Done`], and then returns it. A name serves one loop at a time.
    ///
    /// # Panics
    /// If the loop panics.
    pub async fn run<P: Periodic>(&self, mut work: P) -> P {
        let schedule = work.schedule();
        let progress = Arc::new(Progress::new());
        let registration = Registration {
            needs_lead: schedule.needs_lead,
            progress: Arc::downgrade(&progress),
        };
        self.loops.lock().insert(schedule.name, registration);

        // The future is boxed, because several loops together overflow the stack of a build without optimisation.
        let rounds = Box::pin(self.repeat(&mut work, schedule, &progress));
        if let Err(panic) = AssertUnwindSafe(rounds).catch_unwind().await {
            let _ = self.crashed.set(schedule.name);
            resume_unwind(panic);
        }

        work
    }

    async fn repeat<P: Periodic>(&self, work: &mut P, schedule: Schedule, progress: &Progress) {
        let warnings = Throttle::default();
        let mut failures = 0_u32;

        if schedule.pauses_first {
            let pause = schedule.pause(Duration::ZERO);
            progress.expect_in(pause);
            self.pause(pause, None).await;
        }

        while !self.shutdown.is_cancelled() {
            if schedule.needs_lead && !self.leadership.is_leader() {
                work.reset();
                self.wait_for_lead(progress).await;
                continue;
            }

            let started = Instant::now();
            let result = tokio::select! {
                result = Box::pin(work.round(progress)) => result,
                () = self.shutdown.cancelled(), if !schedule.finishes_round => return,
            };
            let took = started.elapsed();
            failures = if result.is_ok() { 0 } else { failures.saturating_add(1) };

            let (pause, wake_up) = match &result {
                Ok(Next::Done) => return,
                Ok(Next::Scheduled | Next::Idle) => (schedule.pause(took), None),
                Ok(Next::Standby) => (schedule.pause(Duration::ZERO), None),
                Ok(Next::ScheduledOr(wake_up)) => (schedule.pause(took), Some(Arc::clone(wake_up))),
                Ok(Next::After(pause)) => (*pause, None),
                Err(_) => (schedule.retry_pause(took, failures), None),
            };

            match result {
                Ok(Next::Standby) => progress.record_standby(),
                Ok(Next::Idle) => progress.record_idle(pause),
                Ok(_) => progress.record_success(pause),
                Err(error) => {
                    let text = error.to_string();
                    if let Some(more) = warnings.lets_through(&text) {
                        P::warn(&error, Warning { more, retry_in: pause });
                    }
                    progress.record_failure(text, pause);
                }
            }

            self.pause(pause, wake_up).await;
        }
    }

    async fn wait_for_lead(&self, progress: &Progress) {
        progress.record_standby();
        self.shutdown.run_until_cancelled(self.leadership.wait_for_lead()).await;
        progress.expect_in(Duration::ZERO);
    }

    async fn pause(&self, pause: Duration, wake_up: Option<Arc<Notify>>) {
        let wait = async {
            match wake_up {
                Some(wake_up) => _ = timeout(pause, wake_up.notified()).await,
                None => sleep(pause).await,
            }
        };
        self.shutdown.run_until_cancelled(wait).await;
    }
}

#[cfg(test)]
mod tests;
