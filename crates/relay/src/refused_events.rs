use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::publication::Publication;
use crate::refused_types::RefusedTypes;

/// State that the two forwarders of events share. The main forwarder claims all new events. If a queue refuses their
/// type at present, it hands them over with `take_from`, so that events of other types do not wait for that queue. The
/// forwarder of refused events fetches them with `next_new`, and publishes them.
#[derive(Clone, Default)]
pub(crate) struct RefusedEvents(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    types: RefusedTypes,
    /// Events of refused types that were handed over and have not been published yet. Their rows are claimed.
    new: VecDeque<Publication>,
    /// Number of messages in `new`.
    new_messages: usize,
    types_loaded_at: Option<Instant>,
}

/// Maximum number of messages that were handed over and wait. It is small, so that all are sent before their lease
/// ends.
const NEW_MESSAGES_MAX: usize = 1_000;

/// Number of new messages that are sent together. There may be a few more, because a row is not split.
const SENT_TOGETHER: usize = 256;

/// Time between two queries for events that another relay, or an earlier process, has left.
const TYPES_INTERVAL: Duration = Duration::from_secs(10);

impl RefusedEvents {
    /// Calls `function` with the refused types, under the lock.
    pub(crate) fn with_types<T>(&self, function: impl FnOnce(&mut RefusedTypes) -> T) -> T {
        function(&mut self.state().types)
    }

    /// Returns true once per `TYPES_INTERVAL`. The caller then loads the types of the refused events in the outbox.
    pub(crate) fn must_load_types(&self, now: Instant) -> bool {
        let mut state = self.state();
        let is_due = state
            .types_loaded_at
            .is_none_or(|at| now.duration_since(at) >= TYPES_INTERVAL);
        if is_due {
            state.types_loaded_at = Some(now);
        }
        is_due
    }

    /// Removes the publications with a refused type from `publications`, and keeps them for the forwarder of refused
    /// events. Returns the IDs of the removed rows for which there is no room; the caller releases them.
    pub(crate) fn take_from(&self, publications: &mut Vec<Publication>) -> Vec<i64> {
        let mut state = self.state();
        if state.types.is_empty() {
            return Vec::new();
        }
        let is_refused = |publication: &mut Publication| {
            publication
                .messages
                .iter()
                .any(|message| state.types.contains(message.routing_key()))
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

    /// Returns true if the forwarder of refused events has something to send.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        let state = self.state();
        !state.new.is_empty() || state.types.is_due(now)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
