//! Findings about failing gateways and endpoints, from the circuit breakers of all processes.

use std::collections::BTreeMap;
use std::time::Duration;

use shop_types::{GatewayName, Provider};
use store::monitoring::{CircuitState, CircuitTarget, ProcessRow};
use support::finding::{Code, Component, Finding};
use time::OffsetDateTime;

/// Maximum age of a failure that counts. A failed call to a gateway is repeated within this time if it is still needed,
/// so an older failure means that no call is waiting. Retries of a webhook may be further apart.
const FAILURE_AGE_MAX: Duration = Duration::from_mins(15);

/// Minimum number of successive failures, which is the number of calls in one attempt to settle an order.
const FAILURES_MIN: u32 = 3;

/// Time between two failures from which they count even without a third, because a small shop makes few calls.
const FAILURE_SPAN_MIN: Duration = Duration::from_secs(45);

/// State of a circuit breaker in one process.
struct Report<'a> {
    reported_at: OffsetDateTime,
    circuit: &'a CircuitState,
}

/// Returns a finding for each kind of call that currently fails in any process.
#[must_use]
pub(crate) fn circuit_findings(processes: &[ProcessRow]) -> Vec<Finding> {
    failing_circuits(processes).into_iter().map(circuit_finding).collect()
}

/// Returns a circuit breaker for each kind of call that currently fails in any process.
#[must_use]
pub fn failing_circuits(processes: &[ProcessRow]) -> Vec<&CircuitState> {
    let mut reports_by_call: BTreeMap<_, Vec<Report<'_>>> = BTreeMap::new();
    for process in processes.iter().filter(|process| !process.is_silent()) {
        for circuit in &process.heartbeat.circuits {
            let call = (circuit.target, &circuit.name, &circuit.call);
            reports_by_call.entry(call).or_default().push(Report {
                reported_at: process.seen_at,
                circuit,
            });
        }
    }

    reports_by_call
        .values()
        .filter_map(|reports| failing_circuit(reports))
        .collect()
}

/// Takes the reports about one kind of call, and returns a circuit breaker that shows it failing, if any.
fn failing_circuit<'a>(reports: &[Report<'a>]) -> Option<&'a CircuitState> {
    // An open circuit breaker counts even if other processes receive responses, because its process may have a wrong
    // key or clock.
    let open = reports.iter().filter(|report| report.circuit.open_since.is_some());
    if let Some(open) = open.min_by_key(|report| report.circuit.open_since) {
        return Some(open.circuit);
    }

    let last_success = reports.iter().filter_map(|report| report.circuit.answered_at).max();
    let failing: Vec<&CircuitState> = reports
        .iter()
        .filter(|report| is_failing(report, last_success))
        .map(|report| report.circuit)
        .collect();

    let failures: u32 = failing.iter().map(|circuit| circuit.failures).sum();
    let first = failing.iter().filter_map(|circuit| circuit.failing_since).min();
    let last = failing.iter().filter_map(|circuit| circuit.fault_at).max();
    let has_lasted = first
        .zip(last)
        .is_some_and(|(first, last)| last - first >= FAILURE_SPAN_MIN);
    if failures < FAILURES_MIN && !has_lasted {
        return None;
    }

    failing.into_iter().max_by_key(|circuit| circuit.fault_at)
}

/// Returns true if the last failure is recent, and no process has received a usable response since.
fn is_failing(report: &Report<'_>, last_success: Option<OffsetDateTime>) -> bool {
    let Some(failed_at) = report.circuit.fault_at else {
        return false;
    };

    report.reported_at - failed_at < FAILURE_AGE_MAX && last_success.is_none_or(|success| success < failed_at)
}

/// Returns the finding for a failing circuit breaker.
#[must_use]
pub fn circuit_finding(circuit: &CircuitState) -> Finding {
    let CircuitState { name, call, .. } = circuit;
    let error = circuit.fault.as_deref().unwrap_or("unknown error");

    match circuit.target {
        CircuitTarget::Gateway => {
            let consequence = if call.contains("refund") {
                "refunds wait"
            } else {
                "orders that are paid there stay pending"
            };

            let limit = GatewayName(name).with_own_variables(match GatewayName(name).provider() {
                Some(Provider::Stripe) => "OVERDUE_STRIPE_CALLS_PER_SECOND_MAX",
                _ => "OVERDUE_GATEWAY_CALLS_PER_SECOND_MAX",
            });

            let problem = format!("returns no usable response to a {call}: {error}");
            let advice = format!(
                "check that it can be reached, and correct any setting that it rejects; if it limits requests, \
                 reduce `{limit}`; {consequence} until it responds"
            );
            Finding::new(Code::GatewayFailing, format!("payment gateway {name}"), problem, advice)
                .with_part(call)
                .at(Component::Gateway(name.clone()))
        }
        CircuitTarget::Endpoint => {
            let problem = format!("does not accept events: {error}");
            let advice = "find out from its log why it rejects the events; they wait until it returns 2xx. If it \
                          reads only JSON, as Express does, set `content_type = \"application/json\"`";
            Finding::new(Code::EndpointFailing, format!("endpoint {name}"), problem, advice)
                .at(Component::Endpoint(name.clone()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::processes::heartbeats::tests::process;

    fn seconds_ago(seconds: u64) -> OffsetDateTime {
        process(1, &[]).seen_at - Duration::from_secs(seconds)
    }

    fn failed(failures: u32, last_at: OffsetDateTime) -> CircuitState {
        CircuitState {
            target: CircuitTarget::Gateway,
            name: "wechat".to_owned(),
            call: "query".to_owned(),
            open_since: None,
            failures,
            failing_since: Some(last_at),
            answered_at: None,
            next_probe: None,
            fault: Some("HTTP 502".to_owned()),
            fault_at: Some(last_at),
            in_flight: 0,
            calls_per_second_max: None,
        }
    }

    fn succeeded(at: OffsetDateTime) -> CircuitState {
        CircuitState {
            answered_at: Some(at),
            ..failed(0, seconds_ago(900))
        }
    }

    /// Returns the number of findings if each circuit breaker belongs to a separate process.
    fn finding_count(circuits: &[CircuitState]) -> usize {
        let mut workers = Vec::new();
        for circuit in circuits {
            let mut worker = process(1, &["worker"]);
            worker.heartbeat.circuits = vec![circuit.clone()];
            workers.push(worker);
        }

        circuit_findings(&workers).len()
    }

    #[test]
    fn a_finding_needs_three_failures() {
        assert_eq!(finding_count(&[failed(3, seconds_ago(5))]), 1);
        assert_eq!(finding_count(&[failed(2, seconds_ago(5))]), 0);
    }

    #[test]
    fn two_failures_suffice_if_they_are_a_minute_apart() {
        assert_eq!(finding_count(&[5, 65].map(|age| failed(1, seconds_ago(age)))), 1);
    }

    #[test]
    fn failures_of_all_processes_add_up() {
        let circuits = [5, 6, 7].map(|age| failed(1, seconds_ago(age)));

        assert_eq!(finding_count(&circuits), 1);
    }

    #[test]
    fn a_later_success_in_any_process_clears_failures() {
        let circuits = [failed(9, seconds_ago(5)), succeeded(seconds_ago(1))];

        assert_eq!(finding_count(&circuits), 0);
    }

    #[test]
    fn an_earlier_success_does_not_clear_failures() {
        let mut circuit = failed(9, seconds_ago(5));
        circuit.answered_at = Some(seconds_ago(60));

        assert_eq!(finding_count(&[circuit]), 1);
    }

    #[test]
    fn old_failures_are_ignored() {
        assert_eq!(finding_count(&[failed(9, seconds_ago(3_600))]), 0);
    }

    #[test]
    fn an_open_circuit_breaker_is_reported_even_if_other_processes_succeed() {
        let mut open = failed(0, seconds_ago(1));
        open.open_since = Some(seconds_ago(1));

        assert_eq!(finding_count(&[open, succeeded(seconds_ago(0))]), 1);
    }
}
