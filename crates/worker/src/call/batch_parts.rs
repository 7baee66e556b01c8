use std::collections::{HashSet, VecDeque};

use store::{ItemReply, Reply, StoreError};

use super::call_item::CallItem;
use super::failure_history::CallStart;

/// `BatchParts` is a batch that is split into smaller and smaller parts while calls about it fail.
pub(crate) struct BatchParts<'a, T: CallItem, R> {
    /// Parts for the next calls.
    pub(crate) open: VecDeque<&'a [T]>,
    /// Items that fail even in a call of their own.
    pub(crate) suspects: Vec<Suspect<'a, T>>,
    pub(crate) failed_calls: usize,
    /// True if any item succeeded.
    pub(crate) has_successes: bool,
    /// True if suspects were judged and answered.
    pub(crate) has_verdicts: bool,
    pub(crate) replies: Reply<R, T::Id>,
}

/// Item that failed in a call of its own.
pub(crate) struct Suspect<'a, T> {
    pub(crate) item: &'a T,
    pub(crate) error: StoreError,
    pub(crate) start: CallStart,
    /// True if other items of the batch had succeeded before the call.
    pub(crate) after_successes: bool,
}

/// Number of parts into which a failed part is split. Four takes as many calls as two would, but half the rounds.
const SPLIT: usize = 4;

/// Number of failed calls after which single items are tried first, if none has succeeded: every item may fail.
pub(crate) const SAMPLE_AFTER_FAILURES: usize = 1 + SPLIT + SPLIT * SPLIT;

impl<'a, T: CallItem, R> BatchParts<'a, T, R> {
    pub(crate) fn new(batch: &'a [T], replies: Reply<R, T::Id>) -> Self {
        let open = if batch.is_empty() { VecDeque::new() } else { VecDeque::from([batch]) };
        Self { open, suspects: Vec::new(), failed_calls: 0, has_successes: false, has_verdicts: false, replies }
    }

    /// Splits a part that failed.
    pub(crate) fn split(&mut self, part: &'a [T]) {
        self.open.extend(part.chunks(part.len().div_ceil(SPLIT)));
        if self.failed_calls == SAMPLE_AFTER_FAILURES && !self.has_successes {
            // The first item of each part is tried alone, before the rest.
            let (first, rest): (Vec<&[T]>, Vec<&[T]>) = self.open.drain(..).map(|part| part.split_at(1)).unzip();
            self.open = first.into_iter().chain(rest.into_iter().filter(|part| !part.is_empty())).collect();
        }
    }

    /// Opens suspects again that failed before the first success, because the cause may have been a passing one that
    /// affected every item. Returns true if there were any.
    pub(crate) fn reopen_early_suspects(&mut self) -> bool {
        if !self.has_successes {
            return false;
        }
        let (early, late): (Vec<_>, Vec<_>) = self.suspects.drain(..).partition(|suspect| !suspect.after_successes);
        let is_any = !early.is_empty();
        self.suspects = late;
        self.open.extend(early.into_iter().map(|suspect| std::slice::from_ref(suspect.item)));
        is_any
    }

    /// Adds the reply to a call about `part`: an entry for each of its items, and for no other.
    pub(crate) fn add_reply(&mut self, mut reply: Reply<R, T::Id>, part: &[T]) {
        self.replies.time = reply.time;
        for item in part {
            match reply.items.get_mut(item.id()) {
                Some(ItemReply::Refused(detail)) => *detail = item.refusal(detail),
                Some(_) => {}
                // The result is unknown, so the item must be loaded again.
                None => drop(reply.items.insert(item.id().clone(), ItemReply::Changed)),
            }
        }
        if reply.items.len() > part.len() {
            let requested: HashSet<&T::Id> = part.iter().map(CallItem::id).collect();
            reply.items.retain(|id, _| requested.contains(id));
        }
        if self.replies.items.is_empty() {
            self.replies.items = reply.items;
        } else {
            self.replies.items.extend(reply.items);
        }
    }
}
