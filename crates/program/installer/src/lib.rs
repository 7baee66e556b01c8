//! `overdue setup`: installs or upgrades Overdue on one machine with systemd. Each step compares the machine with the
//! desired state, so the same code serves a first, a repeated and an interrupted run. `plan.rs` validates the input
//! before anything changes, and every change goes through `steps.rs`.

mod args;
mod console;
mod credentials;
mod deployment;
mod history;
mod layout;
mod logins;
mod plan;
mod postgresql;
mod program;
mod rabbitmq;
mod sandbox;
mod services;
mod steps;
mod validation;
mod versions;

use std::fs::{File, TryLockError};
use std::path::Path;

use anyhow::{bail, ensure};
use support::boxed;

pub use self::args::Args;
use settings::failure::Failure;
use settings::installed::Invocation;
use terminal::output::print;

use self::logins::Server;
use self::plan::Plan;
use self::postgresql::PostgreSql;
use self::rabbitmq::RabbitMq;
use self::services::Units;
use self::steps::Steps;

/// Brings this machine into the state that the flags and the installed settings describe.
#[boxed(?Send)]
pub async fn run(args: &Args, invocation: &Invocation) -> Result<(), Failure> {
    if local_servers::user_id() != Some(0) {
        return Err(Failure::settings("overdue setup needs root: run it with sudo"));
    }

    let steps = Steps::new(args.dry_run);
    let _lock = steps.require(lock_installation().map(Some))?;

    // Inspect and validate everything before the first change.
    let plan = Plan::new(args, &invocation.flags).await?;
    let units = steps.require(Units::inspect(&plan))?;
    let postgresql = plan
        .manages(Server::PostgreSql)
        .then(|| steps.require(PostgreSql::inspect()))
        .transpose()?;
    let rabbitmq = plan
        .manages(Server::RabbitMq)
        .then(|| steps.require(RabbitMq::inspect()))
        .transpose()?;
    console::check_address(args.console_listen)?;

    let has_database = match &postgresql {
        Some(postgresql) => postgresql.open_database(&steps).await?,
        None => true,
    };
    if has_database {
        plan.check_history().await?;
    }

    credentials::store(&steps, &plan)?;
    if let Some(postgresql) = postgresql {
        postgresql.provision(&steps, plan.has_shop()).await?;
    }
    if let Some(rabbitmq) = rabbitmq {
        rabbitmq.provision(&steps).await?;
    }

    let console = console::configure(&steps, args.console_listen)?;
    credentials::protect(&steps, &plan)?;
    services::configure(&steps, &plan)?;

    // Restart only if something has changed or a service is down.
    let inputs = services::inputs(&plan)?;
    if !steps.is_applied(&inputs)? || !units.are_running {
        deployment::prepare(&steps, &plan, has_database || !args.dry_run).await?;
        units.restart(&steps, &plan).await?;
        steps.mark_applied(&inputs)?;
    }

    if !layout::exists(layout::NOTIFY_SCRIPT)? {
        steps.note(format!(
            "to be notified of problems, create {} (docs/guides/install.md)",
            layout::NOTIFY_SCRIPT
        ));
    }
    if args.dry_run {
        print("would run overdue doctor");
        return steps.finish();
    }

    let health = deployment::run_doctor().await;
    steps.finish()?;
    print(format_args!("\n{console}\n{}", deployment::describe_mode(&plan).await?));
    health
}

/// Checks that this is the packaged program, and excludes other runs until the returned file is closed.
fn lock_installation() -> anyhow::Result<File> {
    ensure!(
        std::env::current_exe()? == Path::new(layout::PROGRAM) && layout::exists(layout::UNIT)?,
        "the services run {0}: install the package or the archive (docs/guides/install.md), and run `{0} setup`",
        layout::PROGRAM
    );

    let unit = File::open(layout::UNIT)?;
    match unit.try_lock() {
        Ok(()) => Ok(unit),
        Err(TryLockError::WouldBlock) => bail!("another `overdue setup` is running: wait until it has ended"),
        Err(TryLockError::Error(error)) => bail!("cannot lock {}: {error}", layout::UNIT),
    }
}
