//! `overdue run`: the roles of a process, from start to stop.
//!
//! Startup has three phases: `context.rs` validates the settings, `requirements.rs` checks the servers, and `roles/`
//! spawns the tasks. This file handles signals, and restarts the roles when the deployment switches between watching
//! and closing.

mod background_task;
mod context;
mod early_schedule;
mod heartbeat;
mod http;
mod late_payments;
mod loop_metrics;
mod metrics;
mod mode;
mod other_processes;
mod paid_order_metrics;
mod port;
mod requirements;
mod roles;
mod samples;
mod server_wait;
mod stores;
mod stray_order_metrics;
mod tasks;

use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use settings::env::{self, ArgExt as _};
use settings::failure::Failure;
use settings::installed::{self, Invocation};
use settings::{HttpSettings, HumanDuration, LaneSettings, Role, RoleSettings, positive};
use support::boxed;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::telemetry::{log_panics, write_last_lines};

pub use self::roles::Roles;
pub use self::server_wait::retry_during_short_outage;

/// Flags of `overdue run`.
#[derive(Debug, Clone, clap::Args)]
#[expect(missing_docs, reason = "`settings::env` describes the flags")]
pub struct Args {
    #[command(flatten)]
    pub roles: RoleSettings,
    #[command(flatten)]
    pub lanes: LaneSettings,
    #[command(flatten)]
    pub http: HttpSettings,
    #[arg(long, variable = env::OVERDUE_ONLY, value_delimiter = ',', value_name = "ROLE,...")]
    pub only: Vec<Role>,
    #[arg(long, variable = env::OVERDUE_SHUTDOWN_TIMEOUT, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(SHUTDOWN_TIMEOUT), value_parser = positive)]
    pub(crate) shutdown_timeout: HumanDuration,
    /// Interval between progress summaries in the log
    #[arg(long, hide = true, default_value_t = HumanDuration(REPORT_EVERY), value_parser = positive)]
    pub(crate) report_every: HumanDuration,
}

/// Time allowed for the roles to finish their work after the first signal.
pub const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// Interval between progress summaries in the log.
pub const REPORT_EVERY: Duration = Duration::from_secs(10);

/// Signals within this time count as one, because some supervisors signal a process and then its group.
const SIGNAL_DEBOUNCE: Duration = Duration::from_millis(300);

/// Runs the roles until a signal stops them, or one of them fails.
#[boxed(?Send)]
pub async fn run(args: &Args, invocation: &Invocation) -> Result<(), Failure> {
    log_panics();
    for variable in env::ignored() {
        tracing::warn!(
            variable,
            "this variable has no effect; docs/reference/configuration.md lists the supported ones"
        );
    }

    installed::check_start(invocation, args.roles.mode.watch)?;
    args.roles.check()?;

    let shutdown = CancellationToken::new();
    watch_signals(&shutdown)?;
    let roles = match Roles::start(&args.only, &args.roles, &args.http, &args.lanes, None, &shutdown).await {
        Err(failure) if failure.is_stop() => {
            tracing::info!("stopped before the servers could be used");
            return Ok(());
        }
        result => result?,
    };

    tracing::info!(roles = ?roles.names, gateways = ?roles.gateways, pid = std::process::id(), "running");
    supervise(roles, args, &shutdown).await
}

/// Runs the roles until `shutdown`, and starts them again after each change of mode. The HTTP port stays open in
/// between, so that new connections wait instead of failing.
#[boxed(?Send)]
pub async fn supervise(mut roles: Roles, args: &Args, shutdown: &CancellationToken) -> Result<(), Failure> {
    loop {
        let listener = roles.listener.take();
        let mut finishing = pin!(roles.finish(args.shutdown_timeout.0, args.report_every.0));

        let Some(result) = shutdown.run_until_cancelled(&mut finishing).await else {
            drop(listener);
            return finishing.await;
        };
        if result.is_err() || shutdown.is_cancelled() {
            return result;
        }

        // The roles stopped without a signal or an error, so the mode has changed.
        let restart = Roles::start(&args.only, &args.roles, &args.http, &args.lanes, listener, shutdown);
        roles = match Box::pin(restart).await {
            Err(failure) if failure.is_stop() => return Ok(()),
            result => result?,
        };
        tracing::info!(mode = ?roles.mode, "running in the new mode");
    }
}

/// Handles SIGTERM and SIGINT. The first signal cancels `shutdown`; the second exits the process immediately.
pub fn watch_signals(shutdown: &CancellationToken) -> Result<(), Failure> {
    let listen = |kind| signal(kind).map_err(|error| anyhow!("cannot listen for signals: {error}"));
    let mut terminate = listen(SignalKind::terminate())?;
    let mut interrupt = listen(SignalKind::interrupt())?;

    let shutdown = shutdown.clone();
    tokio::spawn(async move {
        let mut last = None;
        loop {
            // The exit code is 128 plus the number of the signal, as in shells.
            let code = tokio::select! {
                _ = terminate.recv() => 143,
                _ = interrupt.recv() => 130,
            };

            if last.is_some_and(|last: Instant| last.elapsed() < SIGNAL_DEBOUNCE) {
                continue;
            }
            last = Some(Instant::now());

            if shutdown.is_cancelled() {
                tracing::warn!("second signal: exiting immediately; RabbitMQ delivers unfinished messages again");
                write_last_lines();
                std::process::exit(code);
            }

            shutdown.cancel();
            tracing::info!("stopping: the roles finish their work");
        }
    });

    Ok(())
}
