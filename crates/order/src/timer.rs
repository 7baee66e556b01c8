//! Timers: their states, and the decision what to do when one is due.

use std::fmt;
use std::str::FromStr;

use time::OffsetDateTime;

use crate::Deadline;

/// State of a timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimerState {
    /// The timer is set and will fire.
    Armed,
    /// The timer has fired.
    Fired,
    /// The timer was cancelled.
    Cancelled,
}

/// Error for an unknown state of a timer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a state of a timer: give armed, fired or cancelled")]
pub struct BadTimerState(pub String);

/// A timer as stored in the database, reduced to the facts that [`decide_timer`] needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimerFacts {
    /// Current state.
    pub state: TimerState,
    /// Time at which the timer fires.
    pub due: Deadline,
    /// Counter that increases whenever the timer is armed again or moved.
    pub revision: i64,
}

/// Action that a timer needs now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimerDecision {
    /// Fire the timer, unless it has changed meanwhile.
    Fire,
    /// Nothing: the timer has fired or was cancelled.
    Nothing,
    /// Wait until this time, then decide again.
    Wait(Deadline),
    /// Handle the timer as unknown: the database has no such timer (yet).
    Unknown,
}

/// Error for a time at which no timer can be due.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a timer cannot be due at {0}: give a time between the years 2000 and 9000; one in the past fires at once")]
pub struct BadTimerDue(Deadline);

/// Checks that a timer can be due at this time.
///
/// # Errors
/// [`BadTimerDue`] if the time is not between the years 2000 and 9000.
pub fn check_timer_due(due: Deadline) -> Result<(), BadTimerDue> {
    if (2000..9000).contains(&due.instant().year()) {
        Ok(())
    } else {
        Err(BadTimerDue(due))
    }
}

/// Returns the action that a timer needs now. `facts` is `None` if the database has no such timer, and `now` is the
/// database's current time. The message that named the timer has no influence.
#[must_use]
pub fn decide_timer(facts: Option<&TimerFacts>, now: OffsetDateTime) -> TimerDecision {
    match facts {
        None => TimerDecision::Unknown,
        Some(facts) if facts.state != TimerState::Armed => TimerDecision::Nothing,
        Some(facts) if !facts.due.is_past(now) => TimerDecision::Wait(facts.due),
        Some(_) => TimerDecision::Fire,
    }
}

impl TimerState {
    /// All states.
    pub const ALL: [Self; 3] = [Self::Armed, Self::Fired, Self::Cancelled];

    /// Returns the name of the state in the database and in the API.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Armed => "armed",
            Self::Fired => "fired",
            Self::Cancelled => "cancelled",
        }
    }
}

impl FromStr for TimerState {
    type Err = BadTimerState;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .into_iter()
            .find(|state| state.as_str() == text)
            .ok_or_else(|| BadTimerState(text.to_owned()))
    }
}

impl fmt::Display for TimerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_timers_that_are_armed_and_due_fire() {
        let due: Deadline = "2026-11-22T08:30:00Z".parse().unwrap();
        let at = due.instant();
        let tick = Duration::from_micros(1);
        let facts = |state| TimerFacts {
            state,
            due,
            revision: 1,
        };

        assert_eq!(decide_timer(None, at), TimerDecision::Unknown);

        let armed = facts(TimerState::Armed);
        assert_eq!(decide_timer(Some(&armed), at - tick), TimerDecision::Wait(due));
        assert_eq!(decide_timer(Some(&armed), at), TimerDecision::Fire);

        for state in [TimerState::Fired, TimerState::Cancelled] {
            assert_eq!(decide_timer(Some(&facts(state)), at + tick), TimerDecision::Nothing);
        }
    }

    #[test]
    fn states_are_parsed_from_their_names() {
        for state in TimerState::ALL {
            assert_eq!(state.as_str().parse::<TimerState>().unwrap(), state);
        }

        assert!("paused".parse::<TimerState>().is_err());
    }
}
