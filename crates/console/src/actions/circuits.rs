//! Actions on gateways and webhooks: probe an open circuit breaker now, and stop or resume an endpoint.

use anyhow::{Result, bail, ensure};
use store::{CircuitTarget, Processes, StoppedEndpoints};

use super::action_request::ActionRequest;

/// Maximum length of a gateway's or endpoint's name.
const NAME_BYTES_MAX: usize = 64;

/// Stores a request in the database that makes every process probe this gateway or endpoint with its next call.
pub(super) async fn probe(request: &ActionRequest) -> Result<String> {
    let target = match request.form.get("kind") {
        "gateway" => CircuitTarget::Gateway,
        "endpoint" => CircuitTarget::Endpoint,
        _ => bail!("the kind must be gateway or endpoint"),
    };

    let name = request.field("name");
    ensure!(
        (1..=NAME_BYTES_MAX).contains(&name.len()),
        "the name must have 1 to {NAME_BYTES_MAX} bytes"
    );

    Processes::new(request.console.client())
        .request_probe(target, name, &request.page.visitor.name)
        .await?;
    Ok("every process probes it with its next call".to_owned())
}

pub(super) async fn stop(request: &ActionRequest) -> Result<String> {
    let endpoints = StoppedEndpoints::new(request.console.client());
    let reason = request.form.optional("note").unwrap_or("stopped from the console");
    let was_running = endpoints
        .stop(request.field("name"), reason, &request.page.visitor.name)
        .await?;

    ensure!(was_running, "the endpoint is already stopped");
    Ok("stopped; deliveries end within two seconds".to_owned())
}

pub(super) async fn resume(request: &ActionRequest) -> Result<String> {
    let was_stopped = StoppedEndpoints::new(request.console.client())
        .resume(request.field("name"))
        .await?;
    ensure!(was_stopped, "the endpoint is not stopped");
    Ok("deliveries resume".to_owned())
}
