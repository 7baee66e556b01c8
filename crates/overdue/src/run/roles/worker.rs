use anyhow::anyhow;
use broker::Broker;
use store::{ParkedTable, Refunds};
use worker::{CommandHandler, ParkedRecorder, Refunder, Worker};

use crate::run::context::Context;
use crate::run::stores::Stores;
use crate::run::tasks::BrokerTasks;

/// Starts the role that closes orders and fires timers when they are due. With it run the consumers of commands and of
/// parked messages, and the refunds of late payments.
pub(super) fn start(context: &Context<'_>, broker: &Broker, stores: &Stores, tasks: &mut BrokerTasks<'_>) {
    let Stores { client, orders, timers } = stores.clone();
    let (settings, gateways, shutdown) = (context.settings, &context.gateways, &context.shutdown);
    let confirm_timeout = settings.broker.confirm_timeout();
    tasks.spawn(CommandHandler::new(broker.clone(), timers.clone(), confirm_timeout, shutdown.clone()).run());
    let (lanes, pipelines) = (context.lanes.clone(), settings.pipelines());
    let refunder = Refunder::new(Refunds::new(client.clone()), orders.clone(), gateways.clone());
    let worker = Worker::new(broker.clone(), orders, timers, lanes, gateways.clone(), pipelines);
    let until = shutdown.clone();
    tasks.spawn_fallible(async move {
        Ok(worker.run(until).await.map_err(|error| anyhow!("the worker crashed: {error}"))?)
    });
    let parked = ParkedTable::new(client);
    tasks.spawn(ParkedRecorder::new(broker.clone(), parked, confirm_timeout, shutdown.clone()).run());
    // Refunds need no broker.
    tasks.tasks.spawn(refunder.run(shutdown.clone()));
}
