//! Past successes and failures of calls, which show whether an order or the order store is at fault. `FailureIsolator`
//! and the resolver use the history in this order: `start_call` before a call; `record_success` after a success;
//! `record_failing` and then `judge` after a failure. If every order fails, they call `hold_back`, which makes
//! pipelines pause between batches until the next success.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use moka::sync::Cache;
use order::OrderId;
use store::{ServerTime, StoreError};
use trace::Throttle;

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
    pub(crate) warnings: Throttle,
}

#[derive(Debug)]
struct State<I> {
    /// Number of calls that have succeeded. It shows whether a success came before or after a failure.
    successes: u64,
    /// Orders that failed after the last success, at most [`STORE_FAULT_ORDERS`].
    failed_since: HashSet<I>,
    problem: Option<Problem>,
    /// True if orders are held back because none succeeds.
    is_holding_back: bool,
}

/// `CallStart` is the number of successes before a call began. Only these count against an order that fails in the
/// call, because a later success may mean that an outage has just ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallStart {
    successes: u64,
    /// True if other orders of the same batch had succeeded.
    pub(crate) after_successes: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct OrderFailures {
    /// Number of successes before the first failure.
    successes: u64,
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
    /// The order, which uses up an attempt or is parked.
    Order,
    /// The order store, until other orders show the opposite. The order is tried again after this delay, without using
    /// an attempt.
    Store(Duration),
}

/// Number of orders that must fail, with no success between them, before the order store is at fault. Until then,
/// orders that fail repeatedly are parked, even if the cause is a fault of the order store that its readiness check
/// cannot find.
pub(crate) const STORE_FAULT_ORDERS: usize = 8;

/// Number of refusals after which an order is at fault although no other has succeeded, provided that few others have
/// failed. Otherwise a bad order would never be parked while it is the only one that is due.
const ORDER_FAULT_FAILURES: u32 = 3;

/// Delay of an order after its first failures.
pub(crate) const FIRST_FAULT_DELAY: Duration = Duration::from_secs(1);

/// Delay of an order after further failures, and while every order fails.
pub(crate) const STORE_FAULT_DELAY: Duration = Duration::from_secs(15);

/// Limits of the memory of failed orders.
const FAILED_ORDERS_MAX: u64 = 100_000;
const FAILED_ORDERS_KEPT_FOR: Duration = Duration::from_hours(1);

/// Time after which a problem that was not seen again counts as solved. Retries are much more frequent.
const PROBLEM_KEPT_FOR: Duration = Duration::from_mins(1);

/// Pause of a pipeline after each batch while every order fails.
const PAUSE: Duration = Duration::from_secs(1);

impl<I> Default for State<I> {
    fn default() -> Self {
        Self {
            successes: 0,
            failed_since: HashSet::new(),
            problem: None,
            is_holding_back: false,
        }
    }
}

impl<I: Eq + Hash + Send + Sync + 'static> Default for FailureHistory<I> {
    fn default() -> Self {
        let failures = Cache::builder()
            .max_capacity(FAILED_ORDERS_MAX)
            .time_to_live(FAILED_ORDERS_KEPT_FOR)
            .build();
        Self {
            state: Arc::default(),
            failures,
            warnings: Throttle::default(),
        }
    }
}

impl<I: Clone + Eq + Hash + Send + Sync + 'static> FailureHistory<I> {
    /// Returns the pause before the next batch. `None` means that no pause is needed.
    pub(crate) fn pause_needed(&self) -> Option<Duration> {
        self.state().is_holding_back.then_some(PAUSE)
    }

    /// Returns the current problem of the order store, if there is one.
    pub(crate) fn problem(&self) -> Option<Problem> {
        self.state()
            .problem
            .clone()
            .filter(|problem| problem.last_seen_at.elapsed() < PROBLEM_KEPT_FOR)
    }

    /// Starts a call. `after_successes` is true if other orders of its batch have succeeded.
    pub(crate) fn start_call(&self, after_successes: bool) -> CallStart {
        CallStart {
            successes: self.state().successes,
            after_successes,
        }
    }

    /// Records that a call succeeded for at least one order, which ends the current problem.
    pub(crate) fn record_success(&self) {
        let mut state = self.state();
        if state.is_holding_back {
            tracing::info!("orders or timers that were held back succeed again");
        }
        *state = State {
            successes: state.successes + 1,
            ..State::default()
        };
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
                // A readiness check does not show that orders which are held back would succeed.
                Ok(_) if self.state().is_holding_back => {}
                Ok(_) => self.state().problem = None,
                Err(error) => self.record_problem(&error.to_string()),
            }
            ready
        };
        retry_until.retry(problem, is_answer, ready).await.map(Result::ok)
    }

    /// Stores the text that `problem` returns. A problem that continues keeps its start time.
    pub(crate) fn record_problem(&self, text: &str) {
        let mut state = self.state();
        let now = Instant::now();
        let since = state.problem.as_ref().map_or(now, |problem| problem.since);
        state.problem = Some(Problem {
            text: text.to_owned(),
            since,
            last_seen_at: now,
        });
    }

    /// Records a problem for which every order is held back until one succeeds.
    pub(crate) fn hold_back(&self, problem: &str) {
        self.record_problem(problem);
        self.state().is_holding_back = true;
    }

    /// Returns true if so many orders have failed since the last success that the order store must be at fault.
    pub(crate) fn is_every_order_failing(&self) -> bool {
        self.state().failed_since.len() >= STORE_FAULT_ORDERS
    }

    /// Records orders that have failed while no other order of their batch succeeded. Callers record all such orders
    /// before they call [`Self::judge`] for any. Otherwise the first order could be blamed before enough failures are
    /// counted to show an outage.
    pub(crate) fn record_failing<'a>(&self, ids: impl Iterator<Item = &'a I>) {
        let failed = &mut self.state().failed_since;
        for id in ids {
            if failed.len() < STORE_FAULT_ORDERS {
                failed.insert(id.clone());
            }
        }
    }

    /// Decides who is at fault for a failed call about this order. `is_refusal` is false if the order store was only
    /// slow or busy. Such a failure counts against the order only if other orders succeed, because an outage could
    /// explain any number of them.
    pub(crate) fn judge(&self, id: &I, start: CallStart, is_refusal: bool) -> Fault {
        let OrderFailures { successes, count } = self.record_failure(id);
        let is_repeated = count >= ORDER_FAULT_FAILURES;
        let others_succeeded = start.after_successes || start.successes > successes;
        let state = self.state();
        let all_fail = state.failed_since.len() >= STORE_FAULT_ORDERS;
        // A success since the call began may mean that an outage has just ended, so the order gets another try.
        let has_later_success = state.successes != start.successes;
        let fails_alone = is_refusal && is_repeated && !all_fail && !has_later_success;
        if others_succeeded || fails_alone {
            self.forget_failures(id);
            return Fault::Order;
        }
        Fault::Store(if all_fail || is_repeated {
            STORE_FAULT_DELAY
        } else {
            FIRST_FAULT_DELAY
        })
    }

    /// Counts a failure of an order. If it fails again after another order has succeeded, it is at fault.
    pub(crate) fn record_failure(&self, id: &I) -> OrderFailures {
        let mut failures = self.failures.get(id).unwrap_or(OrderFailures {
            successes: self.state().successes,
            count: 0,
        });
        failures.count += 1;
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
        (0..count)
            .map(|number| OrderId::new(&format!("{prefix}-{number}")).unwrap())
            .collect()
    }

    const SOON: Fault = Fault::Store(FIRST_FAULT_DELAY);
    const LATER: Fault = Fault::Store(STORE_FAULT_DELAY);

    fn judge(history: &FailureHistory, ids: &[OrderId], others_succeeded: bool) -> Vec<Fault> {
        judge_call(history, history.start_call(others_succeeded), ids)
    }

    fn judge_call(history: &FailureHistory, start: CallStart, ids: &[OrderId]) -> Vec<Fault> {
        if !start.after_successes {
            history.record_failing(ids.iter());
        }
        ids.iter().map(|id| history.judge(id, start, true)).collect()
    }

    #[test]
    fn an_order_is_at_fault_if_others_succeed_at_the_same_time() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        assert_eq!(judge(&history, &many, true), [Fault::Order; 20]);
        assert_eq!(judge(&history, &many[..1], false), [SOON], "one alone may be either");
        history.record_success();
        assert_eq!(
            judge(&history, &many[..1], false),
            [Fault::Order],
            "another order has succeeded"
        );
    }

    #[test]
    fn an_order_that_fails_repeatedly_alone_is_at_fault_only_if_it_is_refused() {
        let history: FailureHistory = FailureHistory::default();
        let both = ids("o", 2);
        let thrice = |id, is_refusal| [(); 3].map(|()| history.judge(id, history.start_call(false), is_refusal));
        assert_eq!(thrice(&both[0], true), [SOON, SOON, Fault::Order]);
        assert_eq!(thrice(&both[1], false), [SOON, SOON, LATER]);
    }

    #[test]
    fn the_store_is_at_fault_while_every_order_fails() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        for _ in 0..=ORDER_FAULT_FAILURES {
            assert_eq!(judge(&history, &many, false), [LATER; 20], "still");
        }
        history.record_success();
        assert_eq!(
            judge(&history, &many, false),
            [Fault::Order; 20],
            "another order has succeeded since"
        );
        assert_eq!(judge(&history, &ids("n", 20), false), [LATER; 20], "a new problem");
    }

    #[test]
    fn a_call_that_began_before_others_succeeded_blames_no_order() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        assert!(!judge(&history, &many, false).contains(&Fault::Order));
        // The problem is solved while the last calls are in flight.
        let few = &many[..3];
        judge(&history, few, false);
        let start = history.start_call(false);
        history.record_success();
        assert_eq!(judge_call(&history, start, few), [LATER; 3]);
        assert_eq!(
            judge(&history, few, false),
            [Fault::Order; 3],
            "they fail although others succeed"
        );
    }

    #[test]
    fn orders_that_fail_one_by_one_are_counted_together() {
        let history: FailureHistory = FailureHistory::default();
        let faults: Vec<Fault> = ids("o", 9)
            .chunks(1)
            .flat_map(|one| judge(&history, one, false))
            .collect();
        assert_eq!(faults[..STORE_FAULT_ORDERS - 1], [SOON; STORE_FAULT_ORDERS - 1]);
        assert_eq!(faults[STORE_FAULT_ORDERS - 1..], [LATER; 2]);
        assert!(history.is_every_order_failing());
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
