//! Page of the payment gateways and webhook endpoints, with the states of their circuit breakers from the heartbeats of
//! all processes.

use std::collections::BTreeMap;

use askama::Template;
use axum::response::Response;
use doctor::processes::failing_circuits;
use store::monitoring::{CircuitState, CircuitTarget};
use store::stopped_endpoints::StoppedEndpoint;
use support::format::number;
use time::OffsetDateTime;

use crate::format::plain;
use crate::layout::{Layout, render};
use crate::snapshot::DatabaseState;

#[derive(Template)]
#[template(path = "gateways.html")]
struct GatewaysPage {
    layout: Layout,
    gateways: Vec<Row>,
    endpoints: Vec<Row>,
}

/// Circuit breaker of a gateway or an endpoint. Each process has its own, and the page shows them as one.
struct Row {
    name: String,
    /// Kind of call, because a gateway has a circuit breaker for each. Empty for an endpoint.
    call: String,
    is_default: bool,
    /// False if no running process reports this circuit breaker.
    is_reported: bool,
    is_failing: bool,
    open_since: Option<OffsetDateTime>,
    /// Text such as `1 / 3`: the circuit breaker is open in one of the three processes that have it.
    open_in: String,
    next_probe: Option<OffsetDateTime>,
    last_error: Option<String>,
    last_error_at: Option<OffsetDateTime>,
    in_flight: String,
    /// Operator, reason and time of the stop, if the endpoint is stopped.
    stopped: Option<StoppedEndpoint>,
}

pub(crate) async fn show(layout: Layout) -> Response {
    let database = layout.snapshot.database.value();
    let gateways = database.map_or_else(Vec::new, gateways);
    let endpoints = database.map_or_else(Vec::new, endpoints);

    render(&GatewaysPage {
        gateways,
        endpoints,
        layout,
    })
}

/// States of a circuit breaker in all processes, by the name of the gateway or endpoint and the kind of call.
type Circuits<'a> = BTreeMap<(&'a str, &'a str), Vec<&'a CircuitState>>;

fn circuits(database: &DatabaseState, target: CircuitTarget) -> Circuits<'_> {
    let mut circuits = Circuits::new();
    for circuit in database.circuits().filter(|circuit| circuit.target == target) {
        circuits
            .entry((&circuit.name, &circuit.call))
            .or_default()
            .push(circuit);
    }
    circuits
}

fn gateways(database: &DatabaseState) -> Vec<Row> {
    let mut circuits = circuits(database, CircuitTarget::Gateway);
    for gateway in &database.gateways {
        // Registered gateways are shown even if no running process has settings for them.
        if !circuits.keys().any(|(name, _)| *name == gateway.name) {
            circuits.insert((&gateway.name, ""), Vec::new());
        }
    }

    let is_default = |name: &str| {
        database
            .gateways
            .iter()
            .any(|gateway| gateway.name == name && gateway.is_default)
    };
    circuits
        .into_iter()
        .map(|((name, call), states)| Row {
            is_default: is_default(name),
            ..merge_states(database, name, call, &states)
        })
        .collect()
}

fn endpoints(database: &DatabaseState) -> Vec<Row> {
    let mut circuits = circuits(database, CircuitTarget::Endpoint);
    for stopped in &database.stopped {
        circuits.entry((&stopped.name, "")).or_default();
    }

    let mut rows = Vec::new();
    for ((name, call), states) in circuits {
        let mut row = merge_states(database, name, call, &states);
        row.stopped = database.stopped.iter().find(|stopped| stopped.name == name).cloned();
        rows.push(row);
    }
    rows
}

/// Merges the states that all processes report for one circuit breaker.
fn merge_states(database: &DatabaseState, name: &str, call: &str, states: &[&CircuitState]) -> Row {
    let open: Vec<&&CircuitState> = states.iter().filter(|state| state.open_since.is_some()).collect();
    let last_failed = states
        .iter()
        .filter(|state| state.fault_at.is_some())
        .max_by_key(|state| state.fault_at);
    let in_flight: u64 = states.iter().map(|state| state.in_flight).sum();

    Row {
        name: name.to_owned(),
        call: call.to_owned(),
        is_default: false,
        is_reported: !states.is_empty(),
        is_failing: failing_circuits(&database.processes)
            .iter()
            .any(|failing| states.contains(failing)),
        open_since: open.iter().filter_map(|state| state.open_since).min(),
        open_in: format!("{} / {}", open.len(), states.len()),
        next_probe: open.iter().filter_map(|state| state.next_probe).min(),
        last_error: last_failed.and_then(|state| state.fault.as_deref()).map(plain),
        last_error_at: last_failed.and_then(|state| state.fault_at),
        in_flight: number(in_flight),
        stopped: None,
    }
}
