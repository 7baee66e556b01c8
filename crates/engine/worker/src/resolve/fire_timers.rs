//! Fires a batch of due timers, in rounds of three steps: load, decide, fire. Timers are not locked between the steps,
//! so one that is moved or cancelled meanwhile is loaded again in the next round.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use database::ServerTime;
use futures_util::FutureExt;
use order::{Attempts, ParkReason, TimeoutId, TimerDecision, TimerFacts, TimerId, decide_timer};
use store::orders::{ItemReply, Reply};
use support::boxed;
use time::OffsetDateTime;
use trace::TraceParent;
use tracing::Span;

use super::batch_progress::BatchProgress;
use super::handler::{Context, Handler};
use super::shared_timers::SharedTimers;
use super::unknown_orders::{Missing, UnknownOrders};
use crate::call::isolate_failures::FailureIsolator;
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::outcome::{BatchOutcome, OrderOutcome};
use crate::timers::{FireRequest, FiredTimer};

/// Time for which calls to the database are retried if a timer is fired at the request of a client.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(30);

/// Number of rounds in which a timer may change between load and fire. After that it is retried with a back-off, like a
/// locked timer.
const ROUNDS_MAX: u32 = 4;

#[async_trait]
impl Handler for SharedTimers {
    async fn handle(
        &self,
        due: &BTreeMap<TimeoutId, Attempts>,
        context: &Context,
    ) -> Result<BatchOutcome<TimeoutId>, Interrupted> {
        // The queues of timers carry no other IDs.
        let timers = due
            .iter()
            .filter_map(|(id, attempts)| Some((id.timer()?.clone(), attempts.clone())))
            .collect();

        let result = self.fire(&timers, &context.retry_until, context.trace.as_ref()).await?;
        Ok(BatchOutcome::from_typed(result))
    }

    async fn wait_until_ready(&self, retry_until: &RetryUntil) -> Result<Option<ServerTime>, Interrupted> {
        self.writes
            .wait_until_ready(self, retry_until, "timers cannot be fired")
            .await
    }

    fn pause_needed(&self) -> Option<Duration> {
        self.writes.pause_needed()
    }
}

impl SharedTimers {
    /// Fires this timer if it is due. Waits for `wait` at most; the work then continues in the background. The caller
    /// must look up the result: a timer that was not fired here is fired by its message.
    #[boxed]
    pub async fn fire_now(&self, id: &TimerId, wait: Duration) {
        let Ok(permit) = Arc::clone(&self.requests).try_acquire_owned() else {
            return;
        };

        let due = BTreeMap::from([(id.clone(), Attempts::default())]);
        let retry_until = self.retry_until.within(REQUEST_TIME_MAX);
        let trace = trace::onward(&Span::current(), &[]);
        let timers = self.clone();
        let firing = tokio::spawn(async move {
            let _ = timers.fire(&due, &retry_until, trace.as_ref()).await;
            drop(permit);
        });

        let _ = tokio::time::timeout(wait, firing).await;
    }

    /// Fires the timers that are due, until the outcome of each is decided.
    pub(crate) async fn fire(
        &self,
        due: &BTreeMap<TimerId, Attempts>,
        retry_until: &RetryUntil,
        trace: Option<&TraceParent>,
    ) -> Result<BatchOutcome<TimerId>, Interrupted> {
        let mut batch = BatchProgress::new(due);
        for _ in 0..ROUNDS_MAX {
            if batch.open.is_empty() {
                break;
            }

            let open = std::mem::take(&mut batch.open);
            let loads = FailureIsolator::new(self, &self.loads, retry_until, "timers cannot be looked up");
            let load = |part| self.table.load(part).boxed();
            let loaded = loads.call(&open, |id| id, batch.result.time, load).await?;
            batch.result.time = loaded.time;

            let now = loaded.time.now();
            let requests = self.decide(loaded, now, &mut batch);

            let writes = FailureIsolator::new(self, &self.writes, retry_until, "timers cannot be fired");
            let fire = |part| self.table.fire(part, trace).boxed();
            let fired = writes
                .call(&requests, |request| &request.id, batch.result.time, fire)
                .await?;

            for (id, reply) in fired.items {
                if let ItemReply::Done(FiredTimer { lateness }) = &reply {
                    self.metrics.timer_lateness.observe(id.kind(), *lateness);
                }
                batch.apply_reply(id, reply, now, |_| Some(OrderOutcome::Fired));
            }
        }

        let now = batch.result.time.now();
        for id in std::mem::take(&mut batch.open) {
            let why = "it changes every time between being loaded and being fired".to_owned();
            let outcome = OrderOutcome::reload_when_unlocked(batch.attempts(&id), why, now);
            batch.set_outcome(id, outcome);
        }

        log_parked(&batch);
        self.metrics.count_timers(batch.result.outcomes.values());
        Ok(batch.result)
    }

    /// Returns the timers to fire, sorted by name. The outcomes of the others are decided.
    fn decide(
        &self,
        loaded: Reply<TimerFacts, TimerId>,
        now: OffsetDateTime,
        batch: &mut BatchProgress<'_, TimerId>,
    ) -> Vec<FireRequest> {
        let mut requests = Vec::new();
        for (id, reply) in loaded.items {
            let facts = match reply {
                ItemReply::Done(facts) => Some(facts),
                ItemReply::Unknown => None,
                reply => {
                    batch.apply_reply(id, reply, now, |_| None);
                    continue;
                }
            };

            match (decide_timer(facts.as_ref(), now), facts) {
                (TimerDecision::Fire, Some(_)) if !self.is_expected(&id) => {
                    let detail = format!("timers of the kind {} are not expected here", id.kind());
                    let reason = ParkReason::UnexpectedTimer;
                    batch.set_outcome(id, OrderOutcome::Parked { reason, detail });
                }
                (TimerDecision::Fire, Some(TimerFacts { due, revision, .. })) => {
                    requests.push(FireRequest { id, due, revision });
                }
                (TimerDecision::Wait(due), _) => batch.set_outcome(id, OrderOutcome::Waiting(due)),
                (TimerDecision::Unknown, _) => {
                    // A message that was published directly can be faster than the commit of its timer.
                    let outcome = UnknownOrders::default().outcome(batch.attempts(&id), now, Missing::Timer);
                    batch.set_outcome(id, outcome);
                }
                _ => batch.set_outcome(id, OrderOutcome::Unchanged),
            }
        }

        requests.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        requests
    }
}

/// Logs one line per reason for which timers were parked.
fn log_parked(batch: &BatchProgress<'_, TimerId>) {
    for (reason, timers) in batch.parked() {
        let (example, detail) = timers[0];
        tracing::error!(
            timers = timers.len(),
            %example,
            %reason,
            detail,
            "timers are parked; an operator must review them"
        );
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use database::{Client, DatabaseUrl, PoolSettings, Purpose};
    use order::TimerState;
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::fakes::{deadline, now};
    use crate::gateway::gateways::Gateways;
    use crate::timers::Timers;

    #[tokio::test]
    async fn a_due_timer_of_an_unexpected_kind_is_parked() {
        // The client needs an address, but does not connect.
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!(
            "postgres://overdue@{}/shop?sslmode=disable",
            listener.local_addr().unwrap()
        );
        let settings = PoolSettings {
            connections_max: 1,
            statement_timeout: REQUEST_TIME_MAX,
            purpose: Purpose::Settle,
        };
        let client = Client::new(&DatabaseUrl::parse(&url.into()).unwrap(), &settings).unwrap();
        let kinds = Some(["receipt".to_owned()].into());
        let metrics = Gateways::none().metrics();
        let timers = SharedTimers::new(Timers::new(client), kinds, metrics, CancellationToken::new());

        let [expected, unexpected] = ["receipt", "review"].map(|kind| TimerId::new(kind, "1").unwrap());
        let armed = || {
            ItemReply::Done(TimerFacts {
                state: TimerState::Armed,
                due: deadline(),
                revision: 1,
            })
        };
        let items = [(expected.clone(), armed()), (unexpected.clone(), armed())].into();
        let due = BTreeMap::new();
        let mut batch = BatchProgress::new(&due);

        let time = ServerTime::from(now());
        let requests = timers.decide(Reply { time, items }, now(), &mut batch);

        assert_eq!(
            requests.into_iter().map(|request| request.id).collect::<Vec<_>>(),
            [expected]
        );
        assert_eq!(batch.parked()[&ParkReason::UnexpectedTimer][0].0, &unexpected);
    }
}
