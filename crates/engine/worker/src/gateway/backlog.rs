//! Detects that a gateway is behind: its orders take so long that they hold up the queue that all gateways share.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The trades that this process is closing at one gateway, including those that wait for their turn.
pub(crate) struct Backlog {
    /// Number of trades that can be closed at the same time.
    capacity: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Start of each close, by its serial number.
    started: BTreeMap<u64, Instant>,
    last_number: u64,
    last_behind_at: Option<Instant>,
    last_full_at: Option<Instant>,
}

/// A close in the backlog. Dropping it removes the close.
pub(crate) struct BacklogEntry<'a> {
    backlog: &'a Backlog,
    number: u64,
}

/// Duration from which a single close holds up the queue.
const SLOW: Duration = Duration::from_secs(1);

/// Time for which a gateway still counts as behind, to bridge the gap between two batches.
const COOL_DOWN: Duration = Duration::from_secs(1);

impl Backlog {
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            capacity,
            state: Mutex::default(),
        }
    }

    pub(crate) fn enter(&self) -> BacklogEntry<'_> {
        let mut state = self.state.lock();
        state.last_number += 1;
        let number = state.last_number;
        state.started.insert(number, Instant::now());

        BacklogEntry { backlog: self, number }
    }

    /// Returns true if the gateway is behind, or will be when `arriving` more trades reach it.
    pub(crate) fn check_behind(&self, arriving: usize, now: Instant) -> bool {
        let mut state = self.state.lock();
        let is_slow = state
            .started
            .values()
            .next()
            .is_some_and(|oldest| now - *oldest >= SLOW);
        if is_slow || state.started.len() + arriving > self.capacity {
            state.last_behind_at = Some(now);
        }

        state.last_behind_at.is_some_and(|at| now - at < COOL_DOWN)
    }

    /// Returns true if closes wait for their turn. Unlike for `check_behind`, a slow gateway is not enough.
    pub(crate) fn check_full(&self, now: Instant) -> bool {
        let mut state = self.state.lock();
        if state.started.len() > self.capacity {
            state.last_full_at = Some(now);
        }

        state.last_full_at.is_some_and(|at| now - at < COOL_DOWN)
    }
}

impl Drop for BacklogEntry<'_> {
    fn drop(&mut self) {
        // The checks start the cool-down, even if nobody has asked while the close was waiting.
        self.backlog.check_behind(0, Instant::now());
        self.backlog.check_full(Instant::now());
        self.backlog.state.lock().started.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gateway_is_behind_with_more_trades_than_it_can_close_at_once() {
        let now = Instant::now();
        let backlog = Backlog::new(2);
        let _entry = backlog.enter();

        assert!(!backlog.check_behind(1, now));
        assert!(backlog.check_behind(2, now));
    }

    #[test]
    fn one_slow_close_is_enough() {
        let backlog = Backlog::new(2);
        let _entry = backlog.enter();

        assert!(backlog.check_behind(0, Instant::now() + SLOW));
    }

    #[test]
    fn a_gateway_stays_behind_between_two_batches_but_not_for_longer() {
        let before = Instant::now();
        let backlog = Backlog::new(1);
        drop([backlog.enter(), backlog.enter()]);

        assert!(backlog.check_behind(0, before));
        assert!(!backlog.check_behind(0, Instant::now() + COOL_DOWN));
    }
}
