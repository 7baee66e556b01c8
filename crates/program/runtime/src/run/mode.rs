//! Mode of a process: it either closes orders, or only watches them (a dry run). All processes share the mode that is
//! stored in the database. A process "follows" if it restarts its roles when the stored mode changes.
//!
//! The table shows what a starting process does in each state of the deployment:
//!
//! | Process | Deployment closes | Watch by `overdue watch start` | Watch by `--watch` |
//! | --- | --- | --- | --- |
//! | with `--watch` | starts a dry run* | watches | watches |
//! | without, settles orders | closes | watches, and follows | ends the dry run* |
//! | without, other roles | closes | watches, and follows | watches, and follows* |
//!
//! \* It fails instead while processes run that would not follow.

use std::time::Duration;

use database::Client;
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use settings::ModeSettings;
use settings::failure::Failure;
use store::StoreError;
use store::mode::{Mode, WatchPeriod};
use store::monitoring::{ProcessRow, SILENT_AFTER};
use support::plural::{counted_as, plural};

use super::other_processes::conflicting_process;

/// Interval at which a running process reads the stored mode.
const COMPARE_EVERY: Duration = Duration::from_secs(2);

/// Mode in which the roles of a process run.
#[derive(Debug, Clone, Copy)]
pub(super) struct ProcessMode {
    pub(super) mode: Mode,
    /// True if the process was given `--watch`, and so never closes an order.
    has_watch_flag: bool,
    /// Number of the current or last dry run when the mode was chosen.
    watch_number: Option<i32>,
}

impl ProcessMode {
    /// Mode until the database has been read. No role starts with it.
    pub(super) const UNDECIDED: Self = Self {
        mode: Mode::Watching,
        has_watch_flag: true,
        watch_number: None,
    };

    /// Chooses the mode of a starting process, and starts a dry run if its settings require one. Never ends a dry run.
    pub(super) async fn choose(client: &Client, settings: ModeSettings, settles: bool) -> Result<Self, Failure> {
        // True if an operator set the mode with `overdue watch start` or `overdue go-live`.
        let by_command = store::mode::watch_period(client)
            .await?
            .is_some_and(|period| period.by_command);
        let starts_watch = settings.watch || (settings.watch_first && !by_command);

        if starts_watch {
            enter(client, Mode::Watching).await?;
        } else if !by_command {
            reject_other_mode(client, Mode::Closing, Duration::ZERO).await?;
        }

        let period = store::mode::watch_period(client).await?;
        let mode = match &period {
            _ if starts_watch => Mode::Watching,
            Some(period) if period.by_command || !settles => period.mode(),
            _ => Mode::Closing,
        };

        if mode == Mode::Watching {
            tracing::info!(
                "dry run: no order is changed, but timers still fire; `overdue watch` reports what would happen"
            );
        }

        Ok(Self {
            mode,
            has_watch_flag: settings.watch,
            watch_number: period.map(|period| period.number),
        })
    }

    /// Returns true if the process watches only as long as the deployment does.
    pub(super) fn is_following(self) -> bool {
        self.mode == Mode::Watching && !self.has_watch_flag
    }

    /// Stops the roles when the stored mode changes, so that they start again in the new one. Fails instead if this
    /// process may not follow.
    pub(super) async fn follow(self, client: Client, runner: Runner) -> Result<(), Failure> {
        let poll = ModePoll {
            process: self,
            client,
            has_conflict: false,
        };
        if runner.run(poll).await.has_conflict {
            return Err(conflict(self.mode, "the deployment"));
        }

        runner.shutdown().cancel();
        Ok(())
    }
}

/// Loop that ends when the stored mode changes.
struct ModePoll {
    process: ProcessMode,
    client: Client,
    /// True if the process may not follow the change.
    has_conflict: bool,
}

impl Periodic for ModePoll {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Mode, COMPARE_EVERY).pause_first()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let process = self.process;
        let period = store::mode::watch_period(&self.client).await?;
        let stored = period.as_ref().map_or(Mode::Closing, WatchPeriod::mode);
        let by_command = period.as_ref().is_some_and(|period| period.by_command);

        let may_follow = process.is_following() || (by_command && !process.has_watch_flag);
        if stored != process.mode && !may_follow {
            self.has_conflict = true;
            return Ok(Next::Done);
        }

        // A different watch number means that the mode has changed and changed back since the last poll.
        if stored != process.mode || period.map(|period| period.number) != process.watch_number {
            tracing::warn!(mode = ?stored, "the mode has changed: the roles finish their work and start again");
            return Ok(Next::Done);
        }
        Ok(Next::Scheduled)
    }

    /// Logs nothing, because other loops report a database that does not respond.
    fn warn(_: &StoreError, _: Warning) {}
}

/// Fails if processes run in the other mode. Processes without a recent heartbeat get the time `grace` to send one.
async fn reject_other_mode(client: &Client, mode: Mode, grace: Duration) -> Result<(), Failure> {
    let blocks_switch: fn(&ProcessRow) -> bool = match mode {
        Mode::Watching => |_| true,
        Mode::Closing => |process| !process.heartbeat.follows_mode,
    };

    match conflicting_process(client, grace, blocks_switch, || needs_switch(client, mode)).await? {
        Some(other) => Err(conflict(mode, &other)),
        None => Ok(()),
    }
}

/// Switches the deployment to this mode, unless it is in that mode already or an operator has started its watch.
pub(super) async fn enter(client: &Client, mode: Mode) -> Result<(), Failure> {
    while needs_switch(client, mode).await? {
        // Silent processes get the time `SILENT_AFTER` to send a heartbeat, because after an outage of the database
        // none has a recent one, although all may be running.
        reject_other_mode(client, mode, SILENT_AFTER).await?;

        if store::mode::switch_mode(client, mode, SILENT_AFTER).await?
            && let Some(period) = store::mode::watch_period(client).await?
            && mode == Mode::Closing
        {
            let recent = period.closed_at_once.unwrap_or_default();
            let on_hold = period.held.unwrap_or_default();
            tracing::warn!(
                "ending the dry run: {} due in the last hour and {} immediately; {} for your decision",
                counted_as(recent, "order was", "orders were"),
                plural(recent, "closes", "close"),
                counted_as(on_hold, "is older and waits", "are older and wait")
            );
        }
    }
    Ok(())
}

/// Returns true if the stored mode differs, and a starting process may change it.
async fn needs_switch(client: &Client, mode: Mode) -> Result<bool, StoreError> {
    let watch = store::mode::watch_period(client)
        .await?
        .filter(|period| period.mode() == Mode::Watching);

    Ok(match mode {
        Mode::Watching => watch.is_none(),
        Mode::Closing => watch.is_some_and(|watch| !watch.by_command),
    })
}

fn conflict(mode: Mode, other: &str) -> Failure {
    Failure::settings(match mode {
        Mode::Watching => {
            format!("OVERDUE_WATCH is set here, but {other} closes orders: unset it, or run `overdue watch start`")
        }
        Mode::Closing => format!(
            "OVERDUE_WATCH is not set here, but {other} is in a dry run: run `overdue watch start`, so that all \
             processes stay in it until `overdue go-live`"
        ),
    })
}
