//! Makes the calls to one payment gateway. A call waits for a permit (`permits.rs`), passes the circuit breaker, waits
//! for the rate limit (`rate_limit.rs`), and then runs with a timeout.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_clients::{GatewayError, PaymentGateway};
use order::{CloseRules, OrderId, Trade, TradeState};
use shop_types::PayerId;
use store::monitoring::{CircuitState, OrderStep, StepLog};
use strum::{IntoStaticStr, VariantArray};
use tokio::sync::SemaphorePermit;

use super::backlog::{Backlog, BacklogEntry};
use super::circuit_breaker::CircuitBreaker;
use super::gateway_settings::GatewaySettings;
use super::permits::Permits;
use super::rate_limit::RateLimit;
use super::urgency::{LateCloses, Urgency};
use crate::metrics::{AccountCounts, WorkerMetrics};

/// `GatewayClient` makes all calls to one gateway. It limits simultaneous calls and calls per second, and makes none
/// while the gateway is unavailable.
pub(crate) struct GatewayClient {
    pub(crate) name: String,
    pub(crate) gateway: Arc<dyn PaymentGateway>,
    /// Times of the close protocol, with the gateway's own minimum age of trades.
    pub(crate) rules: CloseRules,
    pub(crate) settings: GatewaySettings,
    pub(crate) backlog: Backlog,
    /// Closes of the gateway queue that give way. A single one counts as full.
    pub(crate) late_backlog: Backlog,
    late_closes: LateCloses,
    pub(crate) permits: Permits,
    /// `None` if the gateway has no rate limit.
    pub(crate) calls_per_second_max: Option<NonZeroU32>,
    pub(super) rate_limit: RateLimit,
    /// Earliest start of the next call that uses spare capacity.
    next_spare_call: tokio::sync::Mutex<Instant>,
    /// Circuit breakers in the order of [`CallKind`].
    circuit_breakers: Vec<CircuitBreaker>,
    metrics: WorkerMetrics,
    counts: AccountCounts,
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

/// Permission for one run of the close protocol, which lasts until it is dropped.
pub(super) struct Turn<'a> {
    _permit: Option<SemaphorePermit<'a>>,
    _entries: [Option<BacklogEntry<'a>>; 2],
}

/// Pause between two looks for spare capacity.
const SPARE_POLL: Duration = Duration::from_millis(10);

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
        let permits = Permits::new(settings.calls_in_flight_max, rate);
        let poll_every = rate.map_or(SPARE_POLL, |rate| SPARE_POLL.min(Duration::from_secs(1) / rate.get()));

        let counts = metrics.accounts.of(name);
        let open_counts = [metrics.gateway_circuits_open.clone(), counts.circuits_open.clone()];
        let circuit_breaker = |kind: &CallKind| CircuitBreaker::new(name, kind.into(), open_counts.clone());
        Self {
            name: name.to_owned(),
            gateway,
            rules: CloseRules {
                min_close_age,
                payable_for,
                ..settings.rules
            },
            settings: settings.clone(),
            backlog: Backlog::new(permits.simultaneous_closes_max()),
            late_backlog: Backlog::new(0),
            late_closes: LateCloses::new(permits.simultaneous_closes_max(), poll_every),
            permits,
            calls_per_second_max: rate,
            rate_limit: RateLimit::new(rate),
            next_spare_call: Instant::now().into(),
            circuit_breakers: CallKind::VARIANTS.iter().map(circuit_breaker).collect(),
            metrics,
            counts,
            step_log,
        }
    }

    /// Returns the customer of a paid trade, if the gateway has reported one.
    pub(crate) fn payer(&self, trade: &Trade) -> Option<PayerId> {
        let is_paid = matches!(trade.state, TradeState::Paid | TradeState::Refunded);
        is_paid.then(|| self.gateway.payer(trade)).flatten().map(PayerId)
    }

    /// Waits until a run of the close protocol may start.
    pub(super) async fn wait_for_turn(&self, urgency: Urgency) -> Turn<'_> {
        let entry = (urgency != Urgency::Swept).then(|| self.backlog.enter());
        let holds_up_queue = urgency == Urgency::Queued && self.backlog.check_full(Instant::now());
        let late_entry = holds_up_queue.then(|| self.late_backlog.enter());

        let permit = if holds_up_queue || urgency == Urgency::Swept {
            let is_idle = || {
                !self.rate_limit.is_exhausted() && self.permits.calls_in_flight() < self.settings.calls_in_flight_max
            };
            self.late_closes.admit(urgency, is_idle).await
        } else {
            self.permits.acquire_close().await
        };

        Turn {
            _permit: permit,
            _entries: [entry, late_entry],
        }
    }

    /// Makes `call` as soon as the limits permit. `reference` is the number of its trade or refund.
    pub(crate) async fn call<T>(
        &self,
        kind: CallKind,
        reference: &str,
        call: impl Future<Output = Result<T, GatewayError>>,
    ) -> Result<T, CallError> {
        self.call_if(kind, reference, async { Ok(()) }, call).await
    }

    /// As [`Self::call`], but after all waiting, `last_check` may give a reason against the call.
    pub(super) async fn call_if<T>(
        &self,
        kind: CallKind,
        reference: &str,
        last_check: impl Future<Output = Result<(), String>>,
        call: impl Future<Output = Result<T, GatewayError>>,
    ) -> Result<T, CallError> {
        let _permit = self.permits.acquire_call().await;
        let circuit_breaker = self.circuit_breaker(kind);
        let admission = circuit_breaker.admit(reference).map_err(CallError::Unavailable)?;

        self.rate_limit.wait().await;
        last_check.await.map_err(CallError::Unavailable)?;
        let result = self.call_within_timeout(call).await;
        self.record_for_rate_limit(result.as_ref().err());

        let is_refund_call = matches!(kind, CallKind::Refund | CallKind::RefundQuery);
        let affects_only_this_call = match &result {
            // Gateways also return `Misconfigured` for a refund that is impossible, for example because the money was
            // refunded by hand. That error therefore must not open the circuit breaker.
            Err(GatewayError::Misconfigured(_)) if is_refund_call => true,
            Err(GatewayError::MissingCredential(_)) => true,
            result => circuit_breaker.record(&admission, reference, result.as_ref().err()),
        };

        result.map_err(|error| {
            if affects_only_this_call {
                CallError::Failed(error)
            } else {
                CallError::Unavailable(error.to_string())
            }
        })
    }

    pub(super) async fn call_within_timeout<T>(
        &self,
        call: impl Future<Output = Result<T, GatewayError>>,
    ) -> Result<T, GatewayError> {
        self.metrics.gateway_calls.inc();
        self.counts.calls.inc();
        let in_flight = self.metrics.start_gateway_call();
        let limit = self.settings.call_timeout;
        let result = tokio::time::timeout(limit, call).await;
        drop(in_flight);

        let timeout = || GatewayError::Transient(format!("no answer within {} ms", limit.as_millis()));
        let result = result.unwrap_or_else(|_| Err(timeout()));
        if let Err(error) = &result {
            self.metrics.gateway_faults.inc();
            self.counts.faults.inc();
            let gateway = &self.name;
            tracing::debug!(gateway, kind = error.kind(), fault = %error, "a call to the payment gateway failed");
        }
        result
    }

    pub(super) fn record_for_rate_limit(&self, error: Option<&GatewayError>) {
        if let Some(pause) = self.rate_limit.record(error) {
            let pause_ms = pause.as_millis();
            tracing::warn!(
                gateway = self.name,
                pause_ms,
                "the payment gateway limits requests; all calls to it pause"
            );
        }
    }

    /// Returns true if the gateway is available, no call waits, and more than half of the permits are free.
    /// Capacity that the sweep uses for late orders counts as spare.
    pub(crate) fn has_spare_capacity(&self) -> bool {
        let now = Instant::now();
        let is_calm =
            !self.rate_limit.is_exhausted() && self.permits.calls_in_flight() * 2 < self.settings.calls_in_flight_max;

        self.unavailable_for().is_none()
            && !self.backlog.check_full(now)
            && (is_calm || self.late_closes.is_sweeping(now))
    }

    /// Waits until an optional call would delay no other. Such calls get at most half of the rate.
    pub(crate) async fn wait_for_spare_capacity(&self) {
        let mut next = self.next_spare_call.lock().await;
        tokio::time::sleep_until((*next).into()).await;

        while !self.has_spare_capacity() {
            tokio::time::sleep(SPARE_POLL).await;
        }

        if let Some(rate) = self.calls_per_second_max {
            *next = Instant::now() + Duration::from_secs(2) / rate.get();
        }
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
        let in_flight = self.permits.calls_in_flight();
        self.circuit_breakers.iter().map(move |circuit_breaker| CircuitState {
            calls_per_second_max: self.calls_per_second_max.map(NonZeroU32::get),
            ..circuit_breaker.report(in_flight as u64)
        })
    }

    /// Lets each open circuit breaker admit the next call as a probe.
    pub(crate) fn probe_now(&self) {
        self.circuit_breakers.iter().for_each(CircuitBreaker::probe_now);
    }

    fn circuit_breaker(&self, kind: CallKind) -> &CircuitBreaker {
        &self.circuit_breakers[kind as usize]
    }
}

#[cfg(test)]
mod tests;
