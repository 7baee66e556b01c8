//! Circuit breakers of gateways and endpoints.

use std::sync::Arc;

use axum::response::Response;
use store::{CircuitTarget, Processes, StoppedEndpoints};

use super::action::Action;
use super::recorded_action::{RecordedAction, execute};
use crate::console::Console;
use crate::page_request::PageRequest;
use crate::parameters::Parameters;

const BACK: &str = "/console/gateways";

/// Maximum length of a gateway's or endpoint's name.
const NAME_BYTES_MAX: usize = 64;

pub(super) async fn probe(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let processes = Processes::new(console.context.client.clone());
    let name = form.exact("name").unwrap_or_default().to_owned();
    let operator = request.visitor.name.clone();
    let action = RecordedAction::new(Action::CircuitProbe, form, BACK);
    let work = async {
        let of = match form.get("kind") {
            "gateway" => CircuitTarget::Gateway,
            "endpoint" => CircuitTarget::Endpoint,
            _ => return Err("the kind must be gateway or endpoint".to_owned()),
        };
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Err(format!("the name must have 1 to {NAME_BYTES_MAX} bytes"));
        }
        processes.request_probe(of, &name, &operator).await.map_err(|error| error.to_string())?;
        Ok("every process probes it with its next call".to_owned())
    };
    execute(&console, request, action, work).await
}

pub(super) async fn stop(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let endpoints = StoppedEndpoints::new(console.context.client.clone());
    let name = form.exact("name").unwrap_or_default();
    let reason = form.optional("note").unwrap_or("stopped from the console");
    let operator = request.visitor.name.clone();
    let action = RecordedAction::new(Action::EndpointStop, form, BACK);
    let work = async {
        match endpoints.stop(name, reason, &operator).await {
            Ok(true) => Ok("stopped; deliveries end within two seconds".to_owned()),
            Ok(false) => Err("the endpoint is already stopped".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    };
    execute(&console, request, action, work).await
}

pub(super) async fn resume(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let endpoints = StoppedEndpoints::new(console.context.client.clone());
    let name = form.exact("name").unwrap_or_default();
    let action = RecordedAction::new(Action::EndpointResume, form, BACK);
    let work = async {
        match endpoints.resume(name).await {
            Ok(true) => Ok("deliveries resume".to_owned()),
            Ok(false) => Err("the endpoint is not stopped".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    };
    execute(&console, request, action, work).await
}
