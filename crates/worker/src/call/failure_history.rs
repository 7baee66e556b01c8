//! Past successes and failures of calls, which show whether an order or the order store is at fault.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use moka::sync::Cache;
use order::OrderId;
use store::{ServerTime, StoreError};

use super::retry_until::{Interrupted, RetryUntil};

/// `ReadinessCheck` finds out whether a server takes calls at all, whatever order or timer they are about.
pub(crate) trait ReadinessCheck: Sync {
    fn ready(&self) -> BoxFuture<'_, Result<ServerTime, StoreError>>;
}

/// `FailureHistory` decides whether the order (or timer) or the order store is at fault when a call fails: if other
/// orders succeed at the same time, it is the order. The error code cannot decide that, because a trigger may raise any
/// code. Each kind of call has a history of its own, and copies share it.
#[derive(Clone)]
pub(crate) struct FailureHistory<I = OrderId> {
    state: Arc<Mutex<State<I>>>,
    /// Orders that failed while no other order succeeded.
    failures: Cache<I, OrderFailures>,
}

#[derive(Debug)]
struct State<I> {
    succeeded_at: Option<Instant>,
    /// Orders that failed after the last success, at most [`STORE_FAULT_ORDERS`].
    failed_since: HashSet<I>,
    problem: Option<Problem>,
    /// True if orders are held back because none succeeds.
    is_holding_back: bool,
}

/// Start of a call, and the last success before it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallStart {
    at: Instant,
    succeeded_before: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct OrderFailures {
    first_at: Instant,
    count: u32,
}

/// Reason for which calls fail, whatever order they are about.
#[derive(Debug, Clone)]
pub(crate) struct Problem {
    pub(crate) text: String,
    pub(crate) since: Instant,
    last_seen_at: Instant,
}

/// Cause of a failing call about an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The order, because others succeed.
    Order,
    /// Probably the order, because it has failed repeatedly, few others have failed, and none has succeeded since.
    ProbablyOrder,
    /// Unknown, because too few orders have failed.
    Unknown,
    /// The order store, because every order fails.
    Store,
}

/// Number of orders that must fail, with no success between them, before the order store is at fault. Until then, orders
/// that fail repeatedly are parked, even if the cause is a fault of the order store that its readiness check cannot
/// find.
pub(crate) const STORE_FAULT_ORDERS: usize = 8;

/// Number of failures after which an order is probably at fault, provided that few others have failed.
const ORDER_FAULT_FAILURES: u32 = 3;

/// Limits of the memory of failed orders.
const FAILED_ORDERS_MAX: u64 = 100_000;
const FAILED_ORDERS_KEPT_FOR: Duration = Duration::from_hours(1);

/// Time after which a problem that was not seen again counts as solved. Retries are much more frequent.
const PROBLEM_KEPT_FOR: Duration = Duration::from_mins(1);

/// Pause of a pipeline after each batch while every order fails.
const PAUSE: Duration = Duration::from_secs(1);

impl<I> Default for State<I> {
    fn default() -> Self {
        Self { succeeded_at: None, failed_since: HashSet::new(), problem: None, is_holding_back: false }
    }
}

impl<I: Eq + Hash + Send + Sync + 'static> Default for FailureHistory<I> {
    fn default() -> Self {
        let failures = Cache::builder().max_capacity(FAILED_ORDERS_MAX).time_to_live(FAILED_ORDERS_KEPT_FOR).build();
        Self { state: Arc::default(), failures }
    }
}

impl<I: Clone + Eq + Hash + Send + Sync + 'static> FailureHistory<I> {
    /// Returns the pause before the next batch. `None` means that no pause is needed.
    pub(crate) fn pause_needed(&self) -> Option<Duration> {
        self.state().is_holding_back.then_some(PAUSE)
    }

    /// Returns the current problem of the order store, if there is one.
    pub(crate) fn problem(&self) -> Option<Problem> {
        self.state().problem.clone().filter(|problem| problem.last_seen_at.elapsed() < PROBLEM_KEPT_FOR)
    }

    /// Starts a call. The start is needed to judge a failure, because successes of others count only if the call began
    /// after them.
    pub(crate) fn start_call(&self) -> CallStart {
        CallStart { at: Instant::now(), succeeded_before: self.state().succeeded_at }
    }

    /// Records that a call succeeded for at least one order, which ends the current problem.
    pub(crate) fn record_success(&self) {
        let mut state = self.state();
        if state.is_holding_back {
            tracing::info!("orders or timers that were held back succeed again");
        }
        *state = State { succeeded_at: Some(Instant::now()), ..State::default() };
    }

    /// Waits until the server takes calls, and logs `problem` meanwhile. Returns the server's time if the server is
    /// ready, and `None` if it is only slow or busy.
    pub(crate) async fn wait_until_ready(
        &self,
        server: &dyn ReadinessCheck,
        retry_until: &RetryUntil,
        problem: &str,
    ) -> Result<Option<ServerTime>, Interrupted> {
        let is_answer = |error: &StoreError| matches!(error, StoreError::Slow(_) | StoreError::Busy(_));
        let ready = || async {
            let ready = server.ready().await;
            match &ready {
                Ok(_) => self.record_ready(),
                Err(error) => self.record_problem(&error.to_string()),
            }
            ready
        };
        retry_until.retry(problem, is_answer, ready).await.map(Result::ok)
    }

    /// Ends the current problem, unless orders are held back: a readiness check does not show that orders succeed.
    fn record_ready(&self) {
        let mut state = self.state();
        if !state.is_holding_back {
            state.problem = None;
        }
    }

    pub(crate) fn record_problem(&self, text: &str) {
        let mut state = self.state();
        let now = Instant::now();
        let since = state.problem.as_ref().map_or(now, |problem| problem.since);
        state.problem = Some(Problem { text: text.to_owned(), since, last_seen_at: now });
    }

    /// Records a problem for which every order is held back until one succeeds.
    pub(crate) fn hold_back(&self, problem: &str) {
        self.record_problem(problem);
        self.state().is_holding_back = true;
    }

    /// Decides who is at fault for the failures of these orders, each with the start of its last call.
    /// `others_succeeded` is true if other orders of the same batch succeeded before that.
    pub(crate) fn judge(&self, failed: &[(&I, CallStart)], others_succeeded: bool) -> Vec<Fault> {
        if others_succeeded {
            failed.iter().for_each(|(id, _)| self.forget_failures(id));
            return vec![Fault::Order; failed.len()];
        }
        let (succeeded_at, all_fail) = {
            let mut state = self.state();
            let room = STORE_FAULT_ORDERS - state.failed_since.len().min(STORE_FAULT_ORDERS);
            let ids = failed.iter().map(|(id, _)| *id);
            let others: Vec<I> = ids.filter(|id| !state.failed_since.contains(*id)).take(room).cloned().collect();
            state.failed_since.extend(others);
            (state.succeeded_at, state.failed_since.len() >= STORE_FAULT_ORDERS)
        };
        let faults = failed.iter().map(|(id, start)| {
            let OrderFailures { first_at, count } = self.record_failure(id);
            let others_succeeded_between = start.succeeded_before.is_some_and(|at| at > first_at);
            // After a success since the call began, the cause of the failure may be gone.
            let is_outdated = succeeded_at.is_some_and(|at| at > start.at);
            if others_succeeded_between {
                self.forget_failures(id);
                Fault::Order
            } else if !all_fail && !is_outdated && count >= ORDER_FAULT_FAILURES {
                Fault::ProbablyOrder
            } else if all_fail {
                Fault::Store
            } else {
                Fault::Unknown
            }
        });
        faults.collect()
    }

    /// Counts a failure of an order while no other order succeeded.
    pub(crate) fn record_failure(&self, id: &I) -> OrderFailures {
        let failures = match self.failures.get(id) {
            Some(OrderFailures { first_at, count }) => OrderFailures { first_at, count: count + 1 },
            None => OrderFailures { first_at: Instant::now(), count: 1 },
        };
        self.failures.insert(id.clone(), failures);
        failures
    }

    pub(crate) fn forget_failures(&self, id: &I) {
        self.failures.invalidate(id);
    }

    fn state(&self) -> MutexGuard<'_, State<I>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(prefix: &str, count: usize) -> Vec<OrderId> {
        (0..count).map(|number| OrderId::new(&format!("{prefix}-{number}")).unwrap()).collect()
    }

    fn judge(history: &FailureHistory, ids: &[OrderId], others_succeeded: bool) -> Vec<Fault> {
        judge_call(history, history.start_call(), ids, others_succeeded)
    }

    fn judge_call(history: &FailureHistory, start: CallStart, ids: &[OrderId], others_succeeded: bool) -> Vec<Fault> {
        history.judge(&ids.iter().map(|id| (id, start)).collect::<Vec<_>>(), others_succeeded)
    }

    #[test]
    fn an_order_is_at_fault_if_others_succeed_at_the_same_time() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        assert!(judge(&history, &many, true).iter().all(|fault| *fault == Fault::Order));
        assert_eq!(judge(&history, &many[..1], false), [Fault::Unknown], "one alone may be either");
        assert_eq!(judge(&history, &many[..1], false), [Fault::Unknown]);
        assert_eq!(judge(&history, &many[..1], false), [Fault::ProbablyOrder], "it alone has failed repeatedly");
        history.record_success();
        assert_eq!(judge(&history, &many[..1], false), [Fault::Order], "another order has succeeded");
    }

    #[test]
    fn the_book_is_at_fault_while_every_order_fails() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        assert!(judge(&history, &many, false).iter().all(|fault| *fault == Fault::Store));
        assert!(judge(&history, &many, false).iter().all(|fault| *fault == Fault::Store), "still");
        history.record_success();
        assert!(
            judge(&history, &many, false).iter().all(|fault| *fault == Fault::Order),
            "another order has succeeded since"
        );
        assert!(judge(&history, &ids("n", 20), false).iter().all(|fault| *fault == Fault::Store), "a new problem");
    }

    #[test]
    fn a_call_that_began_before_others_succeeded_blames_no_order() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        assert!(judge(&history, &many, false).iter().all(|fault| *fault == Fault::Store));
        // The problem is solved while the last calls are in flight.
        let few = &many[..3];
        judge(&history, few, false);
        let start = history.start_call();
        history.record_success();
        assert_eq!(judge_call(&history, start, few, false), [Fault::Unknown; 3]);
        assert_eq!(judge(&history, few, false), [Fault::Order; 3], "they fail although others succeed");
    }

    #[test]
    fn orders_that_fail_one_by_one_are_counted_together() {
        let history: FailureHistory = FailureHistory::default();
        let faults: Vec<Fault> = ids("o", 9).chunks(1).flat_map(|one| judge(&history, one, false)).collect();
        assert_eq!(faults[..STORE_FAULT_ORDERS - 1], [Fault::Unknown; STORE_FAULT_ORDERS - 1]);
        assert_eq!(faults[STORE_FAULT_ORDERS - 1..], [Fault::Store; 2]);
    }

    #[test]
    fn a_problem_keeps_its_start_time_and_ends_with_the_next_success() {
        let history: FailureHistory = FailureHistory::default();
        history.record_problem("no right");
        let since = history.state().problem.clone().unwrap().since;
        history.hold_back("no right, still");
        let problem = history.state().problem.clone().unwrap();
        assert_eq!((problem.text.as_str(), problem.since), ("no right, still", since));
        history.record_success();
        assert!(history.state().problem.is_none() && !history.state().is_holding_back);
    }
}
