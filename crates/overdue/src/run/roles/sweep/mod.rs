mod prune;
mod search;
mod tidy;

use database::Client;
use futures_util::FutureExt as _;
use store::Mode;
use tokio_util::task::AbortOnDropHandle;
use watch::WatchingStore;
use worker::Sweep;

use crate::run::context::Context;
use crate::run::stores::Stores;
use crate::run::tasks::Tasks;

/// Starts the sweep: the role that closes overdue orders and fires overdue timers whose message was lost. One process
/// at a time leads it, and also runs `search.rs`, `prune.rs` and `tidy.rs`. `tidy` has the connection for the last two.
/// The work of `tidy.rs` ends when the returned handle is dropped.
pub(super) fn start(context: &Context<'_>, stores: &Stores, tidy: Client, tasks: &mut Tasks) -> AbortOnDropHandle<()> {
    let Stores { client, mut orders, timers } = stores.clone();
    if context.mode() == Mode::Watching {
        orders = orders.through(context.store(&client, WatchingStore::new));
    }
    let (settings, gateways, shutdown) = (context.settings.sweep(), &context.gateways, context.shutdown.clone());
    let remind_before = context.settings.reminders.times().ok().and_then(|times| times.longest());
    let search = search::run(context.orders.clone(), client.clone(), gateways.metrics(), context.mode(), remind_before);
    if let (Mode::Closing, Some(keep)) = (context.mode(), context.settings.retention.keep_orders) {
        tasks.spawn_until_shutdown(prune::run(tidy.clone(), keep.0, gateways.metrics()));
    }
    tasks.spawn_until_shutdown(search);
    tasks.spawn(Sweep::new(orders, timers, client, gateways, settings, shutdown).run().map(Ok));
    tidy::start(tidy, gateways.metrics(), context.mode())
}
