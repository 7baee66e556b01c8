//! The role `webhooks`: delivers events over HTTP.

use broker::Broker;
use futures_util::FutureExt as _;
use settings::failure::Failure;
use store::stopped_endpoints::StoppedEndpoints;
use webhook::{EndpointStates, WebhookMetrics, Webhooks};

use crate::run::context::Context;
use crate::run::tasks::Tasks;
use crate::servers;

/// Starts the role that delivers events to endpoints over HTTP.
pub(super) fn start(
    context: &mut Context<'_>,
    broker: Broker,
    tasks: &mut Tasks,
) -> Result<(WebhookMetrics, EndpointStates), Failure> {
    let settings = context.settings;
    let endpoints = std::mem::take(&mut context.endpoints);
    let names: Vec<&str> = endpoints.iter().map(|endpoint| endpoint.name.as_str()).collect();
    tracing::info!(endpoints = names.join(" "), "delivering to endpoints");

    let stopped = StoppedEndpoints::new(servers::single_client(&settings.database)?);
    let confirm_timeout = settings.broker.confirm_timeout();
    let mut webhooks = Webhooks::new(broker, endpoints, context.lanes.clone(), stopped, confirm_timeout)
        .map_err(Failure::settings)?
        .with_step_log(context.gateways.step_log());
    if let Some(probe_every) = settings.tuning.probe_every {
        webhooks = webhooks.with_probe_interval(probe_every.0);
    }

    let metrics = webhooks.metrics();
    let states = webhooks.states();
    tasks.spawn_with_broker(webhooks.run(context.runner.clone()).map(Ok));
    Ok((metrics, states))
}
