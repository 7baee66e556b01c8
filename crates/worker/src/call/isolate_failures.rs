//! Calls to the order store about many orders or timers, in which a bad one fails alone.

use std::collections::HashMap;
use std::fmt::Display;
use std::hash::Hash;
use std::time::Duration;

use futures_util::future::BoxFuture;
use retry::{Delays, Policy};
use store::{ItemReply, Reply, ServerTime, StoreError};
use trace::Throttle;

use super::batch_parts::{BatchParts, Suspect};
use super::call_item::CallItem;
use super::failure_history::{CallStart, FailureHistory, Fault, ReadinessCheck, STORE_FAULT_ORDERS};
use super::retry_until::{Interrupted, RetryUntil};

/// `FailureIsolator` makes calls about many orders at once. If a call fails, it splits the batch until the orders that
/// cause the failure stand alone, so that the others succeed.
pub(crate) struct FailureIsolator<'a, I> {
    pub(crate) server: &'a dyn ReadinessCheck,
    pub(crate) warnings: &'a Throttle,
    /// History of calls of the same kind.
    pub(crate) history: &'a FailureHistory<I>,
    pub(crate) retry_until: &'a RetryUntil,
    /// Log message while no call can be made.
    pub(crate) problem: &'static str,
}

type CallResult<R, I> = Result<Reply<R, I>, StoreError>;

/// Delay before orders are tried again while every order fails.
pub(crate) const STORE_FAULT_DELAY: Duration = Duration::from_secs(15);

/// Delay before an order is tried again that may or may not be at fault.
pub(crate) const UNKNOWN_FAULT_DELAY: Duration = Duration::from_secs(1);

/// Delay before an order is tried again for which the order store was too busy.
const BUSY_DELAY: Duration = Duration::from_secs(2);

/// Retries of the whole batch while the order store is busy. If all of them fail, one of the orders may be the cause.
const BUSY_BACK_OFF: Policy = Policy { initial: Duration::from_millis(50), max: Duration::from_millis(200) };
const BUSY_RETRIES: u32 = 3;

impl<I: Clone + Eq + Hash + Display + Send + Sync + 'static> FailureIsolator<'_, I> {
    /// Makes `call` about the whole batch, and retries while the order store is unavailable. If the order store refuses
    /// the batch or is too slow for it, the batch is split repeatedly, until the order that breaks a rule stands alone
    /// and the other parts are fast enough. The parts take turns, so that good orders do not wait for the last bad one.
    ///
    /// An order that fails alone is refused if others succeed. If none succeeds, the order store is at fault: then no
    /// order is refused, and all are tried again later.
    ///
    /// The reply has an entry for each item. Its time is the order store's, or `last_time` if no call succeeded.
    pub(crate) async fn call<'a, T: CallItem<Id = I>, R>(
        &self,
        batch: &'a [T],
        last_time: ServerTime,
        call: impl Fn(&'a [T]) -> BoxFuture<'a, CallResult<R, I>>,
    ) -> Result<Reply<R, I>, Interrupted> {
        let mut delays = Policy::RECONNECT.delays();
        let mut replies = Reply { time: last_time, items: HashMap::new() };
        loop {
            let mut parts = BatchParts::new(batch, replies);
            let error = loop {
                self.call_parts(&mut parts, &mut delays, &call).await?;
                if parts.reopen_early_suspects() {
                    continue;
                }
                if parts.suspects.is_empty() {
                    self.log_locked(&parts.replies);
                    return Ok(parts.replies);
                }
                // A readiness check that fails, too, shows that no order is at fault.
                if !parts.has_successes
                    && let Err(error) = self.server.ready().await
                {
                    break error;
                }
                if let Some(error) = self.judge_suspects(&mut parts) {
                    break error;
                }
            };
            self.pause(&mut delays, &error).await?;
            replies = parts.replies;
        }
    }

    /// Makes calls until no part is open, or so many orders have failed that the order store must be at fault.
    async fn call_parts<'a, T: CallItem<Id = I>, R>(
        &self,
        parts: &mut BatchParts<'a, T, R>,
        delays: &mut Delays,
        call: &impl Fn(&'a [T]) -> BoxFuture<'a, CallResult<R, I>>,
    ) -> Result<(), Interrupted> {
        while let Some(part) = parts.open.pop_front() {
            let busy_retries = if parts.failed_calls == 0 { BUSY_RETRIES } else { 0 };
            let (start, after_successes) = (self.history.start_call(), parts.has_successes);
            match self.call_part(part, busy_retries, delays, call).await? {
                Ok(reply) => {
                    let mut done = reply.items.iter().filter(|(_, item)| matches!(item, ItemReply::Done(_))).peekable();
                    if done.peek().is_some() {
                        parts.has_successes = true;
                        self.history.record_success();
                    }
                    done.for_each(|(id, _)| self.history.forget_failures(id));
                    parts.add_reply(reply, part);
                }
                Err(error) => {
                    parts.failed_calls += 1;
                    match part {
                        [item] => parts.suspects.push(Suspect { item, error, start, after_successes }),
                        _ if self.retry_until.has_expired() => return Err(Interrupted),
                        _ => parts.split(part),
                    }
                    if !parts.has_successes && !parts.has_verdicts && parts.suspects.len() >= STORE_FAULT_ORDERS {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    /// Makes one call, and repeats it while the order store is unavailable, or a few times while it is busy.
    async fn call_part<'a, T, R>(
        &self,
        part: &'a [T],
        mut busy_retries: u32,
        delays: &mut Delays,
        call: &impl Fn(&'a [T]) -> BoxFuture<'a, CallResult<R, I>>,
    ) -> Result<CallResult<R, I>, Interrupted> {
        let mut busy_delays = BUSY_BACK_OFF.delays();
        loop {
            match call(part).await {
                Err(error @ (StoreError::Unavailable(_) | StoreError::Misconfigured(_))) => {
                    self.pause(delays, &error).await?
                }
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

    /// Locked orders are logged in one line, because each of them returns repeatedly.
    fn log_locked<R>(&self, replies: &Reply<R, I>) {
        let mut locked = replies.items.iter().filter_map(|(id, item)| match item {
            ItemReply::Locked(why) => Some((id, why)),
            _ => None,
        });
        if let Some((example, why)) = locked.next()
            && let Some(more) = self.warnings.lets_through("locked")
        {
            let count = locked.count() + 1;
            tracing::warn!(count, %example, why, more, "orders or timers cannot be settled now; they are retried later");
        }
    }

    /// Decides whether each suspect is refused or tried again. If every order fails, the untried ones are tried again
    /// later, too. Returns an error if the order store is too slow or too busy for every order: then the whole batch is
    /// to be repeated.
    fn judge_suspects<T: CallItem<Id = I>, R>(&self, parts: &mut BatchParts<'_, T, R>) -> Option<StoreError> {
        let failed: Vec<(&I, CallStart)> =
            parts.suspects.iter().map(|suspect| (suspect.item.id(), suspect.start)).collect();
        let faults = self.history.judge(&failed, parts.has_successes);
        if faults.contains(&Fault::Store) {
            if parts.suspects.iter().all(|suspect| !matches!(suspect.error, StoreError::Refused(_))) {
                return parts.suspects.first().map(|suspect| suspect.error.clone());
            }
            self.hold_back_untried(parts);
        }
        for (Suspect { item, error, .. }, fault) in parts.suspects.drain(..).zip(faults) {
            let reply = self.reply_to_suspect(item, error, fault);
            parts.replies.items.insert(item.id().clone(), reply);
        }
        parts.has_verdicts = true;
        None
    }

    fn hold_back_untried<T: CallItem<Id = I>, R>(&self, parts: &mut BatchParts<'_, T, R>) {
        let Some(Suspect { error, .. }) = parts.suspects.first() else { return };
        for item in parts.open.drain(..).flatten() {
            self.history.record_failure(item.id());
            parts.replies.items.insert(item.id().clone(), ItemReply::Later(STORE_FAULT_DELAY));
        }
        let count = parts.replies.items.len() + parts.suspects.len();
        tracing::error!(%error, count, "every order or timer fails; none is parked, and all are retried");
        self.history.hold_back(&format!("every order or timer fails: {error}"));
    }

    fn reply_to_suspect<T: CallItem<Id = I>, R>(&self, item: &T, error: StoreError, fault: Fault) -> ItemReply<R> {
        let id = item.id();
        match (error, fault) {
            (StoreError::Refused(_), Fault::Store) => ItemReply::Later(STORE_FAULT_DELAY),
            (StoreError::Refused(_), Fault::Unknown) => ItemReply::Later(UNKNOWN_FAULT_DELAY),
            (StoreError::Refused(detail), Fault::Order | Fault::ProbablyOrder) => {
                self.history.forget_failures(id);
                ItemReply::Refused(item.refusal(&detail))
            }
            (error, Fault::Order) => ItemReply::Locked(error.to_string()),
            // The order may be the only one that is due while the order store has a problem, so it is not at fault for
            // certain.
            (error, Fault::ProbablyOrder) => {
                if let Some(more) = self.warnings.lets_through("suspected") {
                    tracing::warn!(%id, %error, more, "an order or timer fails repeatedly; it or the database may be at fault, because no other is due");
                }
                ItemReply::Later(STORE_FAULT_DELAY)
            }
            _ => ItemReply::Later(BUSY_DELAY),
        }
    }
}

/// Returns true if an error may be caused by some of the orders, or by their number.
pub(crate) fn is_about_orders(error: &StoreError) -> bool {
    !matches!(error, StoreError::Unavailable(_) | StoreError::Misconfigured(_))
}

#[cfg(test)]
mod tests;
