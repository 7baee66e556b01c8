//! Setup steps that migrate the schema, declare the topology, start a dry run and check the deployment's health. They
//! run the same commands that an operator would type, with the installed settings.

use std::time::Duration;

use anyhow::ensure;
use settings::failure::Failure;
use store::mode::Mode;
use terminal::output::print;

use crate::history::History;
use crate::layout::PROGRAM;
use crate::logins::Server;
use crate::plan::Plan;
use crate::program;
use crate::steps::Steps;

/// Attempts of `overdue doctor`. Workers and the sweep's leader start shortly after their first heartbeat.
const DOCTOR_ATTEMPTS: u32 = 3;
const DOCTOR_PAUSE: Duration = Duration::from_secs(2);

/// Migrates, starts the first watch and declares the topology, before any new process runs. `has_database` is false if
/// `--dry-run` has skipped the steps that make the database accessible.
pub(crate) async fn prepare(steps: &Steps, plan: &Plan, has_database: bool) -> Result<(), Failure> {
    if plan.manages(Server::PostgreSql) || doctor::database_setup::uses_roles(&plan.client()?).await? {
        run_overdue(steps, &["migrate", "--roles"])?;
    } else {
        run_overdue(steps, &["migrate"])?;
    }

    let history = if has_database {
        History::read(plan.client()?).await?
    } else {
        None
    };
    if history.map_or(plan.has_shop(), |history| history.needs_watch(plan.has_shop())) {
        run_overdue(steps, &["watch", "start"])?;
    }
    run_overdue(steps, &["topology", "declare"])
}

fn run_overdue(steps: &Steps, arguments: &[&str]) -> Result<(), Failure> {
    // Standard error stays visible, because a migration reports there what it waits for.
    let run = || {
        let status = program::command(PROGRAM)
            .args(arguments)
            .stdout(std::process::Stdio::null())
            .status()?;
        ensure!(status.success(), "it ended with {status}");
        Ok(())
    };
    Ok(steps.change(format_args!("run overdue {}", arguments.join(" ")), run)?)
}

/// Prints the report of `overdue doctor`, and fails if it has findings.
pub(crate) async fn run_doctor() -> Result<(), Failure> {
    // All attempts but the last are silent, and only wait for the services to become healthy.
    for _ in 1..DOCTOR_ATTEMPTS {
        if program::run(PROGRAM, &["doctor"]).is_ok() {
            break;
        }
        tokio::time::sleep(DOCTOR_PAUSE).await;
    }

    print("\noverdue doctor:");
    let status = program::command(PROGRAM)
        .arg("doctor")
        .status()
        .map_err(Failure::other)?;
    if !status.success() {
        return Err(Failure::negative(
            "the services run, but `overdue doctor` has found the problems above",
        ));
    }

    Ok(())
}

pub(crate) async fn describe_mode(plan: &Plan) -> Result<&'static str, Failure> {
    Ok(match Mode::of(&plan.client()?).await? {
        Mode::Watching => "Mode:     dry run. Keep the shop's own timeout on, and run `overdue watch` in some days.",
        Mode::Closing => "Mode:     live. Overdue closes orders.",
    })
}
