//! `overdue watch start`: switches all processes to a dry run, in which they change no orders.

use runtime::servers;
use settings::DatabaseSettings;
use settings::failure::Failure;
use store::StoreError;
use store::mode::Mode;
use terminal::output::print;

/// Attempts to start the dry run. The first one adds triggers, which times out while checkouts lock the tables.
const ATTEMPTS_MAX: u32 = 20;

pub(super) async fn run(database: &DatabaseSettings) -> Result<(), Failure> {
    let client = servers::migrated_client(database).await?;
    let previous_mode = Mode::of(&client).await?;

    for attempt in 1.. {
        match store::mode::set_mode(&client, Mode::Watching).await {
            Ok(()) => break,
            Err(StoreError::Busy(_) | StoreError::Slow(_)) if attempt < ATTEMPTS_MAX => {}
            Err(error) => return Err(error.into()),
        }
    }

    print(match previous_mode {
        Mode::Closing => "Overdue is in a dry run until `overdue go-live`. Running processes follow within seconds.",
        Mode::Watching => "The dry run continues with its records until `overdue go-live`.",
    });
    print("- It closes no order or payment and starts no refund, so keep the shop's own timeout on.");
    print("- Timers still fire, and their events and webhooks are delivered.");
    print("- `overdue watch` reports what it would have done.");
    Ok(())
}
