use broker::Broker;
use database::Purpose;
use store::StoppedEndpoints;
use webhook::{EndpointStates, WebhookMetrics, Webhooks};

use crate::failure::Failure;
use crate::run::context::Context;
use crate::run::tasks::BrokerTasks;
use crate::servers;

/// Connections for reading which endpoints are stopped.
const CONNECTIONS: usize = 1;

/// Starts the role that delivers events to endpoints over HTTP.
pub(super) fn start(
    context: &mut Context<'_>,
    broker: Broker,
    tasks: &mut BrokerTasks<'_>,
) -> Result<(WebhookMetrics, EndpointStates), Failure> {
    let (settings, endpoints) = (context.settings, std::mem::take(&mut context.endpoints));
    let names: Vec<&str> = endpoints.iter().map(|endpoint| endpoint.name.as_str()).collect();
    tracing::info!(endpoints = names.join(" "), "delivering to endpoints");
    let stopped = StoppedEndpoints::new(servers::client(&settings.database, CONNECTIONS, Purpose::Shop)?);
    let confirm_timeout = settings.broker.confirm_timeout();
    let mut webhooks = Webhooks::new(broker, endpoints, context.lanes.clone(), stopped, confirm_timeout)
        .map_err(Failure::settings)?
        .with_step_log(context.gateways.step_log());
    if let Some(probe_every) = settings.tuning.probe_every {
        webhooks = webhooks.with_probe_interval(probe_every.0);
    }
    let started = (webhooks.metrics(), webhooks.states());
    tasks.spawn(webhooks.run(context.shutdown.clone()));
    Ok(started)
}
