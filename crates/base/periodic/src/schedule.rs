use std::time::Duration;

use support::retry::{self, Policy};

use crate::loop_name::LoopName;

/// `Schedule` specifies when the rounds of a loop run.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Schedule {
    pub(crate) name: LoopName,
    pub(crate) needs_lead: bool,
    pub(crate) pauses_first: bool,
    pub(crate) finishes_round: bool,
    pause_min: Duration,
    pause_max: Duration,
    rest_factor: u32,
    is_jittered: bool,
    retry: Retry,
}

/// Pause after a failed round.
#[derive(Debug, Clone, Copy)]
enum Retry {
    Scheduled,
    After(Duration),
    BackOff,
}

impl Schedule {
    /// Returns a schedule with this pause after every round, failed or not. The first round starts immediately.
    pub fn new(name: LoopName, pause: Duration) -> Self {
        Self {
            name,
            needs_lead: false,
            pauses_first: false,
            finishes_round: false,
            pause_min: pause,
            pause_max: Duration::MAX,
            rest_factor: 0,
            is_jittered: false,
            retry: Retry::Scheduled,
        }
    }

    /// Starts rounds only while this process leads the sweep. The loss of the lead does not interrupt a round.
    pub fn on_leader(mut self) -> Self {
        self.needs_lead = true;
        self
    }

    /// Pauses before the first round, too.
    pub fn pause_first(mut self) -> Self {
        self.pauses_first = true;
        self
    }

    /// Lets a round finish on shutdown, instead of dropping it.
    pub fn finish_round(mut self) -> Self {
        self.finishes_round = true;
        self
    }

    /// Pauses at least `factor` times as long as the round took, which limits the load on a server.
    pub fn rest_factor(mut self, factor: u32) -> Self {
        self.rest_factor = factor;
        self
    }

    /// Limits the pause that follows from [`Self::rest_factor`].
    pub fn pause_max(mut self, pause: Duration) -> Self {
        self.pause_max = pause;
        self
    }

    /// Varies each pause at random by up to half, so that processes do not work at the same moment.
    pub fn jittered(mut self) -> Self {
        self.is_jittered = true;
        self
    }

    /// Pauses for this time after a failed round.
    pub fn retry_after(mut self, pause: Duration) -> Self {
        self.retry = Retry::After(pause);
        self
    }

    /// Pauses longer after each consecutive failure, by [`Policy::RECONNECT`].
    pub fn back_off(mut self) -> Self {
        self.retry = Retry::BackOff;
        self
    }

    /// Returns the pause after a round of this duration.
    pub(crate) fn pause(&self, took: Duration) -> Duration {
        let rest = took.saturating_mul(self.rest_factor).min(self.pause_max);
        let pause = self.pause_min.max(rest);

        if self.is_jittered {
            retry::jittered(pause)
        } else {
            pause
        }
    }

    /// Returns the pause after this number of consecutive failures.
    pub(crate) fn retry_pause(&self, took: Duration, failures: u32) -> Duration {
        match self.retry {
            Retry::Scheduled => self.pause(took),
            Retry::After(pause) => pause,
            Retry::BackOff => Policy::RECONNECT.delay(failures),
        }
    }
}
