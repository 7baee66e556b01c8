use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::publication::Publication;
use crate::refused_types::RefusedTypes;

/// State that the two forwarders of events share. The first hands new events over to the second if a queue refuses
/// their type at present, so that events of other types do not wait for that queue.
#[derive(Clone, Default)]
pub(crate) struct RefusedEvents(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    types: RefusedTypes,
    /// New events of these types.
    new: VecDeque<Publication>,
    /// Number of messages in `new`.
    new_messages: usize,
    types_loaded_at: Option<Instant>,
}

/// Maximum number of messages that wait for the second forwarder. They are sent before their claim ends.
const NEW_MESSAGES_MAX: usize = 1_000;

/// Number of new messages that are sent together. Those of the last row are added to them.
const SENT_TOGETHER: usize = 256;

/// Time between two queries for events that another relay, or an earlier process, has left.
const TYPES_INTERVAL: Duration = Duration::from_secs(10);

impl RefusedEvents {
    /// Calls a function with the types of these events.
    pub(crate) fn with_types<T>(&self, function: impl FnOnce(&mut RefusedTypes) -> T) -> T {
        function(&mut self.state().types)
    }

    /// Returns true if the types in the outbox are to be loaded again.
    pub(crate) fn must_load_types(&self, now: Instant) -> bool {
        let mut state = self.state();
        let is_due = state.types_loaded_at.is_none_or(|at| now.duration_since(at) >= TYPES_INTERVAL);
        if is_due {
            state.types_loaded_at = Some(now);
        }
        is_due
    }

    /// Moves new events of refused types to the second forwarder. Returns the rows for which there is no room.
    pub(crate) fn take_from(&self, publications: &mut Vec<Publication>) -> Vec<i64> {
        let mut state = self.state();
        if state.types.is_empty() {
            return Vec::new();
        }
        let is_refused = |publication: &mut Publication| {
            publication.messages.iter().any(|message| state.types.contains(message.routing_key()))
        };
        let refused: Vec<Publication> = publications.extract_if(.., is_refused).collect();
        let mut without_room = Vec::new();
        for publication in refused {
            if state.new_messages < NEW_MESSAGES_MAX {
                state.new_messages += publication.messages.len();
                state.new.push_back(publication);
            } else {
                without_room.extend(publication.rows);
            }
        }
        without_room
    }

    /// Returns the next new events of refused types.
    pub(crate) fn next_new(&self) -> Vec<Publication> {
        let mut state = self.state();
        let (mut next, mut messages) = (Vec::new(), 0);
        while messages < SENT_TOGETHER
            && let Some(publication) = state.new.pop_front()
        {
            messages += publication.messages.len();
            next.push(publication);
        }
        state.new_messages -= messages;
        next
    }

    /// Returns true if the second forwarder has something to send.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        let state = self.state();
        !state.new.is_empty() || state.types.is_due(now)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
