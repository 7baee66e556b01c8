//! Actions on gateways and webhooks: probe an open circuit breaker now, and stop or resume an endpoint.

use anyhow::{Result, ensure};
use helpdesk::{ActionError, ActionResult};
use store::monitoring::{CircuitTarget, Processes};
use store::stopped_endpoints::StoppedEndpoints;

use super::action_request::ActionRequest;
use super::errors::invalid_form;

/// Maximum length of a gateway's or endpoint's name.
const NAME_BYTES_MAX: usize = 64;

/// Stores a request in the database that makes every process probe this gateway or endpoint with its next call.
pub(super) async fn probe(request: &ActionRequest) -> Result<ActionResult> {
    let target = match request.form.get("kind") {
        "gateway" => CircuitTarget::Gateway,
        "endpoint" => CircuitTarget::Endpoint,
        _ => return Err(invalid_form("the kind must be gateway or endpoint")),
    };

    Processes::new(request.console.client())
        .request_probe(target, name(request)?, &request.page.visitor.name)
        .await?;
    Ok(ActionResult::ProbeRequested)
}

pub(super) async fn stop(request: &ActionRequest) -> Result<ActionResult> {
    let endpoints = StoppedEndpoints::new(request.console.client());
    let reason = request.form.optional("note").unwrap_or("stopped from the console");
    let was_running = endpoints
        .stop(name(request)?, reason, &request.page.visitor.name)
        .await?;

    ensure!(was_running, ActionError::AlreadyStopped);
    Ok(ActionResult::EndpointStopped)
}

pub(super) async fn resume(request: &ActionRequest) -> Result<ActionResult> {
    let was_stopped = StoppedEndpoints::new(request.console.client())
        .resume(name(request)?)
        .await?;
    ensure!(was_stopped, ActionError::NotStopped);
    Ok(ActionResult::EndpointResumed)
}

fn name(request: &ActionRequest) -> Result<&str> {
    let name = request.field("name");
    ensure!(
        (1..=NAME_BYTES_MAX).contains(&name.len()),
        invalid_form(format!("the name must have 1 to {NAME_BYTES_MAX} bytes"))
    );

    Ok(name)
}
