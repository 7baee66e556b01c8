//! The demo's schedule of early queries. The standard one begins after a minute, when the demo is over.

use std::time::Duration;

use database::Client;
use store::StoreError;
use store::money::EarlySchedule;
use terminal::output::print;

/// Age of a trade at its only early query.
const AGE: Duration = Duration::from_secs(10);

/// Short schedule in the database. It must be replaced at the end, because later processes would use it too.
pub(super) struct ShortSchedule {
    client: Client,
    previous: EarlySchedule,
}

impl ShortSchedule {
    /// Stores the short schedule, and prints how it differs from the standard one.
    pub(super) async fn register(client: Client) -> Result<Self, StoreError> {
        let short = EarlySchedule::Ages(vec![AGE]);
        let previous = match EarlySchedule::registered(&client).await? {
            // A killed demo has left its schedule behind.
            Some(schedule) if schedule == short => EarlySchedule::Standard,
            schedule => schedule.unwrap_or(EarlySchedule::Off),
        };
        short.register(&client).await?;

        print(format_args!(
            "Some notifications get lost. Overdue queries trades after {} s (default: 1 min), and gives the shop 30 s.",
            AGE.as_secs()
        ));
        Ok(Self { client, previous })
    }

    /// Stores the previous schedule again.
    pub(super) async fn restore(self) -> Result<(), StoreError> {
        self.previous.register(&self.client).await
    }
}
