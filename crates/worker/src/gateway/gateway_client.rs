//! The limits around every call to a payment gateway. A call passes, in this order: the limit on simultaneous calls,
//! the circuit breaker, the pause after a "rate limited" response, and the rate limiter. It then runs with a timeout.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use order::{CloseRules, OrderId};
use parking_lot::Mutex;
use payment::{GatewayError, PaymentGateway};
use store::{CircuitState, OrderStep, StepLog};
use strum::{IntoStaticStr, VariantArray};
use support::retry::{Delays, Policy};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use super::backlog::Backlog;
use super::circuit_breaker::CircuitBreaker;
use super::gateway_settings::GatewaySettings;
use crate::metrics::WorkerMetrics;

/// `GatewayClient` makes all calls to one gateway. It limits simultaneous calls and calls per second, and makes none
/// while the gateway is unavailable.
pub(crate) struct GatewayClient {
    pub(crate) name: String,
    pub(crate) gateway: Arc<dyn PaymentGateway>,
    /// Times of the close protocol, with the gateway's own minimum age of trades.
    pub(crate) rules: CloseRules,
    pub(crate) settings: GatewaySettings,
    pub(crate) backlog: Backlog,
    in_flight: Semaphore,
    /// Permits for runs of the close protocol.
    protocols: Semaphore,
    /// Permits for trades that bypass the gateway queue.
    bypasses: Arc<Semaphore>,
    limiter: Option<DefaultDirectRateLimiter>,
    /// Circuit breakers in the order of [`CallKind`].
    circuit_breakers: Vec<CircuitBreaker>,
    pause: Mutex<Pause>,
    metrics: WorkerMetrics,
    step_log: StepLog,
}

/// Kind of call, under the name that logs and the console show.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum CallKind {
    Query,
    Close,
    Refund,
    #[strum(serialize = "refund query")]
    RefundQuery,
}

/// Reason why a call has no result.
pub(crate) enum CallError {
    /// Only this call failed. It counts as an attempt of its order, except `RateLimited` in the close protocol.
    Failed(GatewayError),
    /// The gateway is unavailable for every order, for this reason.
    Unavailable(String),
}

/// Pause of all calls to a gateway that limits requests.
struct Pause {
    until: Instant,
    delays: Delays,
}

/// Back-off for a gateway that limits requests.
const PAUSES: Policy = Policy {
    initial: Duration::from_secs(1),
    max: Duration::from_secs(30),
};

/// Returns the number of calls that may start together: a fifth of the rate, between 1 and 10. Gateways reject calls if
/// a whole second's quota arrives in one burst.
fn burst(rate: NonZeroU32) -> NonZeroU32 {
    NonZeroU32::new((rate.get() / 5).min(10)).unwrap_or(NonZeroU32::MIN)
}

/// Returns the number of trades that may bypass the gateway queue at the same time: at most a batch, and what the rate
/// limit serves in nine seconds, at three calls each. Their messages follow after ten.
fn bypasses_max(calls_per_second: usize) -> usize {
    calls_per_second.saturating_mul(3).min(1024)
}

impl GatewayClient {
    pub(crate) fn new(
        name: &str,
        gateway: Arc<dyn PaymentGateway>,
        settings: &GatewaySettings,
        metrics: WorkerMetrics,
        step_log: StepLog,
    ) -> Self {
        let min_close_age = settings.rules.min_close_age.max(gateway.min_close_age());
        let payable_for = settings.rules.payable_for.max(gateway.payable_for());

        // The lower of the configured limit and the gateway's own applies.
        let rate = settings
            .calls_per_second_max
            .into_iter()
            .chain(gateway.capabilities().calls_per_second_max)
            .min();
        let quota = rate.map(|rate| Quota::per_second(rate).allow_burst(burst(rate)));
        let calls_per_second = rate.map_or(Semaphore::MAX_PERMITS, |rate| rate.get() as usize);

        let circuit_breaker =
            |kind: &CallKind| CircuitBreaker::new(name, kind.into(), metrics.gateway_circuits_open.clone());
        Self {
            name: name.to_owned(),
            gateway,
            rules: CloseRules {
                min_close_age,
                payable_for,
                ..settings.rules
            },
            settings: settings.clone(),
            backlog: Backlog::new(settings.calls_in_flight_max.min(calls_per_second)),
            in_flight: Semaphore::new(settings.calls_in_flight_max),
            protocols: Semaphore::new(calls_per_second),
            bypasses: Arc::new(Semaphore::new(bypasses_max(calls_per_second))),
            limiter: quota.map(RateLimiter::direct),
            circuit_breakers: CallKind::VARIANTS.iter().map(circuit_breaker).collect(),
            pause: Mutex::new(Pause {
                until: Instant::now(),
                delays: PAUSES.delays(),
            }),
            metrics,
            step_log,
        }
    }

    /// Waits until another run of the close protocol may start. Only as many run as the rate limit serves in a second.
    /// Otherwise each close would wait behind the queries of a whole backlog, and act on an outdated response.
    pub(crate) async fn acquire_protocol_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.protocols.acquire().await.ok()
    }

    /// Returns a permit for a trade to bypass the gateway queue, unless too many do so already.
    pub(crate) fn try_bypass_permit(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.bypasses).try_acquire_owned().ok()
    }

    /// Makes `call` as soon as the limits permit. `reference` is the number of its trade or refund.
    pub(crate) async fn call<T>(
        &self,
        kind: CallKind,
        reference: &str,
        call: impl Future<Output = Result<T, GatewayError>>,
    ) -> Result<T, CallError> {
        // `acquire` cannot fail, because the semaphore is never closed.
        let _slot = self.in_flight.acquire().await;
        let circuit_breaker = self.circuit_breaker(kind);
        let permit = circuit_breaker.admit(reference).map_err(CallError::Unavailable)?;

        self.wait_out_pause().await;
        if let Some(limiter) = &self.limiter {
            limiter.until_ready().await;
        }

        let result = self.call_within_timeout(call).await;
        self.update_pause(result.as_ref().err());

        let is_refund_call = matches!(kind, CallKind::Refund | CallKind::RefundQuery);
        let affects_only_this_call = match &result {
            // Gateways also return `Misconfigured` for a refund that is impossible, for example because the money was
            // refunded by hand. That error therefore must not open the circuit breaker.
            Err(GatewayError::Misconfigured(_)) if is_refund_call => true,
            Err(GatewayError::MissingCredential(_)) => true,
            result => circuit_breaker.record(&permit, reference, result.as_ref().err()),
        };

        result.map_err(|error| {
            if affects_only_this_call {
                CallError::Failed(error)
            } else {
                CallError::Unavailable(error.to_string())
            }
        })
    }

    async fn call_within_timeout<T>(
        &self,
        call: impl Future<Output = Result<T, GatewayError>>,
    ) -> Result<T, GatewayError> {
        self.metrics.gateway_calls.inc();
        let in_flight = self.metrics.start_gateway_call();
        let limit = self.settings.call_timeout;
        let result = tokio::time::timeout(limit, call).await;
        drop(in_flight);

        let timeout = || GatewayError::Transient(format!("no answer within {} ms", limit.as_millis()));
        let result = result.unwrap_or_else(|_| Err(timeout()));
        if let Err(error) = &result {
            self.metrics.gateway_faults.inc();
            tracing::debug!(kind = error.kind(), fault = %error, "a call to the payment gateway failed");
        }
        result
    }

    /// Logs a step of an order, with the gateway's response.
    pub(crate) fn log_step(&self, step: OrderStep, order: &OrderId, detail: &str) {
        self.log_step_at(step, Instant::now(), order, detail);
    }

    /// As `log_step`, for a step that started earlier.
    pub(crate) fn log_step_at(&self, step: OrderStep, at: Instant, order: &OrderId, detail: &str) {
        self.step_log
            .record(step, at, &self.name, std::iter::once(order.as_str()), detail);
    }

    /// Returns the time until trades may be queried again. `None` means that they can be queried now.
    pub(crate) fn unavailable_for(&self) -> Option<Duration> {
        self.circuit_breaker(CallKind::Query).open_for()
    }

    /// Returns the states of the circuit breakers, one for each kind of call.
    pub(crate) fn circuits(&self) -> impl Iterator<Item = CircuitState> {
        let in_flight = self
            .settings
            .calls_in_flight_max
            .saturating_sub(self.in_flight.available_permits());
        self.circuit_breakers
            .iter()
            .map(move |circuit_breaker| circuit_breaker.report(in_flight as u64))
    }

    /// Lets each open circuit breaker admit the next call as a probe.
    pub(crate) fn probe_now(&self) {
        self.circuit_breakers.iter().for_each(CircuitBreaker::probe_now);
    }

    fn circuit_breaker(&self, kind: CallKind) -> &CircuitBreaker {
        &self.circuit_breakers[kind as usize]
    }

    async fn wait_out_pause(&self) {
        loop {
            let until = self.pause.lock().until;
            if until <= Instant::now() {
                return;
            }
            tokio::time::sleep_until(until.into()).await;
        }
    }

    /// Pauses all calls if the gateway limits requests, each time for longer. A success resets the back-off.
    fn update_pause(&self, error: Option<&GatewayError>) {
        let mut pause = self.pause.lock();
        match error {
            Some(GatewayError::RateLimited(_)) if pause.until <= Instant::now() => {
                let delay = pause.delays.next_delay();
                let pause_ms = delay.as_millis();
                tracing::warn!(pause_ms, "the payment gateway limits requests; all calls to it pause");
                pause.until = Instant::now() + delay;
            }
            None => pause.delays.reset(),
            Some(_) => {}
        }
    }
}
