//! The state machine that schedules the retries of rejected events, per event type. It does no I/O.
//!
//! A type is *healthy* (it has no entry), *probing* (a queue rejects it) or *draining* (the queue has recovered, and
//! the events that wait in the outbox are being sent).
//!
//! | State             | Input                           | Next state | Next attempt                      |
//! | ----------------- | ------------------------------- | ---------- | --------------------------------- |
//! | healthy           | the outbox has rejected rows    | probing    | one event, after 10 s             |
//! | healthy, draining | an event is rejected            | probing    | one event, after 10 s             |
//! | probing           | the probe is rejected           | probing    | one event, after twice the delay  |
//! | probing           | a new event is rejected         | probing    | unchanged                         |
//! | probing           | management API: queue blocked   | probing    | one event, an hour after the last |
//! | probing           | management API: queue unblocked | probing    | one event, immediately            |
//! | probing, draining | `n` events are accepted         | draining   | `2 * n` events, immediately       |
//! | probing, draining | an attempt finds no rows        | healthy    | none                              |
//!
//! An attempt has three steps: `start_attempt`, `record_claim`, and then `record_rejection` or `record_success`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use support::retry::Policy;

/// Retry state of all event types that are not healthy.
#[derive(Debug, Default)]
pub(crate) struct RetrySchedule {
    entries: BTreeMap<String, Entry>,
}

#[derive(Debug)]
struct Entry {
    state: State,
    next_attempt_at: Instant,
    last_attempt_at: Instant,
    /// ID of the last row of the previous attempt. The next attempt starts after it, so that all rows take turns.
    last_row: i64,
}

#[derive(Debug)]
enum State {
    /// A queue rejects the type. Each attempt sends a single event.
    Probing(Outage),
    /// All queues accept the type again. The next attempt sends up to `events_max` of the waiting events.
    Draining { events_max: usize },
}

/// A period in which a queue rejects an event type.
#[derive(Debug, Default)]
struct Outage {
    /// Number of consecutive failures: the first rejection and each rejected probe.
    failures: u32,
    is_probe_in_flight: bool,
    /// True once the caller has received [`Report::Outage`].
    is_reported: bool,
    /// True after a [`Rejection::Unresponsive`].
    is_unresponsive: bool,
    /// True while the management API shows that the queue is full, or that its nodes are down.
    is_blocked: bool,
}

/// An attempt to resend rejected events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) event_type: String,
    /// Only rows with a greater ID are sent.
    pub(crate) after_row: i64,
    pub(crate) events_max: usize,
    /// Set while probing: only one event of a row is sent, and this number selects it.
    pub(crate) probe: Option<usize>,
}

/// The way in which an event was not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// A queue of this event type did not respond.
    Unresponsive,
    /// Any other failure, such as a full queue.
    Other,
}

/// A change that the caller should log. Each outage is reported at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Report {
    Nothing,
    Outage,
    /// A reported outage has ended.
    Recovery,
}

/// Delays between probes. Each probe costs the healthy queues one duplicate.
const PROBE_BACKOFF: Policy = Policy {
    initial: Duration::from_secs(10),
    max: Duration::from_mins(5),
};

/// Time between probes while the management API shows a blocked queue, in case its statistics are stale.
const BLOCKED_INTERVAL: Duration = Duration::from_hours(1);

/// Maximum number of events per attempt.
const EVENTS_MAX: usize = 512;

impl RetrySchedule {
    /// Starts probing the types that have rejected rows in the outbox, unless they are already scheduled.
    pub(crate) fn load(&mut self, event_types: Vec<String>, now: Instant) {
        for event_type in event_types {
            if !self.entries.contains_key(&event_type) {
                self.record_rejection(&event_type, Rejection::Other, now);
            }
        }
    }

    /// Starts the next attempt, if one is due.
    pub(crate) fn start_attempt(&mut self, now: Instant) -> Option<Attempt> {
        let (event_type, entry) = self
            .entries
            .iter_mut()
            .find(|(_, entry)| entry.next_attempt_at <= now)?;

        // If the result is never recorded, because the broker is down, another attempt follows soon.
        entry.next_attempt_at = now + PROBE_BACKOFF.initial;
        entry.last_attempt_at = now;

        let (events_max, probe) = match &mut entry.state {
            State::Probing(outage) => {
                outage.is_probe_in_flight = true;
                (1, Some(outage.failures as usize))
            }
            State::Draining { events_max } => (*events_max, None),
        };

        Some(Attempt {
            event_type: event_type.clone(),
            after_row: entry.last_row,
            events_max,
            probe,
        })
    }

    /// Records the last row that an attempt has claimed. If there was none, the type is healthy again.
    pub(crate) fn record_claim(&mut self, attempt: &Attempt, last_row: Option<i64>) {
        let Some(last_row) = last_row else {
            self.entries.remove(&attempt.event_type);
            return;
        };

        if let Some(entry) = self.entries.get_mut(&attempt.event_type) {
            entry.last_row = last_row;
        }
    }

    /// Records that an event was rejected, which starts or continues an outage.
    pub(crate) fn record_rejection(&mut self, event_type: &str, rejection: Rejection, now: Instant) -> Report {
        let entry = self.entries.entry(event_type.to_owned()).or_insert_with(|| Entry {
            state: State::Probing(Outage::default()),
            next_attempt_at: now,
            last_attempt_at: now,
            last_row: 0,
        });
        let mut outage = match &mut entry.state {
            State::Probing(outage) => std::mem::take(outage),
            State::Draining { .. } => Outage::default(),
        };

        // New events that are rejected between two probes do not increase the delay.
        if outage.failures == 0 || outage.is_probe_in_flight {
            outage.failures += 1;
            outage.is_probe_in_flight = false;
            entry.next_attempt_at = now + PROBE_BACKOFF.nominal(outage.failures);
        }
        if rejection == Rejection::Unresponsive {
            outage.is_unresponsive = true;
        }

        // A single failure may be transient, so it is not reported.
        let report = if outage.failures > 1 {
            outage.report_once()
        } else {
            Report::Nothing
        };

        entry.state = State::Probing(outage);
        report
    }

    /// Records that `events` events were accepted and none was rejected, which starts or continues draining.
    pub(crate) fn record_success(&mut self, event_type: &str, events: usize, now: Instant) -> Report {
        let Some(entry) = self.entries.get_mut(event_type) else {
            return Report::Nothing;
        };

        let report = match &entry.state {
            State::Probing(outage) if outage.is_reported => Report::Recovery,
            _ => Report::Nothing,
        };

        entry.state = State::Draining {
            events_max: (events * 2).min(EVENTS_MAX),
        };
        entry.next_attempt_at = now;
        report
    }

    /// Records that the management API shows a queue of this type as full or down, which makes probes rare.
    pub(crate) fn record_blocked(&mut self, event_type: &str) -> Report {
        if let Some(entry) = self.entries.get_mut(event_type)
            && let State::Probing(outage) = &mut entry.state
        {
            outage.is_blocked = true;
            entry.next_attempt_at = entry.last_attempt_at + BLOCKED_INTERVAL;
            return outage.report_once();
        }

        Report::Nothing
    }

    /// Records that the management API shows no blocked queue of this type. If one was blocked, a probe is due now.
    pub(crate) fn record_unblocked(&mut self, event_type: &str, now: Instant) {
        if let Some(entry) = self.entries.get_mut(event_type)
            && let State::Probing(outage) = &mut entry.state
            && outage.is_blocked
        {
            outage.is_blocked = false;
            entry.next_attempt_at = now;
        }
    }

    /// Returns true if all types are healthy.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns true if an attempt is due.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.entries.values().any(|entry| entry.next_attempt_at <= now)
    }

    pub(crate) fn is_probing(&self, event_type: &str) -> bool {
        self.outage(event_type).is_some()
    }

    /// Returns true if a queue of this type has failed to respond during the current outage.
    pub(crate) fn is_unresponsive(&self, event_type: &str) -> bool {
        self.outage(event_type).is_some_and(|outage| outage.is_unresponsive)
    }

    pub(crate) fn probing_types(&self) -> Vec<String> {
        self.entries
            .keys()
            .filter(|event_type| self.is_probing(event_type))
            .cloned()
            .collect()
    }

    fn outage(&self, event_type: &str) -> Option<&Outage> {
        match &self.entries.get(event_type)?.state {
            State::Probing(outage) => Some(outage),
            State::Draining { .. } => None,
        }
    }
}

impl Outage {
    fn report_once(&mut self) -> Report {
        if self.is_reported {
            return Report::Nothing;
        }

        self.is_reported = true;
        Report::Outage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TYPE: &str = "order.closed";

    fn reject(schedule: &mut RetrySchedule, now: Instant) -> Report {
        schedule.record_rejection(TYPE, Rejection::Other, now)
    }

    /// Returns a schedule after the first rejection of `TYPE`, and the time of that rejection.
    fn start_outage() -> (RetrySchedule, Instant) {
        let mut schedule = RetrySchedule::default();
        let now = Instant::now();
        assert_eq!(reject(&mut schedule, now), Report::Nothing);

        (schedule, now)
    }

    #[test]
    fn probes_back_off_while_a_queue_rejects_them() {
        let (mut schedule, start) = start_outage();
        assert!(schedule.is_probing(TYPE));
        assert!(!schedule.is_probing("order.paid"));

        let mut probe_seconds = Vec::new();
        for second in 0..1_300 {
            let now = start + Duration::from_secs(second);
            if let Some(attempt) = schedule.start_attempt(now) {
                schedule.record_claim(&attempt, Some(1));
                reject(&mut schedule, now);
                probe_seconds.push(second);
            }
        }

        assert_eq!(probe_seconds, [10, 30, 70, 150, 310, 610, 910, 1_210]);
    }

    #[test]
    fn probes_do_not_back_off_while_the_broker_is_down() {
        let (mut schedule, start) = start_outage();

        for attempt in 1..100 {
            let now = start + Duration::from_secs(attempt * 10);
            assert!(schedule.start_attempt(now).is_some());
        }
    }

    #[test]
    fn no_event_is_sent_while_its_queue_is_known_to_be_full() {
        let (mut schedule, start) = start_outage();
        let at = |seconds| start + Duration::from_secs(seconds);

        schedule.record_unblocked(TYPE, at(5));
        assert!(schedule.is_due(at(10)), "the cause is unknown, so a probe is sent");

        assert_eq!(schedule.record_blocked(TYPE), Report::Outage);
        assert_eq!(schedule.record_blocked(TYPE), Report::Nothing);
        assert!(!schedule.is_due(at(300)));

        schedule.record_unblocked(TYPE, at(300));
        assert!(schedule.is_due(at(300)));
    }

    #[test]
    fn outage_and_recovery_are_each_reported_once() {
        let (mut schedule, start) = start_outage();
        let later = start + Duration::from_mins(1);
        assert_eq!(reject(&mut schedule, later), Report::Nothing, "no probe has failed yet");

        schedule.start_attempt(later);
        assert_eq!(reject(&mut schedule, later), Report::Outage);

        schedule.start_attempt(later + Duration::from_hours(1));
        assert_eq!(reject(&mut schedule, later), Report::Nothing);

        assert_eq!(schedule.record_success(TYPE, 1, later), Report::Recovery);
        assert_eq!(schedule.record_success(TYPE, 1, later), Report::Nothing);
    }

    #[test]
    fn attempts_double_in_size_after_a_success_until_no_rows_remain() {
        let (mut schedule, start) = start_outage();
        let later = start + Duration::from_mins(1);

        let first = schedule.start_attempt(later).unwrap();
        assert!(first.probe.is_some());
        assert_eq!(first.events_max, 1);

        schedule.record_claim(&first, Some(7));
        schedule.record_success(TYPE, 1, later);
        assert!(!schedule.is_probing(TYPE));

        let second = schedule.start_attempt(later).unwrap();
        let expected = Attempt {
            event_type: TYPE.to_owned(),
            after_row: 7,
            events_max: 2,
            probe: None,
        };
        assert_eq!(second, expected);

        schedule.record_claim(&second, None);
        assert!(schedule.is_empty());
    }
}
