//! Reminders before the deadline: `search` adds those that are due soon to their table, and `sender` publishes them if
//! the customer has not paid. Any number of processes can do both at the same time.

mod search;
mod sender;

use order::ReminderTimes;
use store::Reminders;
use tokio_util::sync::CancellationToken;

use self::sender::ReminderSender;
use crate::gateway::gateways::Gateways;
use crate::resolve::shared_store::SharedStore;

/// Publishes `order.expiring` until shutdown. `times` is the default for orders that specify no reminder times.
pub async fn send_reminders(
    reminders: Reminders,
    times: ReminderTimes,
    store: SharedStore,
    gateways: Gateways,
    shutdown: CancellationToken,
) {
    let sender = ReminderSender {
        reminders: reminders.clone(),
        store,
        gateways,
    };

    let work = async {
        tokio::join!(
            search::ahead(&reminders, &times),
            search::behind(&reminders, &times),
            sender.run()
        )
    };
    shutdown.run_until_cancelled(Box::pin(work)).await;
}
