use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use support::retry::Policy;

/// Types of events that a queue does not accept, with the next attempt for each.
///
/// All events of a type go to the same queues. While one of these refuses them or does not respond, every new event is
/// sent once, for the other queues, and then stays in the outbox. Now and then a single event is sent again as a probe.
/// Once a probe is accepted, the waiting events follow, twice as many after each success.
///
/// A type enters with `add` after a refusal, or with `load`. `next_attempt` begins an attempt, `record_found` notes the
/// rows that were claimed for it, and `add` or `accept` records its result. The type is removed when an attempt finds
/// no row.
#[derive(Debug, Default)]
pub(crate) struct RefusedTypes(BTreeMap<String, RefusedType>);

#[derive(Debug)]
struct RefusedType {
    /// True from a refusal until an event is accepted. Afterwards the entry remains while the waiting events are sent.
    is_refused: bool,
    /// Number of consecutive refusals. Several refusals between two attempts count as one.
    refusals: u32,
    /// True from an attempt until its result.
    awaits_result: bool,
    /// Number of events for the next attempt.
    events_max: usize,
    next_at: Instant,
    tried_at: Instant,
    /// ID of the last row of the previous attempt. The next attempt begins after it, so that all rows take turns.
    after: i64,
    /// True if a warning about the present refusal was logged.
    is_logged: bool,
    /// True if a queue of these events did not respond.
    is_silent: bool,
    /// True while the management API shows that a queue of these events is full, or that its nodes are down.
    is_blocked: bool,
}

/// An attempt to send events again that a queue had not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) event_type: String,
    /// Only rows with a greater ID are sent.
    pub(crate) after: i64,
    pub(crate) events_max: usize,
    /// Set while events are refused: only one event of a row is sent, and this number selects it.
    pub(crate) probe: Option<usize>,
}

/// Delays between attempts while events are refused. Each attempt costs the healthy queues a copy of one event.
const PROBES: Policy = Policy {
    initial: Duration::from_secs(10),
    max: Duration::from_mins(5),
};

/// Time between attempts while the management API shows that a queue accepts no events, in case its figures are stale.
const BLOCKED_INTERVAL: Duration = Duration::from_hours(1);

/// Maximum number of events of an attempt.
const EVENTS_MAX: usize = 512;

impl RefusedTypes {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if events of this type are refused at present.
    pub(crate) fn contains(&self, event_type: &str) -> bool {
        self.0.get(event_type).is_some_and(|refused| refused.is_refused)
    }

    /// Adds types of which the outbox holds refused events.
    pub(crate) fn load(&mut self, event_types: Vec<String>, now: Instant) {
        for event_type in event_types {
            if !self.0.contains_key(&event_type) {
                self.add(&event_type, now);
            }
        }
    }

    /// Records that an event was refused. Returns true if the caller is to log a warning. That happens once, at the
    /// second failed attempt, because a single refusal may be over at once.
    pub(crate) fn add(&mut self, event_type: &str, now: Instant) -> bool {
        let new = || RefusedType {
            is_refused: false,
            refusals: 0,
            awaits_result: true,
            events_max: 1,
            next_at: now,
            tried_at: now,
            after: 0,
            is_logged: false,
            is_silent: false,
            is_blocked: false,
        };
        let refused = self.0.entry(event_type.to_owned()).or_insert_with(new);
        // Only the result of an attempt, or the first refusal of a series, delays the next attempt.
        if std::mem::take(&mut refused.awaits_result) || !refused.is_refused {
            refused.refusals += 1;
            refused.next_at = now + PROBES.nominal(refused.refusals);
        }
        (refused.is_refused, refused.events_max) = (true, 1);
        let must_log = refused.refusals > 1 && !refused.is_logged;
        refused.is_logged |= must_log;
        must_log
    }

    /// Records that this number of events was accepted, and none refused. Returns true if a warning about the refusal
    /// had been logged, so that the caller logs the recovery.
    pub(crate) fn accept(&mut self, event_type: &str, events: usize, now: Instant) -> bool {
        let Some(refused) = self.0.get_mut(event_type) else {
            return false;
        };
        (
            refused.is_refused,
            refused.refusals,
            refused.awaits_result,
            refused.next_at,
        ) = (false, 0, false, now);
        (refused.is_silent, refused.is_blocked) = (false, false);
        refused.events_max = (events * 2).min(EVENTS_MAX);
        std::mem::take(&mut refused.is_logged)
    }

    /// Records that a queue of these events did not respond.
    pub(crate) fn set_silent(&mut self, event_type: &str) {
        if let Some(refused) = self.0.get_mut(event_type) {
            refused.is_silent = true;
        }
    }

    /// Returns true if a queue of these events did not respond.
    pub(crate) fn is_silent(&self, event_type: &str) -> bool {
        self.0.get(event_type).is_some_and(|refused| refused.is_silent)
    }

    /// Returns the types of which events are refused at present.
    pub(crate) fn refused(&self) -> Vec<String> {
        let refused = self.0.iter().filter(|(_, refused)| refused.is_refused);
        refused.map(|(event_type, _)| event_type.clone()).collect()
    }

    /// Records whether the management API shows a queue of this type that accepts no events. While it does, attempts
    /// are `BLOCKED_INTERVAL` apart; when the queue recovers, an attempt is due at once. Returns true if the caller is
    /// to log a warning, because the queue is blocked and none was logged yet.
    pub(crate) fn set_blocked(&mut self, event_type: &str, is_blocked: bool, now: Instant) -> bool {
        let Some(refused) = self.0.get_mut(event_type).filter(|refused| refused.is_refused) else {
            return false;
        };
        let was_blocked = std::mem::replace(&mut refused.is_blocked, is_blocked);
        match (was_blocked, is_blocked) {
            (_, true) => refused.next_at = refused.tried_at + BLOCKED_INTERVAL,
            (true, false) => refused.next_at = now,
            (false, false) => {}
        }
        is_blocked && !std::mem::replace(&mut refused.is_logged, true)
    }

    /// Returns true if an attempt is due.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.0.values().any(|refused| refused.next_at <= now)
    }

    /// Returns the next attempt that is due. If its result is never recorded, because the broker is down, another one
    /// follows soon.
    pub(crate) fn next_attempt(&mut self, now: Instant) -> Option<Attempt> {
        let (event_type, refused) = self.0.iter_mut().find(|(_, refused)| refused.next_at <= now)?;
        (refused.awaits_result, refused.tried_at) = (true, now);
        refused.next_at = now + PROBES.initial;
        Some(Attempt {
            event_type: event_type.clone(),
            after: refused.after,
            events_max: refused.events_max,
            probe: refused.is_refused.then_some(refused.refusals as usize),
        })
    }

    /// Records the last row that an attempt has found. If there was none, the type is forgotten.
    pub(crate) fn record_found(&mut self, attempt: &Attempt, last_row: Option<i64>) {
        match (last_row, self.0.get_mut(&attempt.event_type)) {
            (Some(last_row), Some(refused)) => refused.after = last_row,
            (_, _) => drop(self.0.remove(&attempt.event_type)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TYPE: &str = "order.closed";

    /// Runs all attempts of this many seconds, and returns the seconds at which they were made.
    fn attempts(types: &mut RefusedTypes, started: Instant, seconds: u64) -> Vec<u64> {
        let mut made = Vec::new();
        for second in 0..seconds {
            let now = started + Duration::from_secs(second);
            if let Some(attempt) = types.next_attempt(now) {
                types.record_found(&attempt, Some(1));
                types.add(TYPE, now);
                made.push(second);
            }
        }
        made
    }

    #[test]
    fn attempts_become_rare_while_a_queue_refuses() {
        let (mut types, now) = (RefusedTypes::default(), Instant::now());
        assert!(!types.add(TYPE, now) && types.contains(TYPE) && !types.contains("order.paid"));
        assert_eq!(
            attempts(&mut types, now, 1_300),
            [10, 30, 70, 150, 310, 610, 910, 1_210]
        );
    }

    #[test]
    fn while_the_broker_is_down_attempts_do_not_become_rare() {
        let (mut types, now) = (RefusedTypes::default(), Instant::now());
        types.add(TYPE, now);
        for attempt in 1..100 {
            assert!(types.next_attempt(now + Duration::from_secs(attempt * 10)).is_some());
        }
    }

    #[test]
    fn no_event_is_sent_while_its_queue_is_known_to_be_full() {
        let (mut types, now) = (RefusedTypes::default(), Instant::now());
        let at = |seconds| now + Duration::from_secs(seconds);
        types.add(TYPE, now);
        assert!(
            !types.set_blocked(TYPE, false, at(5)),
            "nothing is known, so an event is sent to find out"
        );
        assert!(types.is_due(at(10)));
        assert!(types.set_blocked(TYPE, true, at(10)) && !types.set_blocked(TYPE, true, at(15)));
        assert!(!types.is_due(at(300)));
        types.set_blocked(TYPE, false, at(300));
        assert!(types.is_due(at(300)));
    }

    #[test]
    fn a_refusal_is_logged_once() {
        let (mut types, now) = (RefusedTypes::default(), Instant::now());
        let later = now + Duration::from_mins(1);
        assert!(
            !types.add(TYPE, now) && !types.add(TYPE, later),
            "it may be over with the next attempt"
        );
        types.next_attempt(later);
        assert!(types.add(TYPE, later));
        types.next_attempt(later + Duration::from_hours(1));
        assert!(!types.add(TYPE, later));
        assert!(types.accept(TYPE, 1, later) && !types.accept(TYPE, 1, later));
    }

    #[test]
    fn after_a_success_twice_as_many_events_follow_at_once_until_none_is_left() {
        let (mut types, now) = (RefusedTypes::default(), Instant::now());
        types.add(TYPE, now);
        let later = now + Duration::from_mins(1);
        let probe = types.next_attempt(later).unwrap();
        assert!(probe.probe.is_some() && probe.events_max == 1);
        types.record_found(&probe, Some(7));
        types.accept(TYPE, 1, later);
        assert!(!types.contains(TYPE));
        let next = types.next_attempt(later).unwrap();
        assert_eq!(
            next,
            Attempt {
                event_type: TYPE.to_owned(),
                after: 7,
                events_max: 2,
                probe: None
            }
        );
        types.record_found(&next, None);
        assert!(types.is_empty());
    }
}
