//! Findings about gateways and endpoints that return no usable answers, from the circuit breakers of all processes.

use std::collections::BTreeMap;
use std::time::Duration;

use support::finding::Finding;
use time::OffsetDateTime;

use crate::{CircuitState, CircuitTarget, ProcessRow};

/// Maximum age of a failure that counts. A failed call to a gateway is repeated within this time if it is still needed,
/// so an older failure means that no call is waiting. Retries of a webhook may be further apart.
const FAILURE_AGE_MAX: Duration = Duration::from_mins(15);

/// Minimum number of successive failures, which is the number of calls in one attempt to settle an order.
const FAILURES_MIN: u32 = 3;

/// Circuit breaker with the time at which its process reported it.
type Report<'a> = (OffsetDateTime, &'a CircuitState);

/// Returns a finding for each kind of call that fails at the moment, in whichever process.
#[must_use]
pub fn circuit_findings(processes: &[ProcessRow]) -> Vec<Finding> {
    let mut calls: BTreeMap<(CircuitTarget, &str, &str), Vec<Report<'_>>> = BTreeMap::new();
    for process in processes.iter().filter(|process| !process.is_silent()) {
        for circuit in &process.heartbeat.circuits {
            calls
                .entry((circuit.target, &circuit.name, &circuit.call))
                .or_default()
                .push((process.seen_at, circuit));
        }
    }
    calls
        .into_iter()
        .filter_map(|((target, name, call), circuits)| finding(target, name, call, &circuits))
        .collect()
}

fn finding(target: CircuitTarget, name: &str, call: &str, circuits: &[Report<'_>]) -> Option<Finding> {
    // A failure counts only if no process has received a usable answer since.
    let answered_at = circuits.iter().filter_map(|(_, circuit)| circuit.answered_at).max();
    let is_failing = |(now, circuit): &&Report<'_>| {
        circuit
            .fault_at
            .is_some_and(|at| *now - at < FAILURE_AGE_MAX && answered_at.is_none_or(|answered| answered < at))
    };
    let failing: Vec<_> = circuits.iter().filter(is_failing).collect();
    let failures: u32 = failing.iter().map(|(_, circuit)| circuit.failures).sum();
    // An open circuit breaker counts even if other processes receive answers, because its process may have a wrong key
    // or clock.
    let open = circuits.iter().find(|(_, circuit)| circuit.open_since.is_some());
    let (_, last) = match open {
        Some(open) => open,
        None if failures < FAILURES_MIN => return None,
        None => *failing.iter().max_by_key(|(_, circuit)| circuit.fault_at)?,
    };
    let fault = last.fault.as_deref().unwrap_or("unknown fault");
    Some(match target {
        CircuitTarget::Gateway => {
            let problem = format!("returns no usable answer to a {call}: {fault}");
            let waits = if call.contains("refund") {
                "refunds wait"
            } else {
                "orders that are paid there stay open"
            };
            let advice = format!(
                "check that it can be reached, and correct the setting that it rejects; if it limits requests, reduce `OVERDUE_GATEWAY_CALLS_PER_SECOND_MAX`; {waits} until it answers"
            );
            Finding::new(format!("payment gateway {name}"), problem, advice)
        }
        CircuitTarget::Endpoint => {
            let advice = "find out from its log why it refuses the events; they wait until it answers 2xx. If it reads only JSON, as Express does, set \
                          `content_type = \"application/json\"`";
            Finding::new(
                format!("endpoint {name}"),
                format!("does not accept events: {fault}"),
                advice,
            )
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::processes::tests::process;

    fn at(second: i64) -> OffsetDateTime {
        process(1, &[], "1", 0).seen_at + time::Duration::seconds(second)
    }

    /// Returns a circuit breaker with this number of failures, and with the seconds of the last failure and the last
    /// answer.
    fn circuit(failures: u32, fault_at: i64, answered_at: Option<i64>) -> CircuitState {
        CircuitState {
            target: CircuitTarget::Gateway,
            name: "wechat".to_owned(),
            call: "query".to_owned(),
            open_since: None,
            failures,
            answered_at: answered_at.map(at),
            next_probe: None,
            fault: Some("HTTP 502".to_owned()),
            fault_at: Some(at(fault_at)),
            in_flight: 0,
        }
    }

    fn found(circuits: &[CircuitState]) -> usize {
        let process = |circuit: &CircuitState| {
            let mut process = process(1, &["worker"], "1", 0);
            process.heartbeat.circuits = vec![circuit.clone()];
            process
        };
        circuit_findings(&circuits.iter().map(process).collect::<Vec<_>>()).len()
    }

    #[test]
    fn failures_of_all_processes_count_until_one_gets_an_answer() {
        assert_eq!(found(&[circuit(3, -5, None)]), 1);
        assert_eq!(found(&[circuit(2, -5, None)]), 0, "too few failures");
        assert_eq!(
            found(&[circuit(1, -5, None), circuit(1, -6, None), circuit(1, -7, None)]),
            1
        );
        assert_eq!(
            found(&[circuit(9, -5, None), circuit(0, -900, Some(-1))]),
            0,
            "another process received an answer later"
        );
        assert_eq!(found(&[circuit(9, -5, Some(-60))]), 1);
        assert_eq!(found(&[circuit(9, -3_600, None)]), 0, "the last call was an hour ago");
        let open = CircuitState {
            open_since: Some(at(-1)),
            ..circuit(0, -1, None)
        };
        assert_eq!(
            found(&[open, circuit(0, -900, Some(0))]),
            1,
            "wrong credentials open the circuit breaker at once"
        );
    }
}
