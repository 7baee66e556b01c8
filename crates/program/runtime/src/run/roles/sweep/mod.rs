//! The role `sweep` closes overdue orders and fires overdue timers whose message was lost. One process at a time leads
//! the sweep, and only the leader does the background work of the submodules.

mod held_orders;
mod prune;
mod search;
mod tidy;

use database::Client;
use futures_util::FutureExt as _;
use reconcile::DailyReconciliation;
use store::mode::Mode;
use worker::Sweep;

use self::prune::Prune;
use self::tidy::{StockRepairs, Tidy};
use crate::run::context::Context;
use crate::run::stores::Stores;
use crate::run::tasks::Tasks;

/// Starts the sweep and its background work. `cleanup_client` serves [`prune`] and [`tidy`].
pub(super) fn start(context: &Context<'_>, stores: &Stores, cleanup_client: &Client, tasks: &mut Tasks) {
    let gateways = &context.gateways;
    let Stores { client, timers, .. } = stores.clone();
    let orders = stores.orders_without_message(context);

    // `times` does not fail here, because `RoleSettings::check` has rejected invalid ones.
    let remind_before = context
        .settings
        .reminders
        .times()
        .ok()
        .and_then(|times| times.longest());
    let search = search::run(
        context.orders.clone(),
        client.clone(),
        context.runner.clone(),
        context.mode(),
        remind_before,
    );
    tasks.spawn(
        context
            .shutdown
            .clone()
            .run_until_cancelled_owned(search)
            .map(|_| Ok(())),
    );

    tasks.repeat(Tidy(cleanup_client.clone()));
    if context.mode() == Mode::Closing {
        tasks.repeat(StockRepairs(cleanup_client.clone()));

        if let Some(keep) = context.settings.retention.keep_orders {
            tasks.repeat(Prune {
                client: cleanup_client.clone(),
                keep: keep.0,
                metrics: gateways.metrics(),
                leadership: context.runner.leadership().clone(),
            });
        }
    }

    if context.reconciles() {
        let gateways = gateways.clone();
        tasks.repeat(DailyReconciliation {
            client: client.clone(),
            accounts: Box::new(move || reconcile::accounts(&gateways)),
            orders: context.orders.order_source(&client),
        });
    }

    let settings = context.settings.sweep();
    let sweep = Sweep::new(orders, timers, client, gateways, settings, context.runner.clone());
    tasks.spawn(sweep.run().map(Ok));
}
