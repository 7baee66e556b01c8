//! Batch calls to the order store in which one bad order or timer does not make the others fail.
//!
//! A batch that fails is split into parts, and these again, down to single items. A single item that fails is to blame
//! if others of its batch have succeeded. Otherwise it is only a *suspect*, because the order store may be failing for
//! every item. Suspects are tried again after the first success; without one, the [`FailureHistory`] decides.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fmt::Display;
use std::hash::Hash;
use std::time::Duration;

use database::ServerTime;
use futures_util::future::BoxFuture;
use store::StoreError;
use store::orders::{ItemReply, Reply};
use support::retry::{Delays, Policy};

use super::failure_history::{
    CallStart, Cause, FailureHistory, FailureKind, OUTAGE_DELAY, OUTAGE_ORDERS_MIN, ReadinessCheck,
};
use super::retry_until::{Interrupted, RetryUntil};

/// `FailureIsolator` makes one call for a whole batch. If the call fails, it splits the batch until the orders that
/// cause the failure are isolated, so that the others succeed.
pub(crate) struct FailureIsolator<'a, I> {
    server: &'a dyn ReadinessCheck,
    /// History of calls of the same kind.
    history: &'a FailureHistory<I>,
    retry_until: &'a RetryUntil,
    /// Log message while no call can be made.
    problem: &'static str,
    /// True if a failed call has already searched its batch for an item that succeeds.
    is_bisected_by_store: bool,
}

/// State of the breadth-first search for the failing items of one batch.
struct Search<'a, T> {
    /// Parts of the batch that wait for their call.
    parts: VecDeque<&'a [T]>,
    suspects: Vec<Suspect<'a, T>>,
    failed_calls: usize,
    /// True once any item of the batch has succeeded.
    has_successes: bool,
}

enum SearchResult {
    /// Every item has a reply.
    Complete,
    /// The order store is not ready, or is too slow or busy for every item. The whole batch must be repeated.
    Outage(StoreError),
}

/// Item that has failed in a single-item call before any other item of its batch succeeded.
struct Suspect<'a, T> {
    item: &'a T,
    start: CallStart,
    error: StoreError,
}

type CallResult<R, I> = Result<Reply<R, I>, StoreError>;

/// Number of parts into which a failed part is split. Four takes as many calls as two would, but half the rounds.
const SPLIT: usize = 4;

/// Number of failed calls (the batch and two levels of its parts) after which single items are tried first, if no call
/// has succeeded. If every item fails, a few single calls show that sooner than further splitting.
const SAMPLE_AFTER_FAILURES: usize = 1 + SPLIT + SPLIT * SPLIT;

/// Retries of the whole batch while the order store is busy. If all of them fail, one of the orders may be the cause.
const BUSY_BACK_OFF: Policy = Policy {
    initial: Duration::from_millis(50),
    max: Duration::from_millis(200),
};
const BUSY_RETRIES: u32 = 3;

impl<'a, I: Clone + Eq + Hash + Display + Send + Sync + 'static> FailureIsolator<'a, I> {
    pub(crate) fn new(
        server: &'a dyn ReadinessCheck,
        history: &'a FailureHistory<I>,
        retry_until: &'a RetryUntil,
        problem: &'static str,
    ) -> Self {
        Self {
            server,
            history,
            retry_until,
            problem,
            is_bisected_by_store: false,
        }
    }

    /// Sets whether the order store bisects a failing batch itself. If so, a failure is followed by single items
    /// instead of another search, which shows whether they or the store are the cause.
    pub(crate) fn bisected_by_store(self, is_bisected_by_store: bool) -> Self {
        Self {
            is_bisected_by_store,
            ..self
        }
    }

    /// Makes `call` about the whole batch, and retries while the order store is unavailable. If the order store rejects
    /// the batch or is too slow for it, the batch is split repeatedly, until the order that breaks a rule is isolated
    /// and the other parts are fast enough. The parts take turns, so that good orders do not wait for the last bad one.
    ///
    /// An order that fails alone is rejected if others succeed. If none succeeds, the order store is the cause: then no
    /// order is rejected, and all are tried again later.
    ///
    /// The reply has an entry for each item. Its time is the order store's, or `last_time` if no call succeeded.
    pub(crate) async fn call<'b, T, R>(
        &self,
        batch: &'b [T],
        id_of: fn(&T) -> &I,
        last_time: ServerTime,
        call: impl Fn(&'b [T]) -> BoxFuture<'b, CallResult<R, I>>,
    ) -> Result<Reply<R, I>, Interrupted> {
        let mut replies = Reply {
            time: last_time,
            items: HashMap::new(),
        };
        let mut delays = Policy::RECONNECT.delays();

        if batch.is_empty() {
            return Ok(replies);
        }

        loop {
            match self.call_parts(batch, id_of, &mut replies, &mut delays, &call).await? {
                SearchResult::Complete => break,
                SearchResult::Outage(error) => self.pause(&mut delays, &error).await?,
            }
        }

        self.log_locked(&replies);
        Ok(replies)
    }

    /// Makes calls for ever smaller parts of the batch, until each item has a reply or an outage is detected.
    async fn call_parts<'b, T, R>(
        &self,
        batch: &'b [T],
        id_of: fn(&T) -> &I,
        replies: &mut Reply<R, I>,
        delays: &mut Delays,
        call: &impl Fn(&'b [T]) -> BoxFuture<'b, CallResult<R, I>>,
    ) -> Result<SearchResult, Interrupted> {
        let mut search = Search::new(batch);

        while let Some(part) = search.parts.pop_front() {
            let start = CallStart {
                after_successes: search.has_successes,
                ..self.history.start_call()
            };
            let is_whole_batch = search.failed_calls == 0;
            let busy_retries = if is_whole_batch { BUSY_RETRIES } else { 0 };

            match self.call_part(part, busy_retries, delays, call).await? {
                Ok(reply) => {
                    if self.record_successes(&reply) {
                        search.has_successes = true;
                        search.retry_suspects();
                    }
                    add_reply(replies, reply, part.iter().map(id_of));
                }
                Err(error) => {
                    search.failed_calls += 1;
                    match part {
                        [item] if search.has_successes => {
                            let reply = self.reply_to_failure(id_of(item), start, &error);
                            replies.items.insert(id_of(item).clone(), reply);
                        }
                        [item] => search.suspects.push(Suspect { item, start, error }),
                        _ if self.retry_until.has_expired() => return Err(Interrupted),
                        _ if self.is_bisected_by_store => search.single_out(part),
                        _ => search.split(part),
                    }
                }
            }

            if search.must_resolve_suspects()
                && let Err(outage) = self.resolve_suspects(&mut search, id_of, replies).await
            {
                return Ok(SearchResult::Outage(outage));
            }
        }

        Ok(SearchResult::Complete)
    }

    /// Decides whether the suspects or the order store are to blame. Fails if the whole batch must be repeated.
    async fn resolve_suspects<T, R>(
        &self,
        search: &mut Search<'_, T>,
        id_of: fn(&T) -> &I,
        replies: &mut Reply<R, I>,
    ) -> Result<(), StoreError> {
        self.server.ready().await?;

        let suspects = std::mem::take(&mut search.suspects);
        match self.reply_to_suspects(suspects, id_of, replies) {
            // The order store rejects every item, so calls for the remaining parts would be wasted.
            Some(error @ StoreError::Rejected(_)) => {
                let remaining_ids = search.parts.drain(..).flatten().map(id_of);
                self.defer_all(remaining_ids, replies, &error);
                Ok(())
            }
            Some(outage) => Err(outage),
            None => Ok(()),
        }
    }

    /// Adds the replies for suspects. If the history shows that every order fails, returns the error of one suspect,
    /// preferably a rejection: the caller defers the batch after a rejection, and repeats it after other errors.
    fn reply_to_suspects<T, R>(
        &self,
        suspects: Vec<Suspect<'_, T>>,
        id_of: fn(&T) -> &I,
        replies: &mut Reply<R, I>,
    ) -> Option<StoreError> {
        self.history
            .record_failing(suspects.iter().map(|suspect| id_of(suspect.item)));

        let mut outage = None;
        for Suspect { item, start, error } in suspects {
            let reply = self.reply_to_failure(id_of(item), start, &error);
            let is_store_to_blame = matches!(reply, ItemReply::Later(_));
            let has_rejection = matches!(outage, Some(StoreError::Rejected(_)));
            if is_store_to_blame && !has_rejection {
                outage = Some(error);
            }

            replies.items.insert(id_of(item).clone(), reply);
        }

        outage.filter(|_| self.history.is_every_order_failing())
    }

    /// Makes one call, and repeats it while the order store is unavailable, or a few times while it is busy.
    async fn call_part<'b, T, R>(
        &self,
        part: &'b [T],
        mut busy_retries: u32,
        delays: &mut Delays,
        call: &impl Fn(&'b [T]) -> BoxFuture<'b, CallResult<R, I>>,
    ) -> Result<CallResult<R, I>, Interrupted> {
        let mut busy_delays = BUSY_BACK_OFF.delays();
        loop {
            match call(part).await {
                Err(error) if !may_be_caused_by_orders(&error) => self.pause(delays, &error).await?,
                Err(StoreError::Busy(_)) if busy_retries > 0 => {
                    busy_retries -= 1;
                    tokio::time::sleep(busy_delays.next_delay()).await;
                }
                result => return Ok(result),
            }
        }
    }

    async fn pause(&self, delays: &mut Delays, error: &StoreError) -> Result<(), Interrupted> {
        self.history.record_problem(&error.to_string());
        self.retry_until.pause(delays, self.problem, error).await
    }

    /// Returns true if the call succeeded for any order.
    fn record_successes<R>(&self, reply: &Reply<R, I>) -> bool {
        let mut done = reply
            .items
            .iter()
            .filter(|(_, item)| matches!(item, ItemReply::Done(_)))
            .peekable();
        if done.peek().is_none() {
            return false;
        }

        self.history.record_success();
        done.for_each(|(id, _)| self.history.forget_failures(id));
        true
    }

    /// Returns the reply for an order that has failed in a single-item call.
    fn reply_to_failure<R>(&self, id: &I, start: CallStart, error: &StoreError) -> ItemReply<R> {
        let kind = match error {
            StoreError::Rejected(_) => FailureKind::Rejected,
            _ => FailureKind::SlowOrBusy,
        };

        match (self.history.find_cause(id, start, kind), error) {
            (Cause::Order, StoreError::Rejected(detail)) => ItemReply::Rejected(detail.clone()),
            (Cause::Order, _) => ItemReply::Locked(error.to_string()),
            (Cause::Store(delay), _) => {
                if delay == OUTAGE_DELAY
                    && !self.history.is_every_order_failing()
                    && let Some(more) = self.history.warnings.lets_through("suspected")
                {
                    tracing::warn!(
                        %id,
                        %error,
                        more,
                        "an order or timer fails repeatedly; it or the database may be the cause, \
                         because no other is due"
                    );
                }
                ItemReply::Later(delay)
            }
        }
    }

    /// Delays these orders without further calls, because every order fails.
    fn defer_all<'b, R>(&self, ids: impl Iterator<Item = &'b I>, replies: &mut Reply<R, I>, error: &StoreError) {
        for id in ids {
            self.history.record_failure(id);
            replies.items.insert(id.clone(), ItemReply::Later(OUTAGE_DELAY));
        }

        let count = replies.items.len();
        tracing::error!(%error, count, "every order or timer fails; none is parked, and all are retried");
        self.history.defer_all(&format!("every order or timer fails: {error}"));
    }

    /// Logs all locked orders in one line, because each of them is retried many times and would fill the log.
    fn log_locked<R>(&self, replies: &Reply<R, I>) {
        let mut locked = replies.items.iter().filter_map(|(id, item)| match item {
            ItemReply::Locked(why) => Some((id, why)),
            _ => None,
        });

        if let Some((example, why)) = locked.next()
            && let Some(more) = self.history.warnings.lets_through("locked")
        {
            let count = locked.count() + 1;
            tracing::warn!(
                count,
                %example,
                why,
                more,
                "orders or timers cannot be settled now; they are retried later"
            );
        }
    }
}

impl<'a, T> Search<'a, T> {
    fn new(batch: &'a [T]) -> Self {
        Self {
            parts: VecDeque::from([batch]),
            suspects: Vec::new(),
            failed_calls: 0,
            has_successes: false,
        }
    }

    /// Queues the suspects for another call, because a short outage that has ended may have caused their failures.
    fn retry_suspects(&mut self) {
        for suspect in self.suspects.drain(..) {
            self.parts.push_back(std::slice::from_ref(suspect.item));
        }
    }

    /// Queues the pieces of a part that has failed.
    fn split(&mut self, part: &'a [T]) {
        self.parts.extend(part.chunks(part.len().div_ceil(SPLIT)));

        if self.failed_calls == SAMPLE_AFTER_FAILURES && !self.has_successes {
            self.parts = sample_each_part(std::mem::take(&mut self.parts));
        }
    }

    /// Queues single items of a failed part. After the first failure, they are just enough to show an outage and are
    /// spread over the whole batch. The items between them stay together, in case the failure was temporary.
    fn single_out(&mut self, part: &'a [T]) {
        if self.failed_calls > 1 {
            return self.parts.extend(part.chunks(1));
        }

        let start = |sample: usize| {
            (sample * (part.len() - 1))
                .div_ceil(OUTAGE_ORDERS_MIN - 1)
                .min(part.len())
        };
        let stretches = (0..OUTAGE_ORDERS_MIN).map(|sample| &part[start(sample)..start(sample + 1)]);
        self.parts = sample_each_part(stretches.filter(|stretch| !stretch.is_empty()).collect());
    }

    /// Returns true if there are enough suspects to show an outage, or if only suspects are left.
    fn must_resolve_suspects(&self) -> bool {
        self.suspects.len() >= OUTAGE_ORDERS_MIN || (self.parts.is_empty() && !self.suspects.is_empty())
    }
}

/// Adds the reply to a call about `ids`: an entry for each of them, and for no other.
fn add_reply<'a, R, I: Clone + Eq + Hash + 'a>(
    replies: &mut Reply<R, I>,
    mut reply: Reply<R, I>,
    ids: impl ExactSizeIterator<Item = &'a I> + Clone,
) {
    replies.time = reply.time;
    for id in ids.clone() {
        if !reply.items.contains_key(id) {
            // The result is unknown, so the item must be loaded again.
            reply.items.insert(id.clone(), ItemReply::Changed);
        }
    }

    if reply.items.len() > ids.len() {
        let requested: HashSet<&I> = ids.collect();
        reply.items.retain(|id, _| requested.contains(id));
    }

    if replies.items.is_empty() {
        replies.items = reply.items;
    } else {
        replies.items.extend(reply.items);
    }
}

/// Splits the first item off each part, and puts these single items ahead of the rest.
fn sample_each_part<T>(parts: VecDeque<&[T]>) -> VecDeque<&[T]> {
    let (first, rest): (Vec<&[T]>, Vec<&[T]>) = parts.into_iter().map(|part| part.split_at(1)).unzip();
    first.into_iter().chain(rest).filter(|part| !part.is_empty()).collect()
}

/// Returns true if an error may be caused by some of the orders, or by their number.
pub(crate) fn may_be_caused_by_orders(error: &StoreError) -> bool {
    !error.concerns_all_orders()
}

#[cfg(test)]
mod tests;
