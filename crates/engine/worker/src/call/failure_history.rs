//! When a call fails, the cause is either the order (which is then parked) or the order store (which must park
//! nothing). The history of recent calls distinguishes the two. `FailureIsolator` and the resolver call:
//!
//! 1. `start_call` before a call;
//! 2. `record_success` after a success, or `record_failing` and then `find_cause` after a failure;
//! 3. `defer_all` if every order fails, which makes pipelines pause between batches until the next success.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, Instant};

use database::ServerTime;
use futures_util::future::BoxFuture;
use moka::sync::Cache;
use order::OrderId;
use parking_lot::Mutex;
use store::StoreError;
use trace::Throttle;

use super::retry_until::{Interrupted, RetryUntil};

/// `ReadinessCheck` tests whether a server accepts calls at all, independently of any order or timer.
pub(crate) trait ReadinessCheck: Sync {
    fn ready(&self) -> BoxFuture<'_, Result<ServerTime, StoreError>>;
}

/// `FailureHistory` decides whether the order (or timer) or the order store has caused a failed call: if other orders
/// succeed at the same time, it is the order. The error code cannot decide that, because a trigger may raise any code.
/// Each kind of call has its own history, which clones share.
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
    /// Orders that failed after the last success, at most [`OUTAGE_ORDERS_MIN`].
    failed_since: HashSet<I>,
    problem: Option<Problem>,
    /// True if all orders are deferred because none succeeds.
    is_deferring_all: bool,
}

/// `CallStart` is the number of successes before a call started. Only these count against an order that fails in the
/// call, because a later success may mean that an outage has just ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallStart {
    pub(crate) successes: u64,
    /// True if other orders of the same batch had succeeded.
    pub(crate) after_successes: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct OrderFailures {
    /// Number of successes before the first failure.
    successes: u64,
    count: u32,
}

/// Reason why calls fail, whatever order they are about.
#[derive(Debug, Clone)]
pub(crate) struct Problem {
    pub(crate) text: String,
    pub(crate) since: Instant,
    last_seen_at: Instant,
}

/// Way in which a call has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FailureKind {
    Rejected,
    /// Counts against the order only if other orders succeed, because an outage could explain any number of these.
    SlowOrBusy,
}

/// Cause of a failing call about an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The order, which uses up an attempt or is parked.
    Order,
    /// The order store, until other orders show the opposite. The order is tried again after this delay, without using
    /// an attempt.
    Store(Duration),
}

/// Number of orders that must fail, with no success between them, before the order store counts as the cause. Until
/// then, orders that fail repeatedly are parked, even if the real cause is a problem of the order store that its
/// readiness check cannot find.
pub(crate) const OUTAGE_ORDERS_MIN: usize = 8;

/// Number of rejections after which an order counts as the cause although no other has succeeded, provided that few
/// others have failed. Otherwise a bad order would never be parked while it is the only one that is due.
const ORDER_REJECTIONS_MAX: u32 = 3;

/// Delay of an order after its first failures.
pub(crate) const FIRST_FAILURE_DELAY: Duration = Duration::from_secs(1);

/// Delay of an order after further failures, and while every order fails.
pub(crate) const OUTAGE_DELAY: Duration = Duration::from_secs(15);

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
            is_deferring_all: false,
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
        self.state.lock().is_deferring_all.then_some(PAUSE)
    }

    /// Returns the current problem of the order store, if there is one.
    pub(crate) fn problem(&self) -> Option<Problem> {
        self.state
            .lock()
            .problem
            .clone()
            .filter(|problem| problem.last_seen_at.elapsed() < PROBLEM_KEPT_FOR)
    }

    /// Starts a call. The caller sets [`CallStart::after_successes`] if other orders of its batch have succeeded.
    pub(crate) fn start_call(&self) -> CallStart {
        CallStart {
            successes: self.state.lock().successes,
            after_successes: false,
        }
    }

    /// Records that a call succeeded for at least one order, which ends the current problem.
    pub(crate) fn record_success(&self) {
        let mut state = self.state.lock();
        if state.is_deferring_all {
            tracing::info!("deferred orders or timers succeed again");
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
        let is_final = |error: &StoreError| matches!(error, StoreError::Slow(_) | StoreError::Busy(_));
        let ready = || async {
            let ready = server.ready().await;
            match &ready {
                // A readiness check does not show that orders which are deferred would succeed.
                Ok(_) if self.state.lock().is_deferring_all => {}
                Ok(_) => self.state.lock().problem = None,
                Err(error) => self.record_problem(&error.to_string()),
            }
            ready
        };

        retry_until.retry(problem, is_final, ready).await.map(Result::ok)
    }

    /// Stores the text that `problem` returns. A problem that continues keeps its start time.
    pub(crate) fn record_problem(&self, text: &str) {
        let mut state = self.state.lock();
        let now = Instant::now();
        let since = state.problem.as_ref().map_or(now, |problem| problem.since);
        state.problem = Some(Problem {
            text: text.to_owned(),
            since,
            last_seen_at: now,
        });
    }

    /// Records a problem for which every order is deferred until one succeeds.
    pub(crate) fn defer_all(&self, problem: &str) {
        self.record_problem(problem);
        self.state.lock().is_deferring_all = true;
    }

    /// Returns true if so many orders have failed since the last success that the order store must be the cause.
    pub(crate) fn is_every_order_failing(&self) -> bool {
        self.state.lock().failed_since.len() >= OUTAGE_ORDERS_MIN
    }

    /// Records orders that have failed while no other order of their batch succeeded. Callers record all such orders
    /// before they call [`Self::find_cause`] for any. Otherwise the first order could be blamed before enough failures
    /// are counted to show an outage.
    pub(crate) fn record_failing<'a>(&self, ids: impl Iterator<Item = &'a I>) {
        let failed = &mut self.state.lock().failed_since;
        for id in ids {
            if failed.len() < OUTAGE_ORDERS_MIN {
                failed.insert(id.clone());
            }
        }
    }

    /// Decides whether this order or the order store has caused a failed call.
    pub(crate) fn find_cause(&self, id: &I, start: CallStart, kind: FailureKind) -> Cause {
        let OrderFailures { successes, count } = self.record_failure(id);
        let is_repeated = count >= ORDER_REJECTIONS_MAX;
        let others_succeeded = start.after_successes || start.successes > successes;

        let state = self.state.lock();
        let all_fail = state.failed_since.len() >= OUTAGE_ORDERS_MIN;
        // A success since the call started may mean that an outage has just ended, so the order gets another try.
        let has_later_success = state.successes != start.successes;
        let fails_alone = kind == FailureKind::Rejected && is_repeated && !all_fail && !has_later_success;

        if others_succeeded || fails_alone {
            self.forget_failures(id);
            return Cause::Order;
        }

        Cause::Store(if all_fail || is_repeated {
            OUTAGE_DELAY
        } else {
            FIRST_FAILURE_DELAY
        })
    }

    /// Counts a failure of an order. If it fails again after another order has succeeded, it is the cause.
    pub(crate) fn record_failure(&self, id: &I) -> OrderFailures {
        let mut failures = self.failures.get(id).unwrap_or(OrderFailures {
            successes: self.state.lock().successes,
            count: 0,
        });
        failures.count += 1;
        self.failures.insert(id.clone(), failures);
        failures
    }

    pub(crate) fn forget_failures(&self, id: &I) {
        self.failures.invalidate(id);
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

    const SOON: Cause = Cause::Store(FIRST_FAILURE_DELAY);
    const LATER: Cause = Cause::Store(OUTAGE_DELAY);

    /// Fails these orders in a batch in which no order has succeeded.
    fn fail(history: &FailureHistory, ids: &[OrderId]) -> Vec<Cause> {
        find_causes_since(history, history.start_call(), ids)
    }

    fn find_causes_since(history: &FailureHistory, start: CallStart, ids: &[OrderId]) -> Vec<Cause> {
        if !start.after_successes {
            history.record_failing(ids.iter());
        }
        ids.iter()
            .map(|id| history.find_cause(id, start, FailureKind::Rejected))
            .collect()
    }

    #[test]
    fn an_order_is_the_cause_if_others_succeed_at_the_same_time() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        let after_successes = CallStart {
            after_successes: true,
            ..history.start_call()
        };
        assert_eq!(find_causes_since(&history, after_successes, &many), [Cause::Order; 20]);

        assert_eq!(fail(&history, &many[..1]), [SOON], "one alone may be either");

        history.record_success();
        assert_eq!(
            fail(&history, &many[..1]),
            [Cause::Order],
            "another order has succeeded"
        );
    }

    #[test]
    fn an_order_that_fails_repeatedly_alone_is_the_cause_only_if_it_is_rejected() {
        let history: FailureHistory = FailureHistory::default();
        let both = ids("o", 2);
        let fail_three_times = |id, kind| [(); 3].map(|()| history.find_cause(id, history.start_call(), kind));

        assert_eq!(
            fail_three_times(&both[0], FailureKind::Rejected),
            [SOON, SOON, Cause::Order]
        );
        assert_eq!(fail_three_times(&both[1], FailureKind::SlowOrBusy), [SOON, SOON, LATER]);
    }

    #[test]
    fn the_store_is_the_cause_while_every_order_fails() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        for _ in 0..=ORDER_REJECTIONS_MAX {
            assert_eq!(fail(&history, &many), [LATER; 20], "still");
        }

        history.record_success();
        assert_eq!(
            fail(&history, &many),
            [Cause::Order; 20],
            "another order has succeeded since"
        );
        assert_eq!(fail(&history, &ids("n", 20)), [LATER; 20], "a new problem");
    }

    #[test]
    fn a_call_that_started_before_others_succeeded_blames_no_order() {
        let history: FailureHistory = FailureHistory::default();
        let many = ids("o", 20);
        assert!(!fail(&history, &many).contains(&Cause::Order));

        // The problem is solved while the last calls are in flight.
        let few = &many[..3];
        fail(&history, few);
        let start = history.start_call();
        history.record_success();
        assert_eq!(find_causes_since(&history, start, few), [LATER; 3]);
        assert_eq!(
            fail(&history, few),
            [Cause::Order; 3],
            "they fail although others succeed"
        );
    }

    #[test]
    fn orders_that_fail_one_by_one_are_counted_together() {
        let history: FailureHistory = FailureHistory::default();
        let causes: Vec<Cause> = ids("o", 9).chunks(1).flat_map(|one| fail(&history, one)).collect();

        assert_eq!(causes[..OUTAGE_ORDERS_MIN - 1], [SOON; OUTAGE_ORDERS_MIN - 1]);
        assert_eq!(causes[OUTAGE_ORDERS_MIN - 1..], [LATER; 2]);
        assert!(history.is_every_order_failing());
    }

    #[test]
    fn a_problem_keeps_its_start_time_and_ends_with_the_next_success() {
        let history: FailureHistory = FailureHistory::default();
        history.record_problem("denied");
        let since = history.state.lock().problem.clone().unwrap().since;

        history.defer_all("still denied");
        let problem = history.state.lock().problem.clone().unwrap();
        assert_eq!(problem.text.as_str(), "still denied");
        assert_eq!(problem.since, since);

        history.record_success();
        assert!(history.state.lock().problem.is_none() && !history.state.lock().is_deferring_all);
    }
}
