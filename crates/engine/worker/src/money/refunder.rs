//! Refunds: each is verified, requested, and followed until the money has arrived or an operator is needed.

use std::time::{Duration, Instant};

use futures_util::future::{OptionFuture, join_all, join3};
use gateway_clients::{GatewayError, Refund, RefundRequest, RefundState};
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use store::StoreError;
use store::money::group::Clearance;
use store::money::{DueRefund, OperatorReason, RefundProgress, RefundStep, Refunds};
use store::monitoring::OrderStep;
use support::boxed;
use support::plural::counted;
use support::retry::Policy;

use super::entry_review::EntryReview;
use super::gate::MoneyGate;
use super::payment_follower::PaymentFollower;
use super::refund_confirmations::RefundConfirmations;
use crate::gateway::gateway_client::{CallError, GatewayClient};
use crate::gateway::gateways::Gateways;
use crate::gateway::refund_calls::{query_refund, query_shown_refund, request_refund};
use crate::resolve::shared_store::SharedStore;

/// `Refunder` requests refunds and follows them. Several processes can do so at the same time, because each refund is
/// claimed with a lease.
pub struct Refunder {
    refunds: Refunds,
    gate: MoneyGate,
    store: SharedStore,
    gateways: Gateways,
}

/// Type of a failed refund step, which decides whether the attempts of a request are limited.
#[derive(PartialEq, Eq)]
enum Failure {
    /// The request may succeed as soon as the gateway works or the merchant has money, so only its age is limited.
    Temporary,
    Rejected,
}

/// Time between two queries for due refunds.
const POLL_EVERY: Duration = Duration::from_secs(1);

const CLAIM_MAX: i64 = 64;

/// Duration of a claim. When it expires, another process may claim the refund. It is twice the highest time limit
/// of a call, which leaves time to wait for the gateway's limits.
const LEASE: Duration = Duration::from_secs(120);

/// Time during which recording the result of a step is retried, because a locked row or a busy server is soon free. The
/// other refunds of the claim wait meanwhile.
const RECORD_FOR: Duration = Duration::from_secs(10);

/// Age after which a refund that is under way is mentioned in the log.
const WARN_AFTER: Duration = Duration::from_hours(7 * 24);

impl Refunder {
    /// Returns a refunder that starts with [`Refunder::run`].
    #[must_use]
    pub fn new(refunds: Refunds, store: SharedStore, gateways: Gateways) -> Self {
        Self {
            gate: MoneyGate::new(refunds.clone(), store.clone(), gateways.clone()),
            refunds,
            store,
            gateways,
        }
    }

    /// Follows refunds and payments until shutdown. If no gateway is configured, it only waits for the shutdown.
    #[boxed]
    pub async fn run(self, runner: Runner) {
        if self.gateways.is_empty() {
            return runner.shutdown().cancelled().await;
        }

        let follower = PaymentFollower {
            follow_ups: self.refunds.follow_ups(),
            groups: self.refunds.groups(),
            store: self.store.clone(),
            gateways: self.gateways.clone(),
        };
        let review = EntryReview {
            groups: self.refunds.groups(),
            gate: &self.gate,
            gateways: &self.gateways,
        };
        let confirmations = RefundConfirmations {
            refunds: &self.refunds,
            gateways: &self.gateways,
        };

        let follow_ups = join3(runner.run(follower), runner.run(review), runner.run(confirmations));
        let follow_ups = (!self.gateways.settings.is_watching).then_some(follow_ups);
        tokio::join!(runner.run(&self), OptionFuture::from(follow_ups));
    }

    /// Requests one refund, or queries its state, and records the result.
    async fn take_step(&self, due: &DueRefund) -> Result<(), StoreError> {
        let Some(client) = self.gateways.client(&due.gateway) else {
            return Ok(());
        };
        let refund_no = &due.refund_no;
        let request = RefundRequest {
            trade_no: due.trade_no.clone(),
            transaction_id: due.transaction_id.clone(),
            refund_no: refund_no.clone(),
            amount: due.amount.clone(),
            reason: match client.gateway.customers_language() {
                Some(language) => language.refund_reason().to_owned(),
                None => due.reason.clone(),
            },
        };

        let progress = match due.step {
            RefundStep::Request => self.request_if_surplus(&client, due, &request).await,
            RefundStep::Query => self.progress(due, query_refund(&client, &request, &due.order_id).await),
        };

        let detail = format!("{refund_no}: {}", describe(due.step, &progress));
        client.log_step(OrderStep::Refund, &due.order_id, &detail);
        self.log_progress(due, &progress);

        let is_recorded = self.record(refund_no, &progress).await?;
        if is_recorded && matches!(progress, RefundProgress::Succeeded(_)) {
            self.gateways.metrics.refunds_arrived.inc();
        }
        Ok(())
    }

    /// Requests a refund if its payment is still surplus. No other code requests one.
    async fn request_if_surplus(
        &self,
        client: &GatewayClient,
        due: &DueRefund,
        request: &RefundRequest,
    ) -> RefundProgress {
        let settings = &self.gateways.settings;
        let clearance = self.gate.check_refund(due.order_id.as_str(), &due.refund_no).await;

        let withheld =
            match clearance.unwrap_or_else(|error| Clearance::Wait(format!("the order cannot be loaded: {error}"))) {
                Clearance::Clear => return self.progress(due, request_refund(client, request, &due.order_id).await),
                Clearance::Doubt(reason, problem) => RefundProgress::Held(reason, problem),
                Clearance::Named(reason) => RefundProgress::Held(reason, Clearance::NAMED.to_owned()),
                Clearance::Unverifiable(problem) | Clearance::Wait(problem) | Clearance::Changed(problem)
                    if due.age >= settings.refund_age_max =>
                {
                    RefundProgress::Held(OperatorReason::SurplusUnverified, problem)
                }
                Clearance::Unverifiable(problem) | Clearance::Wait(problem) | Clearance::Changed(problem) => {
                    RefundProgress::Again {
                        step: RefundStep::Request,
                        attempts: due.attempts,
                        problem: Some(problem),
                        rejection: None,
                        wait: self.delay_by_age(due),
                    }
                }
            };

        // An earlier request may have refunded the payment, although its response was lost.
        let earlier = match withheld {
            RefundProgress::Held(OperatorReason::RefundedAtGateway, _) => {
                query_shown_refund(client, request, &due.order_id).await
            }
            _ => query_refund(client, request, &due.order_id).await,
        };
        match earlier {
            Ok(refund) if refund.state == RefundState::NotFound => withheld,
            response => self.progress(due, response),
        }
    }

    /// Decides the next step of a refund from the gateway's response.
    fn progress(&self, due: &DueRefund, response: Result<Refund, CallError>) -> RefundProgress {
        let settings = &self.gateways.settings;
        let attempts = due.attempts.saturating_add(1);
        // A refund that the gateway has not accepted for this long needs an operator, whatever the reason.
        let is_too_old = due.step == RefundStep::Request && due.age >= settings.refund_age_max;

        let rejection = match &response {
            Err(CallError::Failed(error)) => error.refund_rejection(),
            _ => None,
        };

        let retry = |step, problem: String, failure: Failure| {
            let is_limited = failure == Failure::Rejected || due.step == RefundStep::Query;
            if is_too_old || (is_limited && attempts >= settings.attempts_max) {
                let problem = format!("after {}: {problem}", counted(attempts, "attempt"));
                return match rejection {
                    Some(rejection) => RefundProgress::Rejected(rejection, problem),
                    None => RefundProgress::Failed(problem),
                };
            }
            RefundProgress::Again {
                step,
                attempts,
                problem: Some(problem),
                rejection,
                wait: settings.back_off.delay(attempts),
            }
        };

        match response {
            Ok(Refund { state, succeeded_at }) => match state {
                RefundState::Succeeded => RefundProgress::Succeeded(succeeded_at),
                // Processing may take days. The older the refund is, the less often it is queried.
                RefundState::Processing => RefundProgress::Again {
                    step: RefundStep::Query,
                    attempts: 0,
                    problem: (due.age > WARN_AFTER).then(|| "it has been processing for more than a week".to_owned()),
                    rejection: None,
                    wait: self.delay_by_age(due),
                },
                RefundState::NotFound => retry(
                    RefundStep::Request,
                    "the gateway has no such refund".to_owned(),
                    Failure::Temporary,
                ),
                RefundState::Closed => {
                    RefundProgress::Blocked("the gateway has closed the refund without paying it".to_owned())
                }
                RefundState::Abnormal => RefundProgress::Blocked(
                    "the gateway cannot complete it (the customer's account may be gone); complete it there".to_owned(),
                ),
                RefundState::Blocked(reason) => RefundProgress::Blocked(reason),
                RefundState::Unrecognized(name) => retry(
                    due.step,
                    format!("the gateway reports the unknown state {name:?}"),
                    Failure::Rejected,
                ),
            },
            Err(CallError::Failed(GatewayError::MissingCredential(advice))) => RefundProgress::Failed(advice),
            // Gateways return `Misconfigured` for wrong settings, but also for a refund that breaks one of their rules.
            Err(CallError::Failed(GatewayError::Misconfigured(detail))) => retry(
                due.step,
                format!("the gateway refuses the refund: {detail}"),
                Failure::Rejected,
            ),
            Err(CallError::Failed(error)) => {
                let failure = match error {
                    GatewayError::Rejected { .. } if !error.is_insufficient_balance() => Failure::Rejected,
                    _ => Failure::Temporary,
                };
                retry(due.step, explain(&error), failure)
            }
            Err(CallError::Unavailable(why)) if is_too_old => {
                RefundProgress::Failed(format!("the gateway has been unavailable for too long: {why}"))
            }
            Err(CallError::Unavailable(why)) => RefundProgress::Again {
                step: due.step,
                attempts: due.attempts,
                problem: Some(why),
                rejection: None,
                wait: settings.unavailable_delay,
            },
        }
    }

    fn log_progress(&self, due: &DueRefund, progress: &RefundProgress) {
        let order = &due.order_id;
        let refund = &due.refund_no;
        match progress {
            RefundProgress::Succeeded(_) => tracing::info!(%order, refund, "a refund has arrived"),
            RefundProgress::Failed(_)
            | RefundProgress::Rejected(..)
            | RefundProgress::Blocked(_)
            | RefundProgress::Held(..)
            | RefundProgress::Reversed => {
                let problem = progress.operator_problem();
                tracing::error!(%order, refund, problem, "a refund needs attention");
            }
            RefundProgress::Again {
                problem: Some(problem),
                wait,
                ..
            } => {
                let retry_in_s = wait.as_secs();
                tracing::warn!(%order, refund, problem, retry_in_s, "a refund is delayed");
            }
            RefundProgress::Again { .. } => {}
        }
    }

    /// Returns the delay of a step that uses no attempt: the older the refund, the rarer its calls.
    fn delay_by_age(&self, due: &DueRefund) -> Duration {
        let back_off = &self.gateways.settings.back_off;
        (due.age / 10).clamp(back_off.initial, back_off.max)
    }

    /// Records the result of a step, and returns true if it was recorded. If a notification has reported the end of the
    /// refund meanwhile, nothing is recorded. If recording stays impossible, the claim expires, and the step is
    /// repeated.
    async fn record(&self, refund_no: &str, progress: &RefundProgress) -> Result<bool, StoreError> {
        let mut delays = Policy::RECONNECT.delays();
        let ends_at = Instant::now() + RECORD_FOR;
        loop {
            let error = match self.refunds.record(refund_no, progress).await {
                Ok(is_recorded) => return Ok(is_recorded),
                Err(error) => error,
            };

            let delay = delays.next_delay();
            let again = Instant::now() + delay < ends_at;
            tracing::warn!(%error, refund = refund_no, again, "the progress of a refund cannot be recorded");

            if !again {
                return Err(error);
            }
            tokio::time::sleep(delay).await;
        }
    }
}

impl Periodic for &Refunder {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Refunds, POLL_EVERY).jittered().back_off()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let due = self.refunds.claim(&self.gateways.names(), CLAIM_MAX, LEASE).await?;
        if due.is_empty() {
            return Ok(Next::Idle);
        }

        // A request that the shutdown cuts off is repeated later under the same refund number.
        let steps = due
            .iter()
            .map(|refund| async { self.take_step(refund).await.inspect(|()| progress.step()) });
        join_all(steps).await.into_iter().collect::<Result<(), _>>()?;
        Ok(Next::After(Duration::ZERO))
    }

    fn warn(error: &StoreError, warning: Warning) {
        let retry_in_ms = warning.retry_in.as_millis();
        tracing::warn!(%error, retry_in_ms, more = warning.more, "refunds cannot be looked up or recorded");
    }
}

/// Describes an error, starting with the meaning of its code if that is known.
fn explain(error: &GatewayError) -> String {
    match error.refund_advice() {
        Some(advice) => format!("{advice} ({error})"),
        None => error.to_string(),
    }
}

fn describe(step: RefundStep, progress: &RefundProgress) -> String {
    let step = if step == RefundStep::Request {
        "requested"
    } else {
        "queried"
    };

    match progress {
        RefundProgress::Succeeded(_) => format!("{step}: arrived"),
        RefundProgress::Held(_, problem) => format!("held for an operator: {problem}"),
        RefundProgress::Failed(_)
        | RefundProgress::Rejected(..)
        | RefundProgress::Blocked(_)
        | RefundProgress::Reversed => {
            format!(
                "{step}: needs attention: {}",
                progress.operator_problem().unwrap_or_default()
            )
        }
        RefundProgress::Again {
            problem: Some(problem), ..
        } => format!("delayed: {problem}"),
        RefundProgress::Again { .. } => format!("{step}: accepted, processing"),
    }
}
