//! The role `worker`, and the tasks that run with it.

use broker::Broker;
use database::Purpose;
use futures_util::{FutureExt as _, TryFutureExt as _};
use settings::failure::Failure;
use store::mode::Mode;
use store::money::Refunds;
use store::parked::ParkedTable;
use worker::{CommandHandler, ParkedRecorder, Refunder, Worker, query_early};

use crate::run::context::Context;
use crate::run::stores::Stores;
use crate::run::tasks::Tasks;
use crate::servers;

/// Starts the worker, which closes orders and fires timers when they are due. Also starts the consumers of commands
/// and of parked messages, the early queries, and the tasks that refund payments and apply operators' decisions.
pub(super) fn start(context: &Context<'_>, broker: &Broker, stores: &Stores, tasks: &mut Tasks) -> Result<(), Failure> {
    let Stores { client, orders, timers } = stores.clone();
    let Context {
        settings,
        gateways,
        shutdown,
        ..
    } = context;
    let confirm_timeout = settings.broker.confirm_timeout();

    let commands = CommandHandler::new(broker.clone(), timers.clone(), confirm_timeout, shutdown.clone());
    tasks.spawn_with_broker(commands.run().map(Ok));

    let lanes = context.lanes.clone();
    let pipelines = settings.pipelines();
    let refunder = Refunder::new(Refunds::new(client.clone()), orders.clone(), gateways.clone());
    let worker = Worker::new(broker.clone(), orders, timers, lanes, gateways.clone(), pipelines);
    let crashed = |error| Failure::other(format!("the worker crashed: {error}"));
    tasks.spawn_with_broker(worker.run(shutdown.clone()).map_err(crashed));

    let parked = ParkedRecorder::new(
        broker.clone(),
        ParkedTable::new(client),
        confirm_timeout,
        shutdown.clone(),
    );
    tasks.spawn_with_broker(parked.run(context.runner.clone()).map(Ok));

    // Early queries and refunds need no broker.
    let orders = stores.orders_without_message(context);
    tasks.spawn(query_early(orders, gateways.clone(), context.runner.clone(), shutdown.clone()).map(Ok));
    tasks.spawn(refunder.run(context.runner.clone()).map(Ok));

    if !gateways.entries().is_empty() && context.mode() == Mode::Closing {
        let pool = servers::pool(&settings.database, 1, Purpose::Clients)?;
        tasks.spawn(stores.decisions(context, pool).run(context.runner.clone()).map(Ok));
    }
    Ok(())
}
