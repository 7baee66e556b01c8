//! `overdue setup`: installs or upgrades Overdue on one machine with systemd. Each step compares the machine with the
//! desired state, so the same code serves a first, a repeated and an interrupted run. `plan.rs` validates the input
//! before anything changes, and every change goes through `steps.rs`.

mod args;
mod console;
mod credentials;
mod deployment;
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

use std::fs::File;
use std::path::Path;

use anyhow::{Context as _, ensure};

pub(crate) use self::args::Args;
use self::logins::Server;
use self::plan::Plan;
use self::postgresql::PostgreSql;
use self::rabbitmq::RabbitMq;
use self::steps::Steps;
use crate::failure::Failure;
use crate::installed::Invocation;
use crate::output::print;

pub(crate) async fn run(args: &Args, invocation: &Invocation) -> Result<(), Failure> {
    if local::user_id() != Some(0) {
        return Err(Failure::settings("overdue setup needs root: run it with sudo"));
    }

    let steps = Steps::new(args.dry_run);
    let _lock = steps.require(lock_installation().map(Some))?;
    steps.require(services::check_systemd())?;

    // Inspect and validate everything before the first change.
    let plan = Plan::new(args, &invocation.flags).await?;
    let postgresql = plan
        .manages(Server::PostgreSql)
        .then(|| steps.require(PostgreSql::inspect()))
        .transpose()?;
    let rabbitmq = plan
        .manages(Server::RabbitMq)
        .then(|| steps.require(RabbitMq::inspect()))
        .transpose()?;
    console::check_address(args.console_listen)?;

    credentials::store(&steps, &plan)?;
    if let Some(postgresql) = postgresql {
        postgresql.provision(&steps, plan.has_shop())?;
    }
    if let Some(rabbitmq) = rabbitmq {
        rabbitmq.provision(&steps).await?;
    }

    let console = console::configure(&steps, args.console_listen)?;
    credentials::protect(&steps, &plan)?;
    services::configure(&steps, &plan)?;

    // Restart only if something has changed or a service is down.
    let inputs = services::inputs(&plan);
    if !steps.is_applied(&inputs) || !services::are_running(&plan) {
        deployment::prepare(&steps, &plan).await?;
        services::restart(&steps, &plan).await?;
        steps.mark_applied(&inputs)?;
    }

    if !Path::new(layout::NOTIFY_SCRIPT).exists() {
        steps.note(format!(
            "to be notified of problems, create {} (docs/server.md)",
            layout::NOTIFY_SCRIPT
        ));
    }
    if args.dry_run {
        print("would run overdue doctor");
        return steps.finish();
    }

    let health = deployment::run_doctor().await;
    steps.finish()?;
    print(format_args!("\n{console}\n{}", deployment::describe_mode().await?));
    health
}

/// Checks that this is the packaged program, and excludes other runs until the returned file is closed.
fn lock_installation() -> anyhow::Result<File> {
    ensure!(
        std::env::current_exe()? == Path::new(layout::PROGRAM) && Path::new(layout::UNIT).exists(),
        "the services run {0}: install the Debian package, and run `{0} setup`",
        layout::PROGRAM
    );

    let unit = File::open(layout::UNIT)?;
    unit.try_lock()
        .context("another `overdue setup` is running: wait until it has ended")?;
    Ok(unit)
}
