use std::collections::HashSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use payment::GatewayFault;
use prometheus_client::metrics::gauge::Gauge;
use store::{CircuitState, CircuitTarget};
use support::retry::{Delays, Policy};
use time::OffsetDateTime;

/// `CircuitBreaker` stops calls to a gateway that is unavailable. Each kind of call has one of its own, because a
/// gateway may answer queries and refuse to close trades.
///
/// The circuit breaker opens:
///
/// - at once if the gateway refuses our credentials, because that affects every order;
/// - if calls about two trades in a row fail as `Misconfigured`; for one, the order itself may be at fault;
/// - if many calls in a row, about several trades, get no usable answer.
///
/// While it is open, it admits one call at a time as a probe, and no order spends an attempt. The caller calls `admit`
/// before each call, and `record` with the result.
#[derive(Debug)]
pub(crate) struct CircuitBreaker {
    gateway: String,
    /// Name of the kind of call.
    call: &'static str,
    /// Metric that counts the open circuit breakers of the process.
    open_count: Gauge,
    state: Mutex<State>,
    last_calls: Mutex<LastCalls>,
}

/// `LastCalls` is what operators see of the last calls. It also counts faults that do not open the circuit breaker,
/// such as limited requests, because orders wait for them, too.
#[derive(Debug, Default, Clone)]
struct LastCalls {
    /// Number of calls since the last usable answer.
    failures: u32,
    fault: Option<(OffsetDateTime, String)>,
    /// Time of the last usable answer.
    answered_at: Option<OffsetDateTime>,
    /// First trade that was `Rejected` since the last usable answer.
    first_rejected: Option<String>,
}

#[derive(Debug)]
enum State {
    Closed {
        /// Number of calls in a row without a usable answer.
        failures: u32,
        /// Trades of these calls. Two are enough to show that the failures do not come from a single trade.
        failed: HashSet<String>,
        suspects: Suspects,
    },
    Open {
        since: OffsetDateTime,
        fault: String,
        suspects: Suspects,
        delays: Delays,
        next_probe: Instant,
        is_probing: bool,
    },
}

/// Trades or refunds whose calls have failed as `Misconfigured` since the last usable answer. Either our settings or
/// these trades are at fault.
type Suspects = HashSet<String>;

const SUSPECTS_MAX: usize = 1_000;

/// Additional wait before a call about a suspect may be the probe. Other trades are better probes, because a suspect
/// may fail even if the gateway works.
const SUSPECT_DELAY: Duration = Duration::from_secs(5);

/// Permission to make a call. If a probe is cancelled, dropping its permit makes room for the next one.
#[derive(Debug)]
pub(crate) struct CallPermit<'a> {
    /// Circuit breaker whose probe this call is. `None` means an ordinary call.
    probe_of: Option<&'a CircuitBreaker>,
}

impl Drop for CallPermit<'_> {
    fn drop(&mut self) {
        if let Some(circuit_breaker) = self.probe_of
            && let State::Open { is_probing, .. } = &mut *circuit_breaker.state()
        {
            *is_probing = false;
        }
    }
}

/// Name of the calls that query a trade.
const QUERY: &str = "query";

/// Number of calls in a row without a usable answer after which the circuit breaker opens.
const FAILURES_MAX: u32 = 20;

/// Back-off between probes.
const PROBES: Policy = Policy {
    initial: Duration::from_millis(500),
    max: Duration::from_secs(10),
};

impl CircuitBreaker {
    pub(crate) fn new(gateway: &str, call: &'static str, open_count: Gauge) -> Self {
        Self {
            gateway: gateway.to_owned(),
            call,
            open_count,
            state: Mutex::new(closed()),
            last_calls: Mutex::default(),
        }
    }

    /// Permits a call about this trade or refund, or returns the fault for which the circuit breaker is open.
    pub(crate) fn admit(&self, about: &str) -> Result<CallPermit<'_>, String> {
        match &mut *self.state() {
            State::Closed { .. } => Ok(CallPermit { probe_of: None }),
            State::Open {
                fault,
                next_probe,
                is_probing,
                suspects,
                ..
            } => {
                let delay = if suspects.contains(about) {
                    SUSPECT_DELAY
                } else {
                    Duration::ZERO
                };
                if *is_probing || Instant::now() < *next_probe + delay {
                    return Err(fault.clone());
                }
                *is_probing = true;
                Ok(CallPermit { probe_of: Some(self) })
            }
        }
    }

    /// Records the result of a call; `None` means success. Returns false if the failure affects every trade, so that
    /// the order must not spend an attempt, and otherwise true.
    pub(crate) fn record(&self, permit: &CallPermit<'_>, about: &str, fault: Option<&GatewayFault>) -> bool {
        // `Rejected` is about a single trade or refund, and never opens the circuit breaker. Operators see it as a
        // failure of the gateway only if queries about two different trades were rejected.
        let is_rejected = matches!(fault, Some(GatewayFault::Rejected { .. }));
        if !is_rejected || (self.call == QUERY && self.last_calls().has_rejected_another(about)) {
            self.last_calls().add(fault);
        }
        let (mut state, gateway, call) = (self.state(), &self.gateway, self.call);
        let is_unauthenticated = matches!(fault, Some(GatewayFault::Unauthenticated(_)));
        let blames_settings = is_unauthenticated || matches!(fault, Some(GatewayFault::Misconfigured(_)));
        let is_unusable = matches!(fault, Some(GatewayFault::Transient(_) | GatewayFault::Protocol(_)));
        match &mut *state {
            State::Closed {
                failures,
                failed,
                suspects,
            } if blames_settings || is_unusable => {
                *failures += 1;
                if failed.len() < 2 {
                    failed.insert(about.to_owned());
                }
                if blames_settings {
                    suspects.insert(about.to_owned());
                }
                let has_many_failures = *failures >= FAILURES_MAX && failed.len() > 1;
                if is_unauthenticated || suspects.len() > 1 || has_many_failures {
                    let fault = fault.map(ToString::to_string).unwrap_or_default();
                    tracing::error!(
                        gateway,
                        call,
                        fault,
                        "the payment gateway is unavailable; orders with a payment there stay as they are \
                         until it answers"
                    );
                    *state = open(fault, std::mem::take(suspects));
                    self.open_count.inc();
                }
                !is_unauthenticated
            }
            State::Closed { .. } => {
                if fault.is_none() {
                    *state = closed();
                }
                true
            }
            // This call began before the circuit breaker opened, so its result does not change the state.
            State::Open { .. } if permit.probe_of.is_none() => fault.is_none(),
            State::Open {
                fault: last_fault,
                suspects,
                delays,
                next_probe,
                ..
            } => {
                if blames_settings || is_unusable || matches!(fault, Some(GatewayFault::RateLimited(_))) {
                    let delay = delays.next_delay();
                    *next_probe = Instant::now() + delay;
                    *last_fault = fault.map(ToString::to_string).unwrap_or_default();
                    if blames_settings && suspects.len() < SUSPECTS_MAX {
                        suspects.insert(about.to_owned());
                    }
                    let (fault, retry_in_ms) = (last_fault.as_str(), delay.as_millis());
                    tracing::warn!(
                        gateway,
                        call,
                        fault,
                        retry_in_ms,
                        "the payment gateway is still unavailable"
                    );
                    return false;
                }
                tracing::info!(gateway, call, "the payment gateway answers again");
                self.open_count.dec();
                *state = closed();
                true
            }
        }
    }

    /// Returns the time until a call may be admitted. `None` means that all calls are admitted.
    pub(crate) fn open_for(&self) -> Option<Duration> {
        match &*self.state() {
            State::Closed { .. } => None,
            State::Open { is_probing: true, .. } => Some(PROBES.initial),
            State::Open { next_probe, .. } => Some(next_probe.saturating_duration_since(Instant::now())),
        }
    }

    /// Returns the state for operators. `in_flight` is the number of calls to the gateway that are in flight.
    pub(crate) fn report(&self, in_flight: u64) -> CircuitState {
        let LastCalls {
            failures,
            fault,
            answered_at,
            ..
        } = self.last_calls().clone();
        let (fault_at, last_fault) = fault.unzip();
        let (failures, open_since, next_probe, open_fault) = match &*self.state() {
            State::Closed { .. } => (failures, None, None, None),
            State::Open {
                since,
                is_probing,
                next_probe,
                fault,
                ..
            } => {
                let next_probe = OffsetDateTime::now_utc() + next_probe.saturating_duration_since(Instant::now());
                (
                    0,
                    Some(*since),
                    (!is_probing).then_some(next_probe),
                    Some(fault.clone()),
                )
            }
        };
        CircuitState {
            target: CircuitTarget::Gateway,
            failures,
            answered_at,
            name: self.gateway.clone(),
            call: self.call.to_owned(),
            open_since,
            next_probe,
            fault: open_fault.or(last_fault),
            fault_at,
            in_flight,
        }
    }

    /// Admits the next call as a probe if the circuit breaker is open, even if the call is about a suspect.
    pub(crate) fn probe_now(&self) {
        if let State::Open { next_probe, .. } = &mut *self.state()
            && let Some(past) = Instant::now().checked_sub(SUSPECT_DELAY)
        {
            *next_probe = (*next_probe).min(past);
        }
    }

    fn last_calls(&self) -> MutexGuard<'_, LastCalls> {
        self.last_calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LastCalls {
    /// Notes that a trade was rejected. Returns true if another one was rejected before.
    fn has_rejected_another(&mut self, about: &str) -> bool {
        self.first_rejected.get_or_insert_with(|| about.to_owned()) != about
    }

    fn add(&mut self, fault: Option<&GatewayFault>) {
        let now = OffsetDateTime::now_utc();
        match fault {
            Some(fault) => {
                self.failures = self.failures.saturating_add(1);
                self.fault = Some((now, fault.to_string()));
            }
            None => (self.failures, self.answered_at, self.first_rejected) = (0, Some(now), None),
        }
    }
}

impl Drop for CircuitBreaker {
    fn drop(&mut self) {
        if matches!(*self.state(), State::Open { .. }) {
            self.open_count.dec();
        }
    }
}

fn closed() -> State {
    State::Closed {
        failures: 0,
        failed: HashSet::new(),
        suspects: Suspects::new(),
    }
}

fn open(fault: String, suspects: Suspects) -> State {
    let mut delays = PROBES.delays();
    let next_probe = Instant::now() + delays.next_delay();
    State::Open {
        since: OffsetDateTime::now_utc(),
        fault,
        suspects,
        delays,
        next_probe,
        is_probing: false,
    }
}

#[cfg(test)]
mod tests;
