//! Configures and restarts the systemd units, and waits until they are ready.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use runtime::supervisor::DROP_IN;
use settings::Role;
use settings::failure::Failure;
use store::monitoring::{ProcessRow, Processes};

use crate::layout::{self, CREDENTIALS, GROUP, LOGINS, PROGRAM, UNIT};
use crate::logins::Server;
use crate::plan::Plan;
use crate::steps::Steps;
use crate::{program, versions};

const TARGET: &str = "overdue.target";
const TIMER: &str = "overdue-notify.timer";

/// Time in which a role must send its first heartbeat.
const START_TIMEOUT: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// State of the units that a plan needs.
#[derive(Default)]
pub(crate) struct Units {
    /// Units that the operator has turned off.
    masked: Vec<String>,
    /// True if all other units are enabled and active.
    pub(crate) are_running: bool,
}

impl Units {
    /// Reads the state. Fails if systemd is too old.
    pub(crate) fn inspect(plan: &Plan) -> Result<Self> {
        let version = systemctl(&["show", "--value", "--property=Version"])
            .context("cannot query systemd; without it, see docs/guides/other-installations.md#several-machines")?;
        versions::check_systemd(&version)?;

        let mut masked = Vec::new();
        let mut are_running = true;
        for unit in units_of(plan) {
            match property(&unit, "LoadState")?.as_str() {
                "masked" => masked.push(unit),
                "not-found" => bail!("{unit} is missing: install all units (docs/guides/other-installations.md)"),
                _ => are_running &= property(&unit, "UnitFileState")? == "enabled" && is_active(&unit)?,
            }
        }

        Ok(Self { masked, are_running })
    }

    /// Enables and restarts the units, and waits until each role works.
    pub(crate) async fn restart(&self, steps: &Steps, plan: &Plan) -> Result<(), Failure> {
        let mut units = units_of(plan);
        units.retain(|unit| !self.masked.contains(unit));
        let units: Vec<&str> = units.iter().map(String::as_str).collect();

        steps.change(format_args!("enable and restart {}", units.join(", ")), || {
            systemctl(&[&["enable"], &units[..]].concat())?;
            systemctl(&["daemon-reload"])?;
            systemctl(&["restart", TARGET])?;
            systemctl(&[&["start"], &units[..]].concat())
        })?;

        if steps.is_dry_run {
            return Ok(());
        }

        let processes = Processes::new(plan.client()?);
        for &role in &plan.roles {
            if !self.masked.contains(&unit_of(role)) {
                wait_for_heartbeat(&processes, role).await?;
            }
        }

        Ok(())
    }
}

/// Gives every role the credentials folder, and its own login at each managed server.
pub(crate) fn configure(steps: &Steps, plan: &Plan) -> Result<()> {
    let mut lines = vec![
        "# `overdue setup` rewrites this file. Use `systemctl edit` for your own changes.".to_owned(),
        "[Service]".to_owned(),
        format!("SupplementaryGroups={GROUP}"),
    ];

    for server in Server::ALL.into_iter().filter(|server| plan.manages(*server)) {
        lines.push(format!(
            "LoadCredential={}:{}",
            server.credential(),
            server.login_file("%i").display()
        ));
    }

    // Roles with their own logins get their own system users. Another database may authenticate the shared user's name.
    if plan.manages(Server::PostgreSql) {
        lines.push("User=overdue-%i".to_owned());
    }

    steps.write(Path::new(DROP_IN), lines.join("\n") + "\n", 0o644)
}

/// Returns a fingerprint of the program and of every file that the services read at their start.
pub(crate) fn inputs(plan: &Plan) -> Result<String> {
    let mut paths = vec![PROGRAM.into(), UNIT.into(), layout::settings_file()];
    paths.extend(Role::ALL.map(layout::role_file));
    paths.extend(layout::contents(Path::new(CREDENTIALS))?);
    paths.extend(layout::contents(Path::new(LOGINS))?);
    paths.extend(
        plan.named_files
            .iter()
            .filter(|path| !path.starts_with("/run"))
            .cloned(),
    );
    paths.sort();
    paths.dedup();

    // The change time is used, because `dpkg` and `cp -p` set the modification time.
    let mut lines = Vec::new();
    for path in &paths {
        if let Some(file) = layout::metadata(path)? {
            lines.push(format!(
                "{} {}.{:09}\n",
                path.display(),
                file.ctime(),
                file.ctime_nsec()
            ));
        }
    }
    Ok(lines.concat())
}

/// Returns true if the operator has changed the unit of a role with `systemctl edit`.
pub(crate) fn has_override(role: Role) -> Result<bool> {
    let folder = format!("/etc/systemd/system/{}.d", unit_of(role));
    Ok(!layout::contents(Path::new(&folder))?.is_empty())
}

/// Waits for a heartbeat of the unit's process, which proves that it has accepted its settings and its database.
async fn wait_for_heartbeat(processes: &Processes, role: Role) -> Result<(), Failure> {
    let unit = unit_of(role);
    let started = Instant::now();

    while started.elapsed() < START_TIMEOUT && is_active(&unit)? {
        let pid = property(&unit, "MainPID")?;
        let is_unit = |process: &ProcessRow| process.serves(role.name()) && process.heartbeat.pid.to_string() == pid;

        if processes.all().await?.iter().any(is_unit) {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    let log = program::run("journalctl", &["--unit", &unit, "--lines=8", "--output=cat"])
        .unwrap_or_else(|error| format!("(unreadable, because {error})"));
    Err(Failure::other(format!(
        "{unit} has not started. Fix the cause, and run setup again. Its log ends with:\n{log}"
    )))
}

fn units_of(plan: &Plan) -> Vec<String> {
    plan.roles
        .iter()
        .copied()
        .map(unit_of)
        .chain([TARGET, TIMER].map(str::to_owned))
        .collect()
}

fn unit_of(role: Role) -> String {
    format!("overdue@{}.service", role.name())
}

fn is_active(unit: &str) -> Result<bool> {
    Ok(property(unit, "ActiveState")? == "active")
}

fn property(unit: &str, name: &str) -> Result<String> {
    systemctl(&["show", "--value", "--property", name, unit])
}

fn systemctl(arguments: &[&str]) -> Result<String> {
    program::run("systemctl", arguments)
}
