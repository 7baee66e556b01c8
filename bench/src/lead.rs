//! Time between the start of a burst's setup and its deadline, which must be chosen before the orders are created.

use std::cell::Cell;

use anyhow::{Result, bail};
use time::OffsetDateTime;

use crate::stage::Stage;

/// `Lead` follows the duration of the last setup, so that a fast machine does not wait, and a slow one misses only the
/// first deadline.
pub(crate) struct Lead {
    seconds: Cell<f64>,
}

/// The next setup may take this many times as long as the last.
const HEADROOM: f64 = 1.4;

/// Time that the servers get to calm down after a setup.
const REST_S: f64 = 1.0;

const ATTEMPTS_MAX: usize = 3;

impl Lead {
    pub(crate) fn new(estimate_s: f64) -> Self {
        Self {
            seconds: Cell::new(estimate_s),
        }
    }

    pub(crate) fn seconds(&self) -> f64 {
        self.seconds.get()
    }

    /// Records the end of a setup, and returns true if its deadline is still ahead.
    pub(crate) async fn end_setup(&self, stage: &Stage, deadline: OffsetDateTime) -> Result<bool> {
        let remaining_s = (deadline - stage.now().await?).as_seconds_f64();
        let setup_s = self.seconds() - remaining_s;

        self.seconds.set(HEADROOM * setup_s + REST_S);
        Ok(remaining_s > 0.0)
    }
}

/// Repeats `run` while it returns `None`, which means that its setup has missed the deadline.
pub(crate) async fn until_in_time<T>(run: impl AsyncFn() -> Result<Option<T>>) -> Result<T> {
    for _ in 0..ATTEMPTS_MAX {
        if let Some(result) = run().await? {
            return Ok(result);
        }
        eprintln!("        the setup missed the deadline; retrying with a later one");
    }

    bail!("the setup missed {ATTEMPTS_MAX} deadlines: stop other programs on this machine")
}
