//! Setup steps that migrate the schema, declare the topology, start a dry run and check the deployment's health. They
//! run the same commands that an operator would type, with the installed settings.

use std::time::Duration;

use anyhow::ensure;
use database::Client;
use store::Mode;

use super::layout::PROGRAM;
use super::logins::Server;
use super::plan::Plan;
use super::program;
use super::steps::Steps;
use crate::failure::Failure;
use crate::output::print;
use crate::servers;
use crate::settings::{DatabaseSettings, env, from_variables};

/// Attempts of `overdue doctor`. Workers and the sweep's leader start shortly after their first heartbeat.
const DOCTOR_ATTEMPTS: u32 = 3;
const DOCTOR_PAUSE: Duration = Duration::from_secs(2);

/// Migrates, starts the first watch and declares the topology, before any new process runs.
pub(super) async fn prepare(steps: &Steps, plan: &Plan) -> Result<(), Failure> {
    // With `--dry-run`, the database and its tables may be missing.
    let assume_in_dry_run = |result: Result<bool, Failure>, assumed| match result {
        Err(_) if steps.is_dry_run => Ok(assumed),
        result => result,
    };

    let has_roles = plan.manages(Server::PostgreSql) || assume_in_dry_run(uses_roles().await, false)?;
    if has_roles {
        run_overdue(steps, &["migrate", "--roles"])?;
    } else {
        run_overdue(steps, &["migrate"])?;
    }

    if assume_in_dry_run(needs_watch(plan).await, plan.has_shop())? {
        run_overdue(steps, &["watch", "start"])?;
    }
    run_overdue(steps, &["topology", "declare"])
}

async fn uses_roles() -> Result<bool, Failure> {
    Ok(store::uses_roles(&client()?).await?)
}

/// Returns true if setup must run `overdue watch start`: for a shop on a database that no process has used yet, or
/// during a dry run that depends on `OVERDUE_WATCH`, because a restart without that variable would end it.
async fn needs_watch(plan: &Plan) -> Result<bool, Failure> {
    let client = client()?;
    let is_new = store::registered_order_location(&client).await?.is_none();
    if !is_new && Mode::of(&client).await? == Mode::Closing {
        return Ok(false);
    }

    Ok(match store::watch_period(&client).await? {
        Some(watch) => watch.mode() == Mode::Watching && !watch.by_command,
        None => plan.has_shop(),
    })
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
pub(super) async fn run_doctor() -> Result<(), Failure> {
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

pub(super) async fn describe_mode() -> Result<&'static str, Failure> {
    Ok(match Mode::of(&client()?).await? {
        Mode::Watching => "Mode:     dry run. Keep the shop's own timeout on, and run `overdue watch` in some days.",
        Mode::Closing => "Mode:     live. Overdue closes orders.",
    })
}

/// Returns a client of the installed database.
pub(super) fn client() -> Result<Client, Failure> {
    let url_file = Server::PostgreSql.url_file().display().to_string();
    let variables = [(env::OVERDUE_DATABASE_URL_FILE.to_string(), url_file)].into();

    let settings: DatabaseSettings = from_variables(&variables)?;
    servers::single_client(&settings)
}
