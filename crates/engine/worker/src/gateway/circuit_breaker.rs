use std::collections::HashSet;
use std::time::{Duration, Instant};

use gateway_clients::GatewayError;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use store::monitoring::{CircuitState, CircuitTarget};
use support::retry::{Delays, Policy};
use time::OffsetDateTime;

/// `CircuitBreaker` stops calls to a gateway that is unavailable. There is one per kind of call, because a gateway may
/// respond to queries but fail to close trades.
///
/// The circuit breaker opens:
///
/// - immediately if the gateway rejects our credentials, because that affects every order;
/// - if calls about two trades in a row fail as `Misconfigured`; for one, the order itself may be the cause;
/// - if many calls in a row, about several trades, get no usable response.
///
/// While it is open, it admits one call at a time as a probe, and no order spends an attempt. The caller calls `admit`
/// before each call, and `record` with the result. Both take a `reference`: the number of the trade or refund.
#[derive(Debug)]
pub(crate) struct CircuitBreaker {
    gateway: String,
    /// Name of the kind of call.
    call: &'static str,
    /// Metrics that count the open circuit breakers of the process, and those of the account.
    open_counts: [Gauge; 2],
    state: Mutex<State>,
    last_calls: Mutex<LastCalls>,
}

/// `LastCalls` is what operators see of recent calls. It also counts errors that do not open the circuit breaker, such
/// as rate limiting, because orders wait for them, too.
#[derive(Debug, Default, Clone)]
struct LastCalls {
    /// Number of calls since the last usable response.
    failures: u32,
    /// Time of the first of these calls.
    failing_since: Option<OffsetDateTime>,
    last_error: Option<(OffsetDateTime, String)>,
    /// Time of the last usable response.
    succeeded_at: Option<OffsetDateTime>,
    /// First trade that was `Rejected` since the last usable response.
    first_rejected: Option<String>,
}

#[derive(Debug)]
enum State {
    Closed(Closed),
    Open(Open),
}

/// State while all calls are admitted.
#[derive(Debug, Default)]
struct Closed {
    /// Number of calls in a row without a usable response.
    failures: u32,
    /// Trades of these calls. Two are enough to show that the failures do not come from a single trade.
    failed_trades: HashSet<String>,
    suspects: Suspects,
}

/// State while only probes are admitted.
#[derive(Debug)]
struct Open {
    since: OffsetDateTime,
    error: String,
    suspects: Suspects,
    delays: Delays,
    next_probe: Instant,
    is_probing: bool,
}

/// Trades or refunds whose calls have failed as `Misconfigured` since the last usable response. Either our settings or
/// these trades are the cause.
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
            && let State::Open(open) = &mut *circuit_breaker.state.lock()
        {
            open.is_probing = false;
        }
    }
}

/// Name of the calls that query a trade.
const QUERY: &str = "query";

/// Number of calls in a row without a usable response after which the circuit breaker opens.
const FAILURES_MAX: u32 = 20;

/// Back-off between probes.
const PROBES: Policy = Policy {
    initial: Duration::from_millis(500),
    max: Duration::from_secs(10),
};

impl CircuitBreaker {
    pub(crate) fn new(gateway: &str, call: &'static str, open_counts: [Gauge; 2]) -> Self {
        Self {
            gateway: gateway.to_owned(),
            call,
            open_counts,
            state: Mutex::new(State::Closed(Closed::default())),
            last_calls: Mutex::default(),
        }
    }

    fn count_open(&self, change: i64) {
        for count in &self.open_counts {
            count.inc_by(change);
        }
    }

    /// Permits a call about this trade or refund, or returns the error for which the circuit breaker is open.
    pub(crate) fn admit(&self, reference: &str) -> Result<CallPermit<'_>, String> {
        let mut state = self.state.lock();
        let State::Open(open) = &mut *state else {
            return Ok(CallPermit { probe_of: None });
        };

        let delay = if open.suspects.contains(reference) {
            SUSPECT_DELAY
        } else {
            Duration::ZERO
        };
        if open.is_probing || Instant::now() < open.next_probe + delay {
            return Err(open.error.clone());
        }

        open.is_probing = true;
        Ok(CallPermit { probe_of: Some(self) })
    }

    /// Records the result of a call; `None` means success. Returns false if the failure affects every trade, so that
    /// the order must not spend an attempt, and otherwise true.
    pub(crate) fn record(&self, permit: &CallPermit<'_>, reference: &str, error: Option<&GatewayError>) -> bool {
        // `Rejected` is about a single trade or refund, and never opens the circuit breaker. Operators see it as a
        // failure of the gateway only if queries about two different trades were rejected.
        let is_rejected = matches!(error, Some(GatewayError::Rejected { .. }));
        if !is_rejected || (self.call == QUERY && self.last_calls.lock().has_rejected_another(reference)) {
            self.last_calls.lock().add(error);
        }

        let gateway = &self.gateway;
        let call = self.call;
        let mut state = self.state.lock();

        match (&mut *state, error) {
            (State::Closed(closed), None) => {
                *closed = Closed::default();
                true
            }
            (State::Closed(closed), Some(error)) if is_outage_symptom(error) => {
                closed.count_failure(reference, error);

                let is_unauthenticated = matches!(error, GatewayError::Unauthenticated(_));
                if is_unauthenticated || closed.should_open() {
                    tracing::error!(
                        gateway,
                        call,
                        fault = error.to_string(),
                        "the payment gateway is unavailable; orders with a payment there wait until it responds"
                    );
                    let suspects = std::mem::take(&mut closed.suspects);
                    *state = State::Open(Open::new(error, suspects));
                    self.count_open(1);
                }
                !is_unauthenticated
            }
            (State::Closed(_), Some(_)) => true,

            // This call started before the circuit breaker opened, so its result does not change the state.
            (State::Open(_), _) if permit.probe_of.is_none() => error.is_none(),
            (State::Open(open), Some(error)) if fails_probe(error) => {
                let delay = open.schedule_next_probe(reference, error);
                tracing::warn!(
                    gateway,
                    call,
                    fault = open.error.as_str(),
                    retry_in_ms = delay.as_millis(),
                    "the payment gateway is still unavailable"
                );
                false
            }
            (State::Open(_), _) => {
                tracing::info!(gateway, call, "the payment gateway responds again");
                self.count_open(-1);
                *state = State::Closed(Closed::default());
                true
            }
        }
    }

    /// Returns the time until a call may be admitted. `None` means that all calls are admitted.
    pub(crate) fn open_for(&self) -> Option<Duration> {
        match &*self.state.lock() {
            State::Closed(_) => None,
            State::Open(open) if open.is_probing => Some(PROBES.initial),
            State::Open(open) => Some(open.next_probe_in()),
        }
    }

    /// Returns the state for operators. `in_flight` is the number of calls to the gateway that are in flight.
    pub(crate) fn report(&self, in_flight: u64) -> CircuitState {
        let last_calls = self.last_calls.lock().clone();
        let (last_error_at, last_error) = last_calls.last_error.unzip();
        let mut report = CircuitState {
            target: CircuitTarget::Gateway,
            failures: last_calls.failures,
            failing_since: last_calls.failing_since.filter(|_| last_calls.failures > 0),
            answered_at: last_calls.succeeded_at,
            name: self.gateway.clone(),
            call: self.call.to_owned(),
            open_since: None,
            next_probe: None,
            fault: last_error,
            fault_at: last_error_at,
            in_flight,
            calls_per_second_max: None,
        };

        if let State::Open(open) = &*self.state.lock() {
            report.failures = 0;
            report.open_since = Some(open.since);
            report.fault = Some(open.error.clone());
            if !open.is_probing {
                report.next_probe = Some(OffsetDateTime::now_utc() + open.next_probe_in());
            }
        }

        report
    }

    /// Admits the next call as a probe if the circuit breaker is open, even if the call is about a suspect.
    pub(crate) fn probe_now(&self) {
        if let State::Open(open) = &mut *self.state.lock()
            && let Some(past) = Instant::now().checked_sub(SUSPECT_DELAY)
        {
            open.next_probe = open.next_probe.min(past);
        }
    }
}

impl LastCalls {
    /// Notes that a trade was rejected. Returns true if another one was rejected before.
    fn has_rejected_another(&mut self, reference: &str) -> bool {
        self.first_rejected.get_or_insert_with(|| reference.to_owned()) != reference
    }

    fn add(&mut self, error: Option<&GatewayError>) {
        let now = OffsetDateTime::now_utc();
        match error {
            Some(error) => {
                self.failing_since = self.failing_since.filter(|_| self.failures > 0).or(Some(now));
                self.failures = self.failures.saturating_add(1);
                self.last_error = Some((now, error.to_string()));
            }
            None => {
                self.failures = 0;
                self.succeeded_at = Some(now);
                self.first_rejected = None;
            }
        }
    }
}

impl Drop for CircuitBreaker {
    fn drop(&mut self) {
        if matches!(*self.state.lock(), State::Open(_)) {
            self.count_open(-1);
        }
    }
}

impl Closed {
    fn count_failure(&mut self, reference: &str, error: &GatewayError) {
        self.failures += 1;

        if self.failed_trades.len() < 2 {
            self.failed_trades.insert(reference.to_owned());
        }
        if is_settings_error(error) {
            self.suspects.insert(reference.to_owned());
        }
    }

    fn should_open(&self) -> bool {
        let has_many_failures = self.failures >= FAILURES_MAX && self.failed_trades.len() > 1;
        self.suspects.len() > 1 || has_many_failures
    }
}

impl Open {
    fn new(error: &GatewayError, suspects: Suspects) -> Self {
        let mut delays = PROBES.delays();
        let next_probe = Instant::now() + delays.next_delay();

        Self {
            since: OffsetDateTime::now_utc(),
            error: error.to_string(),
            suspects,
            delays,
            next_probe,
            is_probing: false,
        }
    }

    /// Records a failed probe, and returns the delay until the next one.
    fn schedule_next_probe(&mut self, reference: &str, error: &GatewayError) -> Duration {
        let delay = self.delays.next_delay();
        self.next_probe = Instant::now() + delay;

        self.error = error.to_string();
        if is_settings_error(error) && self.suspects.len() < SUSPECTS_MAX {
            self.suspects.insert(reference.to_owned());
        }

        delay
    }

    fn next_probe_in(&self) -> Duration {
        self.next_probe.saturating_duration_since(Instant::now())
    }
}

fn is_settings_error(error: &GatewayError) -> bool {
    matches!(error, GatewayError::Unauthenticated(_) | GatewayError::Misconfigured(_))
}

/// Returns true if an error counts towards opening the circuit breaker.
fn is_outage_symptom(error: &GatewayError) -> bool {
    is_settings_error(error) || matches!(error, GatewayError::Transient(_) | GatewayError::Protocol(_))
}

/// Returns true if an error keeps the circuit breaker open.
fn fails_probe(error: &GatewayError) -> bool {
    is_outage_symptom(error) || matches!(error, GatewayError::RateLimited(_))
}

#[cfg(test)]
mod tests;
