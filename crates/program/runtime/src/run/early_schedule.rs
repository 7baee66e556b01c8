//! Stores the schedule of early queries at startup.

use database::Client;
use settings::{EarlyQuerySettings, schedule_text};
use store::StoreError;
use store::mode::Mode;
use store::money::EarlySchedule;

/// Makes the setting of this process, if it has one, the schedule of all processes.
pub(super) async fn register(client: &Client, settings: &EarlyQuerySettings, mode: Mode) -> Result<(), StoreError> {
    let Some(schedule) = &settings.early_queries else {
        return Ok(());
    };
    let before = EarlySchedule::registered(client).await?;
    if before.as_ref() == Some(schedule) {
        return Ok(());
    }

    schedule.register(client).await?;
    tracing::info!(
        now = schedule_text(schedule),
        before = schedule_text(&before.unwrap_or(EarlySchedule::Off)),
        "the schedule of early queries has changed for all processes"
    );

    // A dry run changes no row of `payments`.
    if mode == Mode::Closing && *schedule != EarlySchedule::Off {
        EarlySchedule::restart_open_trades(client).await?;
    }
    Ok(())
}
