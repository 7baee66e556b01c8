//! `overdue pause` and `overdue resume`.

use runtime::servers;
use settings::DatabaseSettings;
use settings::failure::{Failure, Kind};
use store::StoreError;
use store::mode::Mode;
use store::orders::order_location::OrderLocation;
use store::pause::{PauseResult, Resumed};
use support::plural::counted;
use terminal::output::{escape, print};
use time::OffsetDateTime;

#[derive(Debug, clap::Args)]
pub(crate) struct PauseArgs {
    #[command(flatten)]
    database: DatabaseSettings,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ResumeArgs {
    /// Give no time back, so that the orders that came due during the pause close now
    #[arg(long)]
    keep_deadlines: bool,
    #[command(flatten)]
    database: DatabaseSettings,
}

pub(crate) async fn pause(args: &PauseArgs) -> Result<(), Failure> {
    let client = servers::migrated_client(&args.database).await?;
    let location = store::orders::order_location::registered_order_location(&client).await?;

    match store::pause::pause(&client).await? {
        PauseResult::Begun => print("Closing is paused in all processes until `overdue resume`."),
        PauseResult::AlreadyPaused(since) => print(format_args!(
            "Closing was already paused at {}, and stays paused until `overdue resume`.",
            in_seconds(since)
        )),
        PauseResult::DryRun => {
            return Err(Failure::negative(
                "there is nothing to pause, because Overdue is in a dry run and closes no order: stop the shop's own \
                 timeout instead",
            ));
        }
        PauseResult::OlderProcesses(names) => {
            return Err(Failure::negative(format!(
                "cannot pause, because an earlier release would go on closing orders on {}: upgrade or stop it, then \
                 run `overdue pause` again",
                escape(&names.join(", "))
            )));
        }
    }

    print("- Orders stay pending, their trades stay open, and their stock stays reserved.");
    print("- Payments are still recorded, and refunds and timers continue.");
    if location.is_some_and(|location| location != OrderLocation::Database) {
        print("- If the shop also cancels orders or rejects payments after the deadline, turn that off too.");
    }
    Ok(())
}

pub(crate) async fn resume(args: &ResumeArgs) -> Result<(), Failure> {
    let client = servers::migrated_client(&args.database).await?;
    let mode = Mode::of(&client).await?;

    match store::pause::resume(&client, !args.keep_deadlines).await {
        Ok(Some(resumed)) => print_result(&resumed, mode),
        Ok(None) => print("Closing is not paused, so nothing was changed."),
        Err(StoreError::Slow(cause) | StoreError::Busy(cause)) => {
            let message = format!("cannot resume now ({cause}): run `overdue resume` again");
            return Err(Failure::new(Kind::Unfinished, message));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

fn print_result(resumed: &Resumed, mode: Mode) {
    print(format_args!(
        "The pause that began at {} has ended.",
        in_seconds(resumed.begun_at)
    ));

    match resumed.extended {
        None => print("- Each order that was waiting gets its time back. The service's own deadlines do not change."),
        Some(0) => print("- No deadline was changed."),
        Some(count) => print(format_args!("- {} got the lost time back.", counted(count, "order"))),
    }
    if resumed.unwritten > 0 {
        print(format_args!(
            "- The view `orders` did not store the new deadline of {}, so only Overdue knows it.",
            counted(resumed.unwritten, "order")
        ));
    }
    if resumed.extended != Some(0) {
        print("- Trades keep their expiry at the gateway, so some customers may have to begin a new payment.");
    }

    if mode == Mode::Watching {
        print("- The dry run continues, so no order closes until `overdue go-live`.");
    } else if resumed.due > 0 {
        print(format_args!(
            "- {} will close now, unless paid.",
            counted(resumed.due, "overdue order")
        ));
    }
}

fn in_seconds(time: OffsetDateTime) -> order::Deadline {
    order::Deadline::at(time.truncate_to_second())
}
