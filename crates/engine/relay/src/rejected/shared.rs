//! State that the tasks of a relay share about rejected events.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::schedule::RetrySchedule;
use crate::publication::Publication;

/// The retry schedule, and a queue of new events between the two event forwarders. Clones share both.
///
/// The main forwarder claims all new events. If their type is being rejected, it passes them to `hand_over`, so that
/// events of other types do not wait for the failing queue. The retry forwarder fetches them with `take_pending`.
#[derive(Clone, Default)]
pub(crate) struct RejectedEvents(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    schedule: RetrySchedule,
    /// Events of rejected types that were handed over and have not been published yet. Their rows are claimed.
    pending: VecDeque<Publication>,
    /// Number of messages in `pending`.
    pending_messages: usize,
    types_loaded_at: Option<Instant>,
}

/// Maximum number of pending messages. It is small, so that all are sent before their lease ends.
const PENDING_MESSAGES_MAX: usize = 1_000;

/// Number of new messages that are sent together. There may be a few more, because a row is not split.
const BATCH_MESSAGES: usize = 256;

/// Time between two queries for events that another relay, or an earlier process, has left.
const TYPES_INTERVAL: Duration = Duration::from_secs(10);

impl RejectedEvents {
    /// Calls `function` with the retry schedule, under the lock.
    pub(crate) fn with_schedule<T>(&self, function: impl FnOnce(&mut RetrySchedule) -> T) -> T {
        function(&mut self.0.lock().schedule)
    }

    /// Returns true once per `TYPES_INTERVAL`. The caller then loads the types of the rejected events in the outbox.
    pub(crate) fn must_load_types(&self, now: Instant) -> bool {
        let mut state = self.0.lock();
        let is_due = state
            .types_loaded_at
            .is_none_or(|at| now.duration_since(at) >= TYPES_INTERVAL);
        if is_due {
            state.types_loaded_at = Some(now);
        }

        is_due
    }

    /// Removes the publications with a rejected type from `publications`, and keeps them for the retry forwarder.
    /// Returns the IDs of the removed rows for which there is no room; the caller releases them.
    pub(crate) fn hand_over(&self, publications: &mut Vec<Publication>) -> Vec<i64> {
        let mut state = self.0.lock();
        if state.schedule.is_empty() {
            return Vec::new();
        }

        let is_rejected = |publication: &mut Publication| {
            publication
                .messages
                .iter()
                .any(|message| state.schedule.is_probing(message.routing_key()))
        };
        let rejected: Vec<Publication> = publications.extract_if(.., is_rejected).collect();

        let mut overflow = Vec::new();
        for publication in rejected {
            if state.pending_messages < PENDING_MESSAGES_MAX {
                state.pending_messages += publication.messages.len();
                state.pending.push_back(publication);
            } else {
                overflow.extend(publication.rows);
            }
        }

        overflow
    }

    /// Removes and returns the next batch of the events that were handed over.
    pub(crate) fn take_pending(&self) -> Vec<Publication> {
        let mut state = self.0.lock();
        let mut next = Vec::new();
        let mut messages = 0;

        while messages < BATCH_MESSAGES
            && let Some(publication) = state.pending.pop_front()
        {
            messages += publication.messages.len();
            next.push(publication);
        }

        state.pending_messages -= messages;
        next
    }

    /// Returns true if the retry forwarder has something to send.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        let state = self.0.lock();
        !state.pending.is_empty() || state.schedule.is_due(now)
    }
}
