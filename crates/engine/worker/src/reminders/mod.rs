//! Reminders before the deadline: `search` adds those that are due soon to their `table`, and `sender` publishes them
//! if the customer has not paid. Any number of processes can do both at the same time.

mod search;
mod sender;
pub mod table;

use order::ReminderTimes;
use periodic::Runner;
use support::boxed;

use self::search::{Ahead, Behind};
use self::sender::ReminderSender;
use crate::gateway::gateways::Gateways;
use crate::reminders::table::Reminders;
use crate::resolve::shared_store::SharedStore;

/// Publishes `order.expiring` until shutdown. `times` is the default for orders that specify no reminder times.
#[boxed]
pub async fn send_reminders(
    reminders: Reminders,
    times: ReminderTimes,
    store: SharedStore,
    gateways: Gateways,
    runner: Runner,
) {
    let sender = ReminderSender {
        reminders: reminders.clone(),
        store,
        gateways,
    };
    let ahead = Ahead::new(&reminders, &times);
    let behind = Behind {
        reminders: &reminders,
        times: &times,
    };

    tokio::join!(runner.run(ahead), runner.run(behind), runner.run(sender));
}
