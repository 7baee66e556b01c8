mod held_orders;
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

/// Starts the sweep: the role that closes overdue orders and fires overdue timers whose message was lost. It also
/// starts the tasks of `search.rs`, `prune.rs` and `tidy.rs`, which work only while this process leads the sweep; one
/// process at a time does. The parameter `tidy` is the database client of the last two tasks. The task of `tidy.rs`
/// ends when the returned handle is dropped.
pub(super) fn start(context: &Context<'_>, stores: &Stores, tidy: Client, tasks: &mut Tasks) -> AbortOnDropHandle<()> {
    let Stores {
        client,
        mut orders,
        timers,
    } = stores.clone();
    if context.mode() == Mode::Watching {
        // During a watch, the sweep needs a `WatchingStore` of its own, because the one in `stores` is made for orders
        // that arrive by message (`WatchingStore::for_messages`).
        orders = orders.through(context.store(&client, WatchingStore::new));
    }
    let (settings, gateways, shutdown) = (context.settings.sweep(), &context.gateways, context.shutdown.clone());
    // `times` does not fail here, because `RoleSettings::check` has refused invalid ones.
    let remind_before = context
        .settings
        .reminders
        .times()
        .ok()
        .and_then(|times| times.longest());
    let search = search::run(
        context.orders.clone(),
        client.clone(),
        gateways.metrics(),
        context.mode(),
        remind_before,
    );
    if let (Mode::Closing, Some(keep)) = (context.mode(), context.settings.retention.keep_orders) {
        tasks.spawn_until_shutdown(prune::run(tidy.clone(), keep.0, gateways.metrics()));
    }
    tasks.spawn_until_shutdown(search);
    tasks.spawn(
        Sweep::new(orders, timers, client, gateways, settings, shutdown)
            .run()
            .map(Ok),
    );
    tidy::start(tidy, gateways.metrics(), context.mode())
}
