//! The role `relay`: publishes the outbox.

use broker::Broker;
use database::SqlxPool;
use futures_util::FutureExt as _;
use relay::{Relay, RelayMetrics, RelaySettings};
use store::mode::Mode;

use crate::run::context::Context;
use crate::run::tasks::Tasks;

/// Starts the role that sends the outbox to RabbitMQ.
pub(super) fn start(context: &Context<'_>, pool: SqlxPool, broker: Broker, tasks: &mut Tasks) -> RelayMetrics {
    // The relay works without the management API, so an invalid URL is reported only where the HTTP server needs one.
    let management = context.http.management.management().ok().flatten();
    let settings = RelaySettings {
        is_watching: context.mode() == Mode::Watching,
        ..context.settings.relay()
    };
    let relay = Relay::new(pool, broker, context.lanes.clone(), settings).with_management(management);

    let metrics = relay.metrics();
    tasks.spawn_with_broker(relay.run(context.runner.clone()).map(Ok));
    metrics
}
